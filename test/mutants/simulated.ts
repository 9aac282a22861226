// `npm run mutants:driver`: applies each driver mutant to a copy of the manager, runs the simulator on it, and reports
// which seed caught it. Fails if a mutant survives. `-- WORD` selects mutants by description. `-- --core` uses the
// core's mutants instead, which the Raft tests must also catch on their own, and `-- --mixed`, `-- --whatif` or
// `-- --failover` those of that workload. `-- --everyday` uses the property test of everyday commands as the workload.

import { spawnSync } from "node:child_process";
import { cpSync, globSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { wholeNumber } from "../support/whole-number.ts";
import { applyMutant } from "./apply.ts";
import { chooseMutants, isTimeout } from "./choice.ts";
import { CONTROL_MUTANTS } from "./control-mutants.ts";
import { DRIVER_MUTANTS } from "./driver-mutants.ts";
import { EVERYDAY_MUTANTS } from "./everyday-mutants.ts";
import { FAILOVER_MUTANTS } from "./failover-mutants.ts";
import { MIXED_MUTANTS } from "./mixed-mutants.ts";
import { MUTANTS, type Mutant } from "./mutants.ts";
import { WHATIF_MUTANTS } from "./whatif-mutants.ts";

const ROOT = resolve(import.meta.dirname, "../..");
const EVERYDAY_TEST = "test/unit/deploy/cli/everyday-properties.test.ts";
/** The files that the simulator and that test need. */
const COPIED = [
  "package.json",
  "agent",
  "deploy",
  "native",
  "manager",
  "proto",
  "test/sim",
  "test/support",
  "test/unit/manager",
  "test/raft/support",
  EVERYDAY_TEST,
];
/** These tests may catch a mutant that survives the simulator. */
const UNIT_TESTS = "test/unit/manager/persistence/{replication,store}/{raft-storage,replicat,append,store}*.test.ts";
/** A timeout does not count as catching a mutant, because a passing run can take this long on a busy host. */
const TIMEOUT_MS = 600_000;

interface Verdict {
  readonly isCaught: boolean;
  readonly how: string;
}

/**
 * Runs a process in a copy of the tree. Throws if it is killed by a signal other than the timeout, which proves
 * nothing.
 */
function runIn(
  folder: string,
  args: readonly string[],
): { readonly verdict: "passed" | "failed" | "timed out"; readonly output: string } {
  const run = spawnSync(process.execPath, args, {
    cwd: folder,
    encoding: "utf8",
    timeout: TIMEOUT_MS,
    maxBuffer: 2 ** 28,
  });
  const output = `${run.stdout}${run.stderr}`;
  if (isTimeout(run.error)) return { verdict: "timed out", output };
  if (run.status === null) throw run.error ?? new Error(`the run ended by ${String(run.signal)}:\n${output}`);
  return { verdict: run.status === 0 ? "passed" : "failed", output };
}

function simulateIn(folder: string, seeds: string): Verdict {
  const { verdict, output } = runIn(folder, ["test/sim/main.ts", "--seeds", seeds, "--regressions"]);
  if (verdict !== "failed") {
    const { isCaught, how } = unitTests(folder);
    return { isCaught, how: `the simulator ${verdict}; ${how}` };
  }
  const [line = output.split("\n", 8).join(" ")] = /^seed \d+ FAILED: .*$/m.exec(output) ?? [];
  return { isCaught: true, how: line.slice(0, 240) };
}

/** Only a violation counts, and only with a seed that passes without the mutant. */
function simulateWorkloadIn(folder: string, { seed = 1 }: Mutant): Verdict {
  const run = (tree: string, ...args: readonly string[]): ReturnType<typeof runIn> =>
    runIn(tree, ["test/sim/main.ts", `--${workload}`, ...args]);
  const failure = /^seed (\d+) FAILED: .*$/m;
  const [line, found = ""] =
    failure.exec(run(folder, String(seed)).output) ?? failure.exec(run(folder, "--seeds", values.seeds).output) ?? [];
  if (line === undefined) return { isCaught: false, how: "no seed violates an invariant" };
  if (!soundSeeds.has(found) && run(sound, found).verdict !== "passed")
    throw new Error(`seed ${found} fails without any mutant`);
  soundSeeds.add(found);
  return { isCaught: true, how: line.slice(0, 240) };
}

/** Only a write that a task lacks counts. */
function everydayTest(folder: string): Verdict {
  const { verdict, output } = runIn(folder, ["--test", "--test-isolation=none", EVERYDAY_TEST]);
  const [loss] = /at its \w+ on .* lacks .*/.exec(output) ?? [];
  return { isCaught: loss !== undefined, how: loss?.slice(0, 240) ?? `the test ${verdict} without a lost write` };
}

function unitTests(folder: string): Verdict {
  const files = globSync(UNIT_TESTS, { cwd: folder });
  const { verdict, output } = runIn(folder, ["--test", "--test-isolation=none", "--test-reporter=tap", ...files]);
  const [, name = ""] = /^not ok \d+ - (.*)$/m.exec(output) ?? [];
  return { isCaught: verdict === "failed", how: `the unit tests ${verdict}${name === "" ? "" : `: ${name}`}` };
}

/** `sound` is a copy of the tree from the start of the run, so that edits made in the meantime have no effect. */
function simulate(
  mutant: Mutant | null,
  options: { readonly sound: string; readonly below: string; readonly seeds: string },
): Verdict {
  const folder = mkdtempSync(join(tmpdir(), "manager-mutant-"));
  try {
    for (const path of COPIED) cpSync(join(options.sound, path), join(folder, path), { recursive: true });
    linkPackages(folder);
    if (mutant !== null) applyMutant(mutant, join(folder, options.below));
    if (values.everyday) return everydayTest(folder);
    return workload !== undefined && mutant !== null
      ? simulateWorkloadIn(folder, mutant)
      : simulateIn(folder, options.seeds);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Links every package except raft-ts, which must resolve to the copy. */
function linkPackages(folder: string): void {
  mkdirSync(join(folder, "node_modules"));
  for (const name of readdirSync(join(ROOT, "node_modules"))) {
    const target = name === "raft-ts" ? join(folder, "manager/raft") : join(ROOT, "node_modules", name);
    symlinkSync(target, join(folder, "node_modules", name));
  }
}

/** Enough seeds to verify that the copy is complete. A missing file must not count as catching a mutant. */
const SEEDS_UNBROKEN = "2";
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    core: { type: "boolean", default: false },
    mixed: { type: "boolean", default: false },
    whatif: { type: "boolean", default: false },
    failover: { type: "boolean", default: false },
    everyday: { type: "boolean", default: false },
    seeds: { type: "string", default: "300" },
  },
});
wholeNumber("--seeds", values.seeds, 1);
const workload = (["mixed", "whatif", "failover"] as const).find((name) => values[name]);
const lists = {
  driver: DRIVER_MUTANTS,
  mixed: [...MIXED_MUTANTS, ...CONTROL_MUTANTS],
  whatif: WHATIF_MUTANTS,
  failover: FAILOVER_MUTANTS,
};
const list = values.core ? MUTANTS : values.everyday ? EVERYDAY_MUTANTS : lists[workload ?? "driver"];
const below = values.core ? "manager/raft" : "manager";
const chosen = chooseMutants(list, positionals);
const sound = mkdtempSync(join(tmpdir(), "manager-sound-"));
const soundSeeds = new Set<string>();
let alive = 0;
try {
  for (const path of COPIED) cpSync(join(ROOT, path), join(sound, path), { recursive: true });
  linkPackages(sound);
  const unbroken = workload === undefined ? simulate(null, { sound, below, seeds: SEEDS_UNBROKEN }) : undefined;
  if (unbroken?.isCaught === true) throw new Error(`the tests fail without any mutant: ${unbroken.how}`);
  for (const mutant of chosen) {
    const { isCaught, how } = simulate(mutant, { sound, below, seeds: values.seeds });
    if (!isCaught) alive += 1;
    console.log(`${isCaught ? "caught" : "ALIVE "}  it ${mutant.it}\n    ${how}`);
  }
} finally {
  rmSync(sound, { recursive: true, force: true });
}
console.log(`\n${chosen.length - alive} of ${chosen.length} mutants caught`);
process.exitCode = alive === 0 ? 0 : 1;
