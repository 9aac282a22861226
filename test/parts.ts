// What the tests are made of, and which of it `npm test` runs: the quick selection, from types to one real cluster, in a few
// minutes. `npm run test:all` runs every part that is not on demand, whole. A new test file needs no entry here: it runs in
// the whole run, and a unit test in the quick one too.

import { globSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { UPGRADE_FROM, releasesNamed } from "./releases/releases.ts";

export const ROOT: string = fileURLToPath(new URL("..", import.meta.url));

interface Common {
  readonly name: string;
  /** Keeps one processor busy and measures no time: two of these run at once. */
  readonly light?: boolean;
}

/** A program that judges by its exit status. */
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
  /** Which of the files the quick selection has. Each name ends a path, and has the reason beside it. */
  readonly quick:
    | { readonly only: Readonly<Record<string, string>> }
    | { readonly without: Readonly<Record<string, string>> };
  /** Runs only where it is named: it takes long. */
  readonly onDemand?: boolean;
  /** The part runs once for each of these. Absent: once. */
  readonly variants?: () => readonly Variant[];
}

export interface Variant {
  /** Follows the name of the part. */
  readonly suffix: string;
  readonly env: Readonly<Record<string, string>>;
  readonly has: (file: string) => boolean;
}

export type Part = ToolPart | FilesPart;

const NONE = { only: {} } as const;

function oneByOne(timeoutMs: number): readonly string[] {
  return ["--test-concurrency=1", `--test-timeout=${timeoutMs}`];
}

/** Files in a folder `from-VERSION` start only from that release, the others from each. */
function upgradeVariants(): readonly Variant[] {
  return releasesNamed().map(({ version }) => ({
    suffix: `-from-${version}`,
    env: { [UPGRADE_FROM]: version },
    has: (file) => !file.includes("/from-") || file.includes(`/from-${version}/`),
  }));
}

export const PARTS: readonly Part[] = [
  {
    kind: "files",
    name: "unit",
    patterns: ["test/*.test.ts", "test/{unit,parity,raft,conformance}/**/*.test.ts"],
    flags: ["--test-isolation=none"],
    light: true,
    quick: {
      without: {
        "manager/raft-storage-crash.test.ts": "a crash at every call to the disk",
        "manager/replicated-log-faults.test.ts": "random faults of disks and links",
        "manager/orchestrator-properties.test.ts": "thousands of random histories",
        "manager/update-properties.test.ts": "thousands of random updates",
        "manager/modes-properties.test.ts": "thousands of random jobs",
        "volumes/properties.test.ts": "hundreds of random histories of services with data",
      },
    },
  },
  {
    kind: "tool",
    name: "format",
    command: ["oxfmt", "--check"],
    light: true,
    isQuick: true,
  },
  {
    kind: "tool",
    name: "types",
    command: ["tsc", "-b", "proto", "native", "manager", "agent", "deploy"],
    light: true,
    isQuick: true,
  },
  {
    kind: "files",
    name: "proto",
    patterns: ["test/releases/*.test.ts"],
    flags: [],
    light: true,
    quick: { without: {} },
  },
  { kind: "tool", name: "lint", command: ["oxlint"], light: true, isQuick: true },
  {
    kind: "tool",
    name: "sim",
    command: ["node", "test/sim/main.ts", "--seeds", "200", "--twice", "5", "--regressions"],
    isQuick: false,
  },
  {
    kind: "tool",
    name: "sim-stacks",
    command: ["node", "test/sim/main.ts", "--stacks", "--seeds", "8"],
    isQuick: false,
  },
  {
    kind: "tool",
    name: "sim-volumes",
    command: ["node", "test/sim/main.ts", "--volumes", "--seeds", "40", "--twice", "20"],
    isQuick: false,
  },
  {
    kind: "tool",
    name: "sim-updates",
    command: ["node", "test/sim/main.ts", "--updates", "--seeds", "24"],
    isQuick: false,
  },
  {
    kind: "files",
    name: "container",
    patterns: ["test/container/**/*.test.ts"],
    flags: oneByOne(300_000),
    quick: {
      only: {
        "container/shim.test.ts": "the kernel's side of a container: streams, exit, mounts",
        "container/controller.test.ts": "a task's life: limits, exec, logs, health, an agent that starts again",
        "container/engine.test.ts": "a container without a task: attach, restarts, volumes, removal",
        "container/build-cases.test.ts": "half of the builds that Docker's results are known of",
        "container/image-store.test.ts": "images come in and go",
      },
    },
  },
  {
    kind: "files",
    name: "cluster",
    patterns: ["test/cluster/**/*.test.ts"],
    flags: oneByOne(600_000),
    quick: {
      only: {
        "cluster/testcontainers.test.ts": "a real client of Docker's API runs a real Redis",
        "cluster/redis.test.ts": "a real Redis is killed, full, slow and behind TLS",
        "cluster/docker-replay.test.ts": "what Docker's command said to Docker gets answers of the same shape here",
        "cluster/service.test.ts":
          "three nodes, a service that answers on its published port, scaled, updated and removed",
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
    name: "vm",
    patterns: ["test/vm/**/*.test.ts"],
    flags: oneByOne(3_600_000),
    quick: NONE,
    onDemand: true,
  },
];

/** Every file of a part, in the order in which they run. */
export function filesOf({ patterns }: FilesPart): readonly string[] {
  return globSync([...patterns], { cwd: ROOT }).sort();
}

/** The files of a part that the quick selection has. */
export function quickFilesOf(part: FilesPart): readonly string[] {
  const { quick } = part;
  const isNamed = (names: Readonly<Record<string, string>>, file: string): boolean =>
    Object.keys(names).some((name) => file.endsWith(`/${name}`));
  return filesOf(part).filter((file) => ("only" in quick ? isNamed(quick.only, file) : !isNamed(quick.without, file)));
}
