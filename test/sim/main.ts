// The simulator's entry point. A run depends only on its seed and workload.
// - `npm run sim -- SEED` replays one simulation and prints its trace.
// - `--seeds 1000 [--from 1]` runs many seeds on all CPUs and prints the first failure.
// - `--twice 5` repeats every fifth run and compares the results.
// - `--regressions` starts with the seeds that once failed.
// - `--scale` checks how costs grow with thousands of nodes. It has its own options (scale/run.ts).
// - `--stacks` deploys stacks, `--volumes` runs, backs up and restores stateful services, and `--updates` interleaves
//   updates with other operations, all under the same faults. `--mixed` runs all features together.
// - `--reboots` reboots every node in turn.
// - `--upgrades` upgrades the cluster with bad packages, power cuts and killed leaders.
// - `--managers` replaces a dead manager, with a fault at one step.
// - `--whatif` compares predictions with real failures.
// - `--failover` runs a volume with automatic failover under faults that are aimed at its lease.

import { availableParallelism } from "node:os";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { Worker, isMainThread, parentPort, receiveMessageOnPort, workerData } from "node:worker_threads";
import { defined } from "../../proto/base/assert.ts";
import { wholeNumber } from "../support/whole-number.ts";
import { REGRESSIONS } from "./regressions.ts";
import { runScale } from "./scale/run.ts";
import { type Outcome, simulate } from "./simulation.ts";
import { onThreads } from "./threads.ts";
import { WORKLOADS, type WorkloadName } from "./workload.ts";

type Workload = WorkloadName | undefined;

interface Job {
  readonly seeds: readonly number[];
  /** Every nth seed runs twice and must give the same run. 0 disables this. */
  readonly twice: number;
  readonly workload: Workload;
}

interface Report {
  readonly seed: number;
  readonly outcome: Outcome;
}

/** How many trace lines of a failed run are shown by default. */
const LINES_SHOWN = 40;
const PROGRESS_EVERY = 100;
/**
 * The largest fraction of entries in gaps, over all runs. Faults can destroy every copy of a few entries, but a history
 * must not pass by reporting everything as a gap.
 */
const GAPS_SHARE_MAX = 0.05;
/** This many runs must cover every situation that their workload counts. */
const RUNS_FOR_ALL_SITUATIONS = { mixed: 16, other: 24 };

async function runOne(seed: number, { twice, workload }: Job): Promise<Report> {
  const outcome = await simulate({ seed, workload });
  if (twice === 0 || seed % twice !== 0 || outcome.violation !== undefined) return { seed, outcome };
  const again = await simulate({ seed, workload });
  const isSame = again.hash === outcome.hash && again.events === outcome.events;
  return { seed, outcome: isSame ? outcome : { ...outcome, violation: "the same seed gives another run" } };
}

async function work(job: Job): Promise<void> {
  const parent = defined(parentPort, "the parent");
  for (const seed of job.seeds) {
    const report = await runOne(seed, job);
    parent.postMessage(report);
    if (report.outcome.violation !== undefined || receiveMessageOnPort(parent) !== undefined) process.exit();
  }
}

/** Runs the seeds on several threads and stops soon after the first failure. Returns failures, lowest seed first. */
async function many(job: Job): Promise<readonly Report[]> {
  const failed: Report[] = [];
  const sum = {
    events: 0,
    simulatedMs: 0,
    acknowledged: 0,
    reads: 0,
    ambiguous: 0,
    elections: 0,
    unknownVerdicts: 0,
    gapShare: 0,
  };
  const names = Object.keys(sum) as readonly (keyof typeof sum)[];
  const situations = new Map<string, number>();
  let runs = 0;
  const startMs = performance.now();
  await onThreads<Report>({
    seeds: job.seeds,
    threads: Math.min(availableParallelism(), 8),
    start: (seeds) => new Worker(fileURLToPath(import.meta.url), { workerData: { ...job, seeds } satisfies Job }),
    take: ({ seed, outcome }) => {
      runs += 1;
      for (const name of names) sum[name] += outcome[name];
      for (const [name, count] of Object.entries(outcome.situations))
        situations.set(name, (situations.get(name) ?? 0) + count);
      if (outcome.violation !== undefined) failed.push({ seed, outcome });
      else if (outcome.gapShare > 0 && sum.gapShare > 1 + job.seeds.length * GAPS_SHARE_MAX)
        failed.push({
          seed,
          outcome: { ...outcome, violation: "this run and those before have too many entries in gaps" },
        });
      if (runs % PROGRESS_EVERY === 0) console.log(`${runs} of ${job.seeds.length} runs, ${failed.length} failed`);
      return failed.length === 0;
    },
  });
  const seconds = ((performance.now() - startMs) / 1_000).toFixed(1);
  console.log(
    `${runs} runs in ${seconds} s: ${Math.round(sum.simulatedMs / 1_000)} simulated seconds, ${sum.events} events, ${sum.elections} elections, ` +
      `${sum.acknowledged} acknowledged writes, ${sum.ambiguous} ambiguous, ${sum.reads} reads, ${sum.unknownVerdicts} histories not judged, ${((100 * sum.gapShare) / runs).toFixed(1)} % of entries in gaps`,
  );
  for (const [name, count] of situations) console.log(`${String(count).padStart(8)} ${name}`);
  const missing = [...situations].filter(([, count]) => count === 0).map(([name]) => name);
  if (
    failed.length === 0 &&
    runs >= RUNS_FOR_ALL_SITUATIONS[job.workload === "mixed" ? "mixed" : "other"] &&
    missing.length > 0
  )
    throw new Error(`${runs} runs had no ${missing.join(", no ")}: the checks for that have shown nothing`);
  return failed.sort((a, b) => a.seed - b.seed);
}

async function replay(seed: number, workload: Workload): Promise<boolean> {
  const outcome = await simulate({ seed, workload, onTrace: (line) => console.log(line) });
  const { violation, ...rest } = outcome;
  console.log(JSON.stringify(rest));
  console.log(violation === undefined ? `seed ${seed}: all checks passed` : `seed ${seed} FAILED: ${violation}`);
  return violation === undefined;
}

async function show({ seed, outcome }: Report, workload: Workload): Promise<void> {
  const lines: string[] = [];
  await simulate({ seed, workload, onTrace: (line) => lines.push(line) });
  console.log(`seed ${seed} FAILED: ${outcome.violation ?? ""}`);
  console.log(lines.slice(-LINES_SHOWN).join("\n"));
  console.log(`full trace: npm run sim -- ${workload === undefined ? "" : `--${workload} `}${seed}`);
}

async function main(): Promise<boolean> {
  if (process.argv.includes("--scale")) return runScale();
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      seeds: { type: "string" },
      from: { type: "string", default: "1" },
      twice: { type: "string", default: "0" },
      regressions: { type: "boolean", default: false },
      stacks: { type: "boolean", default: false },
      volumes: { type: "boolean", default: false },
      managers: { type: "boolean", default: false },
      mixed: { type: "boolean", default: false },
      whatif: { type: "boolean", default: false },
      failover: { type: "boolean", default: false },
      updates: { type: "boolean", default: false },
      reboots: { type: "boolean", default: false },
      upgrades: { type: "boolean", default: false },
    },
  });
  const [workload, other] = WORKLOADS.filter((name) => values[name]);
  if (other !== undefined) throw new RangeError(`a run has --${workload} or --${other}, not both`);
  const [seed = "1", ...more] = positionals;
  if (more.length > 0 || (positionals.length > 0 && values.seeds !== undefined))
    throw new RangeError("one seed is replayed, or --seeds many are run");
  if (values.seeds === undefined) {
    if (values.regressions) throw new RangeError("--regressions go with --seeds");
    return replay(wholeNumber("the seed", seed), workload);
  }
  const from = wholeNumber("--from", values.from);
  const drawn = Array.from({ length: wholeNumber("--seeds", values.seeds, 1) }, (_, place) => from + place);
  const seeds = [...new Set([...(values.regressions ? REGRESSIONS : []), ...drawn])];
  const [first] = await many({ seeds, workload, twice: wholeNumber("--twice", values.twice) });
  if (first !== undefined) await show(first, workload);
  return first === undefined;
}

if (isMainThread) process.exitCode = (await main()) ? 0 : 1;
else await work(workerData as Job);
