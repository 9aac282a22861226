// The parts that a change in each directory can affect, for `npm run test:changed`. An entry for a top-level directory
// covers only the files directly in it. changed.test.ts keeps the map complete.

import { PARTS } from "../parts.ts";

const ALL = PARTS.map(({ name }) => name);
const SIM = ALL.filter((name) => name.startsWith("sim"));
const MUTANTS = ALL.filter((name) => name.startsWith("mutants"));
const DATA = ["volumes", "stateful", "upgrade", "compose"];
const TRAFFIC = ["network", "http", "security", "compose"];
const IMAGES = ["images", "build", "docker", "compose"];
/** The parts with real daemons, apart from virtual machines. */
const LABS = ["cluster", "faults", "dashboard", "streams", "migrate", ...DATA, ...TRAFFIC, ...IMAGES];
const AGENT = ["container", "cluster"];
const MANAGER = [...SIM, "cluster"];
const EVERY_TASK = [...SIM, ...LABS, "week"];
const KERNEL = [...AGENT, "vm"];

/** These run for every change. Unit tests also check the documentation. */
export const ALWAYS: readonly string[] = ["unit", "lint", "types", "format"];

export const DIRECTORIES: Readonly<Record<string, readonly string[]>> = {
  ".": ALL,
  ".ci": [],
  ".github/actions": ["cluster"],
  ".github/workflows": ["cluster"],
  agent: [...KERNEL, ...LABS],
  "agent/builder": [...AGENT, ...IMAGES, "security", "fuzz"],
  "agent/container": [...KERNEL, ...LABS],
  "agent/engine": [...AGENT, ...DATA, "docker", "streams"],
  "agent/exec": [...AGENT, "dashboard", "docker", "streams"],
  "agent/identity": [...AGENT, "docker", "faults", "security", "upgrade"],
  "agent/image": [...AGENT, ...IMAGES, "security", "upgrade", "volumes"],
  "agent/network": [...KERNEL, ...TRAFFIC, "docker", "migrate", "stateful", "upgrade"],
  "agent/open": [...KERNEL, ...LABS],
  "agent/redis": [...AGENT, "security"],
  "agent/router": [...AGENT, "apps", "http", "security", "stateful", "upgrade"],
  "agent/stats": [...AGENT, "dashboard", "http"],
  "agent/task": [...AGENT, ...LABS],
  "agent/volume": [...KERNEL, ...DATA, "migrate", "security"],
  deploy: ALL,
  "deploy/bin": [...KERNEL, ...LABS],
  "deploy/cli": [...AGENT, ...LABS, "week"],
  "deploy/client": [...AGENT, ...LABS, "week"],
  "deploy/daemon": [...KERNEL, ...LABS],
  "deploy/dashboard": ["cluster", "dashboard", "http", "volumes"],
  "deploy/docker": LABS,
  "deploy/host": KERNEL,
  "deploy/lab": LABS,
  "deploy/migrate": ["migrate", "vm"],
  "deploy/packaging": [...KERNEL, "dashboard", "docker", "http"],
  docs: [],
  "docs/examples": ["cluster", "http", "stateful"],
  "docs/guide": [],
  "docs/images": [],
  "docs/internals": [],
  "docs/reference": [],
  manager: EVERY_TASK,
  "manager/app": EVERY_TASK,
  "manager/control": EVERY_TASK,
  "manager/features": EVERY_TASK,
  "manager/features/alerts": [...MANAGER, "http", "security", "volumes"],
  "manager/features/autolock": [...MANAGER, ...DATA, "docker", "security"],
  "manager/features/autoscale": [...MANAGER, "http", "stateful"],
  "manager/features/certificates": [...MANAGER, "http", "stateful"],
  "manager/features/events": [...MANAGER, "dashboard", "week"],
  "manager/features/history": [...MANAGER, "dashboard", "upgrade", "week"],
  "manager/features/image-checks": [...MANAGER, "images"],
  "manager/features/image-transfers": [...MANAGER, ...IMAGES, "volumes"],
  "manager/features/maintenance": [...MANAGER, "maintenance"],
  "manager/features/network-doctor": [...MANAGER, ...TRAFFIC, "maintenance"],
  "manager/features/one-off": [...MANAGER, "compose", "streams"],
  "manager/features/readiness": [...MANAGER, "maintenance"],
  "manager/features/simulation": [...MANAGER, ...DATA, "dashboard", "maintenance"],
  "manager/features/state-backup": [...MANAGER, ...DATA, "http", "security"],
  "manager/features/stats": [...MANAGER, "dashboard", "http"],
  "manager/features/streams": [...MANAGER, "dashboard", "docker", "security", "streams"],
  "manager/features/trash": [...MANAGER, ...DATA],
  "manager/features/volume-backups": [...MANAGER, ...DATA],
  "manager/features/whatif": [...MANAGER, "maintenance"],
  "manager/features/why": [...MANAGER, ...DATA, "dashboard", "http"],
  "manager/lifecycle": EVERY_TASK,
  "manager/mechanisms": EVERY_TASK,
  "manager/operations": [...EVERY_TASK, "maintenance"],
  "manager/persistence": [...EVERY_TASK, ...MUTANTS, "fuzz"],
  "manager/raft": [...MANAGER, ...MUTANTS, "faults", "upgrade"],
  native: [...KERNEL, ...LABS, "fuzz"],
  "native/apparmor": KERNEL,
  "native/cgroup": [...KERNEL, "security", "volumes"],
  "native/checks": KERNEL,
  "native/common": [...KERNEL, ...LABS, "fuzz"],
  "native/confine": [...KERNEL, ...DATA],
  "native/container": [...KERNEL, ...LABS],
  "native/files": [...AGENT, ...IMAGES, "volumes"],
  "native/firewall": [...KERNEL, "network"],
  "native/init": [...KERNEL, "migrate"],
  "native/network": [...KERNEL, ...TRAFFIC, "upgrade"],
  "native/passwords": [...KERNEL, "http"],
  "native/seccomp": [...KERNEL, "security"],
  "native/shim": [...KERNEL, ...LABS, "fuzz"],
  "native/storage": [...KERNEL, ...IMAGES],
  "native/supervisor": [...KERNEL, "http", "security"],
  "native/tar": [...AGENT, ...IMAGES, "fuzz"],
  "native/testroot": [...AGENT, ...LABS],
  "native/volume": [...KERNEL, ...DATA],
  "native/wireguard": [...KERNEL, "security", "stateful"],
  proto: ALL,
  "proto/base": ALL,
  "proto/buildkit": ["cluster", "build", "proto"],
  "proto/fields": EVERY_TASK,
  "proto/model": [...EVERY_TASK, "container", "fuzz"],
  "proto/parse": [...EVERY_TASK, "container", "fuzz"],
  "proto/rpc": [...SIM, ...AGENT, ...LABS],
  // A directory named after a part affects that part. Imports between tests are found without this map.
  test: [],
  "test/bench": ["cluster"],
  "test/conformance": [],
  "test/data": [...AGENT, "build"],
  "test/parity": [],
  "test/raft": ["mutants"],
  "test/releases": ["proto", "container", "upgrade"],
  "test/runner": [],
  "test/support": [],
};
