// The parts of the test suite, and the quick selection that `npm test` runs. A new test file needs no entry here: it runs in
// `npm run test:all`, and a unit test also runs in `npm test`.

import { globSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { HAPROXY_VARIABLE } from "../deploy/config-file.ts";
import { levelOfVersion } from "../proto/model/levels.ts";
import { BUNDLED_HAPROXY } from "./http/support/programs.ts";
import { UPGRADE_FROM, releasesNamed } from "./releases/releases.ts";
import { cachePath } from "./support/setup-cache.ts";

export const ROOT: string = fileURLToPath(new URL("..", import.meta.url));

interface Common {
  readonly name: string;
  /**
   * `shared` parts need only CPU time, so two run at once; list the longest first. `background` parts run in simulated
   * time, so they can use whatever CPU time the other parts leave. By default, a part needs the host.
   */
  readonly lane?: "shared" | "background";
}

/** A program that passes or fails by its exit status. */
export interface ToolPart extends Common {
  readonly kind: "tool";
  readonly command: readonly string[];
  readonly isQuick: boolean;
}

/** Files for Node's test runner. */
export interface FilesPart extends Common {
  readonly kind: "files";
  readonly patterns: readonly string[];
  readonly flags: readonly string[];
  /** The files of the quick selection. Each key is the end of a path, and its value is the reason. */
  readonly quick:
    | { readonly only: Readonly<Record<string, string>> }
    | { readonly without: Readonly<Record<string, string>> };
  /** A profile of deploy/setup.mjs that only the files outside the quick selection need. */
  readonly setup?: string;
  /** The part is slow, and runs only when it is requested by name. */
  readonly onDemand?: boolean;
  /** The part runs once per variant. */
  readonly variants?: () => readonly Variant[];
}

export interface Variant {
  /** Appended to the name of the part. */
  readonly suffix: string;
  readonly env: Readonly<Record<string, string>>;
  readonly has: (file: string) => boolean;
}

export type Part = ToolPart | FilesPart;

const NONE = { only: {} } as const;

function oneByOne(timeoutMs: number): readonly string[] {
  return ["--test-concurrency=1", `--test-timeout=${timeoutMs}`];
}

const isManagerTest = (file: string): boolean => /^test\/(unit\/manager|raft)\//.test(file);

/** For tests that start many programs from the sources. Labs go without, because their daemons must run as installed. */
const CACHED_CHILDREN = { NODE_COMPILE_CACHE: cachePath("compile-cache") };

/** One process per core. The halves take about equally long and load mostly different modules. */
const UNIT_HALVES: readonly Variant[] = [
  { suffix: "-manager", env: {}, has: isManagerTest },
  { suffix: "-other", env: CACHED_CHILDREN, has: (file) => !isManagerTest(file) },
];

/** Files in `from-VERSION` upgrade from that release, those in `before-VERSION` from earlier ones, and others from all. */
function upgradeVariants(): readonly Variant[] {
  return releasesNamed().map(({ level, version }) => ({
    suffix: `-from-${version}`,
    env: { [UPGRADE_FROM]: version },
    has: (file) => {
      const [, relation, named = ""] = /\/(from|before)-([\d.]+)\//.exec(file) ?? [];
      return relation === undefined || (relation === "from" ? named === version : level < levelOfVersion(named));
    },
  }));
}

/** Every file runs with the HAProxy of the host's Debian release, and again with the one that the packages bundle. */
function haproxyVariants(): readonly Variant[] {
  return [
    { suffix: "", env: {}, has: () => true },
    { suffix: "-bundled", env: { [HAPROXY_VARIABLE]: cachePath(BUNDLED_HAPROXY) }, has: () => true },
  ];
}

export const PARTS: readonly Part[] = [
  {
    kind: "files",
    name: "unit",
    patterns: ["test/*.test.ts", "test/{unit,parity,raft,conformance}/**/*.test.ts"],
    flags: ["--test-isolation=none"],
    lane: "shared",
    variants: () => UNIT_HALVES,
    quick: {
      without: {
        "replication/raft-storage-crash.test.ts": "simulates a crash at every disk call",
        "replication/replicated-log-faults.test.ts": "random disk and network faults",
        "orchestrator/orchestrator-properties.test.ts": "thousands of random histories",
        "orchestrator/update-properties.test.ts": "thousands of random updates",
        "orchestrator/modes-properties.test.ts": "thousands of random jobs",
        "volumes/properties.test.ts": "hundreds of random histories of services with volumes",
        "stacks/stack-deploy.test.ts": "repeats a deploy with a failure at every step",
        "placement/placement.test.ts": "many random clusters",
        "orchestrator/drain.test.ts": "many random drains",
        "placement/rebalance.test.ts": "many random rebalance plans",
        "membership/roles.test.ts": "simulates long leader changes",
        "autolock/rewrap.test.ts": "simulates a crash at every disk call",
        "history/history-query.test.ts": "queries a week of history",
        "history/files.test.ts": "crashes and fills the disk under the history",
        "backup/backup-encryption.test.ts": "derives keys with scrypt, which is slow by design",
        "backup/from-repository.test.ts": "derives keys with scrypt",
        "image/image-peers.test.ts": "ten nodes transfer images over TLS",
        "agent/stats/stats.test.ts": "stores more than a week of stats",
        "task/capsules.test.ts": "writes more than a thousand capsules",
        "packaging/client-package.test.ts": "packs and installs the client package",
        "packaging/package.test.ts": "packs and installs the npm package",
        "orchestrator/disconnect.test.ts": "many random disconnects",
        "http/build-session.test.ts": "fills sockets in both directions",
        "compose/properties.test.ts": "many random stack files",
        "cli/volume/volume-commands.test.ts": "waits for blocked tasks",
        "tar/compression.test.ts": "decompresses large streams",
        "backups/retention-properties.test.ts": "many random histories of backups",
        "placement/newest-copy.test.ts": "many random state restores",
        "volumes/remedies.test.ts": "runs every suggested command",
        "moves/properties.test.ts": "many random moves",
        "canary/properties.test.ts": "many random canaries",
        "dispatcher/mass-reconnect.test.ts": "connects a thousand nodes",
        "access/limited-load.test.ts": "uses up a user's connections and streams",
        "daemon/config-file.test.ts": "starts the daemon several times",
        "cli/node/add.test.ts": "runs the installation script for each failure",
        "builder/build-plan.test.ts": "plans very large Dockerfiles",
        "volumes/no-later-effect.test.ts": "fails and cancels every kind of operation",
        "backup/recovery.test.ts": "recovers many clusters",
        "autoscale/properties.test.ts": "many random loads",
        "network/table-changes.test.ts": "many random tables",
        "cli/input-limits.test.ts": "reads files at the size limits",
        "programs.test.ts": "starts every test program",
      },
    },
  },
  { kind: "tool", name: "lint", command: ["oxlint"], lane: "shared", isQuick: true },
  {
    kind: "tool",
    name: "types",
    command: ["tsc", "-b", "proto", "native", "manager", "agent", "deploy", "deploy/dashboard/web"],
    lane: "shared",
    isQuick: true,
  },
  {
    kind: "files",
    name: "proto",
    patterns: ["test/releases/*.test.ts"],
    flags: [],
    lane: "shared",
    quick: { without: {} },
  },
  { kind: "tool", name: "format", command: ["oxfmt", "--check"], lane: "shared", isQuick: true },
  {
    kind: "tool",
    name: "sim",
    command: ["node", "test/sim/main.ts", "--seeds", "200", "--twice", "5", "--regressions"],
    lane: "background",
    isQuick: false,
  },
  {
    kind: "tool",
    name: "sim-stacks",
    command: ["node", "test/sim/main.ts", "--stacks", "--seeds", "8"],
    lane: "background",
    isQuick: false,
  },
  {
    kind: "tool",
    name: "sim-volumes",
    command: ["node", "test/sim/main.ts", "--volumes", "--seeds", "40", "--twice", "20"],
    lane: "background",
    isQuick: false,
  },
  {
    kind: "tool",
    name: "sim-updates",
    command: ["node", "test/sim/main.ts", "--updates", "--seeds", "24"],
    lane: "background",
    isQuick: false,
  },
  {
    kind: "files",
    name: "container",
    patterns: ["test/container/**/*.test.ts"],
    variants: () => [{ suffix: "", env: CACHED_CHILDREN, has: () => true }],
    flags: oneByOne(300_000),
    quick: {
      only: {
        "container/shim.test.ts": "a container's streams, exit and mounts",
        "container/controller.test.ts": "a task's limits, exec, logs and health, and an agent restart",
        "container/engine.test.ts": "standalone containers: attach, restarts, volumes, removal",
        "container/build-cases.test.ts": "half of the builds recorded with Docker",
        "container/image-store.test.ts": "loading and removing images",
      },
    },
  },
  {
    kind: "files",
    name: "cluster",
    patterns: ["test/cluster/**/*.test.ts"],
    setup: "cluster",
    flags: oneByOne(600_000),
    quick: {
      only: {
        "cluster/testcontainers.test.ts": "a real Docker API client runs Redis",
        "cluster/docker-replay.test.ts": "recorded Docker CLI requests get responses of the same shape",
        "cluster/service.test.ts": "a service on three nodes is published, scaled, updated and removed",
      },
    },
  },
  {
    kind: "files",
    name: "week",
    patterns: ["test/sim/week/*.test.ts"],
    flags: oneByOne(1_800_000),
    quick: NONE,
    onDemand: true,
  },
  {
    kind: "files",
    name: "faults",
    patterns: ["test/faults/**/*.test.ts"],
    flags: oneByOne(1_800_000),
    quick: NONE,
    onDemand: true,
  },
  {
    kind: "files",
    name: "network",
    patterns: ["test/network/**/*.test.ts"],
    flags: oneByOne(900_000),
    quick: NONE,
    onDemand: true,
  },
  {
    kind: "files",
    name: "http",
    patterns: ["test/http/**/*.test.ts"],
    variants: haproxyVariants,
    flags: oneByOne(900_000),
    quick: NONE,
    onDemand: true,
  },
  {
    kind: "files",
    name: "dashboard",
    patterns: ["test/dashboard/**/*.test.ts"],
    flags: oneByOne(600_000),
    quick: NONE,
    onDemand: true,
  },
  {
    kind: "files",
    name: "images",
    patterns: ["test/images/**/*.test.ts"],
    flags: oneByOne(600_000),
    quick: NONE,
    onDemand: true,
  },
  {
    kind: "files",
    name: "build",
    patterns: ["test/build/**/*.test.ts"],
    flags: oneByOne(1_200_000),
    quick: NONE,
    onDemand: true,
  },
  {
    kind: "files",
    name: "docker",
    patterns: ["test/docker/**/*.test.ts"],
    flags: oneByOne(900_000),
    quick: NONE,
    onDemand: true,
  },
  {
    kind: "files",
    name: "security",
    patterns: ["test/security/**/*.test.ts"],
    flags: oneByOne(900_000),
    quick: NONE,
    onDemand: true,
  },
  {
    kind: "files",
    name: "streams",
    patterns: ["test/streams/**/*.test.ts"],
    flags: oneByOne(1_800_000),
    quick: NONE,
    onDemand: true,
  },
  {
    kind: "files",
    name: "upgrade",
    patterns: ["test/upgrade/**/*.test.ts"],
    variants: upgradeVariants,
    flags: oneByOne(900_000),
    quick: NONE,
    onDemand: true,
  },
  {
    kind: "files",
    name: "stateful",
    patterns: ["test/stateful/**/*.test.ts"],
    flags: oneByOne(3_600_000),
    quick: NONE,
    onDemand: true,
  },
  {
    kind: "files",
    name: "volumes",
    patterns: ["test/volumes/**/*.test.ts"],
    flags: oneByOne(900_000),
    quick: NONE,
    onDemand: true,
  },
  {
    kind: "files",
    name: "vm",
    patterns: ["test/vm/**/*.test.ts"],
    flags: oneByOne(3_600_000),
    quick: NONE,
    onDemand: true,
  },
];

/** `quick` is the selection of `npm test`, and `rest` is its complement. */
export type Scope = "quick" | "rest" | "all";

/** Returns the files in the order in which they run. */
export function filesIn({ patterns, quick }: FilesPart, scope: Scope): readonly string[] {
  const files = globSync([...patterns], { cwd: ROOT }).sort();
  if (scope === "all") return files;
  const isListed = (names: Readonly<Record<string, string>>, file: string): boolean =>
    Object.keys(names).some((name) => file.endsWith(`/${name}`));
  const isQuick = (file: string): boolean =>
    "only" in quick ? isListed(quick.only, file) : !isListed(quick.without, file);
  return files.filter((file) => isQuick(file) === (scope === "quick"));
}
