// The parts of the test suite, in the order in which they start, with the files that `npm test` and CI select. A new test
// file needs no entry: it runs with its part, and in CI unless the part lists its core.

import type { FilesPart, Part, ToolPart } from "./runner/part.ts";
import { SLOW_UNIT_TESTS } from "./runner/slow-unit-tests.ts";
import { haproxyVariants, storageVariants, upgradeVariants } from "./runner/variants.ts";
import { cachePath } from "./support/setup-cache.ts";
import { numberInEnv } from "./support/whole-number.ts";

/** Programs start faster with it. */
const CACHED_CHILDREN = { NODE_COMPILE_CACHE: cachePath("compile-cache") };
/** A full run of a lab suite goes without, so that its daemons start as installed. */
const FAST_LABS = { ...CACHED_CHILDREN, TSSWARM_TEST_COPY_IMAGES: "1" };

/** Spends memory to save CPU time. */
const LARGE_HEAP = ["--min-semi-space-size=32", "--initial-old-space-size=1024", "--single-threaded-gc"];
/** The mixed simulation runs much code and has no hot spots, so quick compilation pays more than thorough compilation. */
const FLAT_PROFILE = [
  "--no-turbofan",
  "--invocation-count-for-maglev=150",
  "--max-valid-polymorphic-map-count=10",
  "--no-flush-bytecode",
  "--external-memory-accounted-in-global-limit",
];
const UNTRACKED = new URL("./support/untracked-promises.ts", import.meta.url).href;
/** For tests that run managers in their own process. */
const IN_PROCESS = {
  nodeFlags: [...LARGE_HEAP, "--expose-internals", `--import=${UNTRACKED}`],
  env: CACHED_CHILDREN,
  timeoutMinutes: 15,
};

/** Each value of the variable selects other simulations. */
const SEED = numberInEnv("TSSWARM_TEST_SEED") ?? 1;
const NEW_SEEDS = 200;
const USES_LAYERS =
  /container\/(build-(?!copy|fetch)|controller|docker-|engine|image-(?!layer)|mounts|project-|shim(\.|-isolation|-survival)|storage-use|task-|trial|user)/;
const UNDER_TRAFFIC = "three managers and steady traffic keep two CPUs busy";

/** The tests in `test/NAME`, which run real containers or daemons. */
function suite(name: string, options: Partial<FilesPart>): FilesPart {
  return {
    name,
    patterns: [`test/${name}/**/*.test.ts`],
    setup: name,
    timeoutMinutes: 15,
    hasOwnMounts: true,
    coreEnv: FAST_LABS,
    ...options,
  };
}

function tool(name: string, scope: ToolPart["scope"], command: string): ToolPart {
  return { name, scope, command: command.split(" ") };
}

function simulation(name: string, flags: string): ToolPart {
  const tuning = flags.includes("--mixed") ? FLAT_PROFILE : [];
  const command = ["node", ...LARGE_HEAP, ...tuning, "test/sim/main.ts", ...flags.split(" ")];
  return { name, scope: "rest", command, env: CACHED_CHILDREN, lane: "background" };
}

export const PARTS: readonly Part[] = [
  {
    name: "unit",
    setup: "unit",
    patterns: ["test/*.test.ts", "test/{unit,parity,raft,conformance,runner}/**/*.test.ts"],
    // The halves take about equally long and load mostly different modules.
    groupOf: (file) => (/^test\/(unit\/manager|raft)\//.test(file) ? "manager" : "other"),
    ...IN_PROCESS,
    quick: { without: SLOW_UNIT_TESTS },
  },
  suite("container", {
    setup: "test",
    env: CACHED_CHILDREN,
    variants: () =>
      storageVariants(USES_LAYERS, {
        "container/storage-use.test.ts": "builds, roots, copies, mounts and volumes without overlayfs",
        "container/userns.test.ts": "idmapped roots",
        "container/build-run.test.ts": "build steps",
        "container/image-store.test.ts": "layers are shared and removed",
        "container/image-send.test.ts": "layers are packed again",
      }),
    quick: {
      only: {
        "container/shim.test.ts": "a container's streams, exit and mounts",
        "container/controller.test.ts": "a task's limits, exec, logs and health, and an agent restart",
        "container/engine.test.ts": "standalone containers: attach, restarts, volumes, removal",
      },
    },
  }),
  suite("cluster", {
    quick: {
      only: {
        "cluster/testcontainers.test.ts": "a real Docker API client runs Redis",
        "cluster/service.test.ts": "a service on three nodes is published, scaled, updated and removed",
      },
    },
  }),
  tool("lint", "quick", "oxlint"),
  tool("types", "quick", "tsc -b proto native manager agent deploy deploy/dashboard/web"),
  { name: "proto", patterns: ["test/releases/*.test.ts"], quick: { without: {} } },
  tool("format", "quick", "oxfmt --check"),
  simulation("sim-mixed", "--mixed --seeds 22"),
  { ...simulation("sim", "--seeds 200 --twice 5 --regressions"), coreFlags: ["--seeds=64"] },
  simulation("sim-stacks", "--stacks --seeds 8"),
  { ...simulation("sim-volumes", "--volumes --seeds 40 --twice 20"), coreFlags: ["--seeds=24"] },
  simulation("sim-updates", "--updates --seeds 24"),
  simulation("sim-reboots", "--reboots --seeds 2"),
  simulation("sim-upgrades", "--upgrades --seeds 13"),
  { ...simulation("sim-managers", "--managers --seeds 54 --from 9"), coreFlags: ["--seeds=9"] },
  { ...simulation("sim-whatif", "--whatif --seeds 200"), coreFlags: ["--seeds=6"] },
  { ...simulation("sim-failover", "--failover --seeds 121 --twice 25"), coreFlags: ["--seeds=40"] },
  { ...simulation("sim-mixed-new", `--mixed --seeds ${NEW_SEEDS} --from ${NEW_SEEDS * SEED}`), scope: "full" },
  {
    name: "week",
    patterns: ["test/sim/week/*.test.ts"],
    groupOf: (file) => file,
    ...IN_PROCESS,
    core: { "week/history-query.test.ts": "a week of a small cluster" },
  },
  suite("upgrade", {
    setup: "test",
    variants: upgradeVariants,
    core: { "upgrade/rolling.test.ts": "a rolling upgrade from the latest release, under traffic" },
  }),
  suite("stateful", {
    timeoutMinutes: 75,
    core: {
      "stateful/local-volume.test.ts": "PostgreSQL keeps its rows through random operations",
      "stateful/undo.test.ts": "PostgreSQL under load gets its data back after each kind of mistake",
    },
    coreEnv: { ...FAST_LABS, TSSWARM_TEST_OPERATIONS: "4" },
    alone: {
      "stateful/rabbitmq.test.ts": "three brokers take minutes to start on a busy host",
      "stateful/failover-load.test.ts": "it keeps the CPUs and the disk busy",
    },
  }),
  suite("volumes", {
    core: {
      "volumes/move.test.ts": "a volume moves while its task writes",
      "volumes/replicas.test.ts": "a plain volume is converted, and removed with its replica",
      "volumes/selinux-labels.test.ts": "SELinux labels do not travel with a volume",
      "volumes/restore-in-use.test.ts": "a backup and its restore",
      "volumes/history.test.ts": "snapshots are taken, expire and give way to a writer",
      "volumes/failover.test.ts": "a failover to a replica, and the old node's return",
      "volumes/automatic-failover.test.ts": "a home that is cut off freezes, and its standby takes over",
      "volumes/failover-stack.test.ts": "one setting converts a stack's volumes, which then fail over as a group",
    },
  }),
  suite("maintenance", {
    setup: "volumes",
    core: {
      "maintenance/managers.test.ts": "a dead manager is replaced",
      "maintenance/reboot.test.ts": "a rolling reboot loses no request and no write",
      "maintenance/upgrade.test.ts": "an upgrade and a rollback lose no request",
      "maintenance/whatif-capacity.test.ts": "a prediction equals the loss of a worker",
    },
  }),
  suite("security", {
    core: {
      "security/ca-rotation.test.ts": "CA rotations under traffic",
      "security/autolock.test.ts": "managers lock and are unlocked",
      "security/encryption.test.ts": "an encrypted network, with a packet capture",
      "security/network-guard.test.ts": "containers cannot forge addresses or reach a mock metadata service",
      "security/encrypted-cluster.test.ts": "default encryption: joins, a power loss and a restore",
      "security/markers.test.ts": "planted secrets appear in no packet, backup, output or response",
    },
    alone: { "security/ca-rotation.test.ts": UNDER_TRAFFIC, "security/autolock.test.ts": UNDER_TRAFFIC },
  }),
  suite("network", {
    core: {
      "network/topology-nat.test.ts": "nodes behind NAT",
      "network/firewalld.test.ts": "our zone in a real firewalld",
      "network/port-gate.test.ts": "published ports behind ufw and firewalld",
    },
  }),
  suite("faults", {
    setup: "test",
    timeoutMinutes: 45,
    // The clients use all the CPU time that they can get.
    lane: "alone",
    core: { "faults/leader.test.ts": "no acknowledged write is lost with the leader" },
  }),
  suite("http", {
    variants: haproxyVariants,
    coreSetup: "test",
    core: { "http/routes.test.ts": "routes from the CLI, stack files and a deployer" },
  }),
  suite("dashboard", {
    setup: "cluster",
    core: {
      "dashboard/actions.test.ts": "updates, rollbacks and drains, in a browser",
      "dashboard/settings.test.ts": "secrets, configs, routes, labels and shells, with each role",
      "dashboard/users.test.ts": "users, alerts and the audit log",
      "dashboard/log-search.test.ts": "logs are searched on the nodes",
      "dashboard/new-cluster.test.ts": "next steps and URLs",
      "dashboard/readiness.test.ts": "risks, predictions and an upgrade",
      "dashboard/journey.test.ts": "a deployer signs in, edits a stack and restores PostgreSQL",
    },
  }),
  suite("images", {
    variants: () => storageVariants(/./),
    core: {
      "images/round-trip.test.ts": "digests survive real registries",
      "images/releases.test.ts": "old builds go, and the kept releases survive a node",
    },
  }),
  suite("build", {
    setup: "images",
    variants: () => storageVariants(/./),
    timeoutMinutes: 20,
    core: { "build/skopeo.test.ts": "other tools read a built image" },
  }),
  suite("docker", { core: { "docker/accepted-services.test.ts": "dockerd accepts and rejects the same services" } }),
  suite("migrate", {
    timeoutMinutes: 30,
    core: {
      "migrate/round-trip.test.ts": "stacks move from dockerd 28.5 and back under load",
      "migrate/shared-ports.test.ts": "the mesh shares a port, which Docker's needs IPVS for",
    },
  }),
  suite("compose", {}),
  suite("streams", {
    setup: "cluster",
    timeoutMinutes: 30,
    core: { "streams/both-ways.test.ts": "full streams lose no byte" },
  }),
  { ...tool("fuzz", "full", "node test/fuzz/main.ts"), setup: "fuzz" },
  { ...tool("mutants", "full", "node test/mutants/run.ts"), lane: "alone" },
  { ...tool("mutants-driver", "full", "node test/mutants/simulated.ts"), lane: "alone" },
  { ...tool("mutants-mixed", "full", "node test/mutants/simulated.ts --mixed"), lane: "alone" },
  { ...tool("mutants-whatif", "full", "node test/mutants/simulated.ts --whatif"), lane: "alone" },
  { ...tool("mutants-failover", "full", "node test/mutants/simulated.ts --failover"), lane: "alone" },
  { ...tool("mutants-everyday", "full", "node test/mutants/simulated.ts --everyday"), lane: "alone" },
  suite("apps", { core: {} }),
  suite("vm", { timeoutMinutes: 120, lane: "alone", core: {} }),
];
