// The test runner (docs/internals/testing.md). Every job runs even if an earlier one failed, and a summary follows.

import { setMaxListeners } from "node:events";
import { availableParallelism } from "node:os";
import { parseArguments } from "./runner/arguments.ts";
import { type Result, execute } from "./runner/execute.ts";
import { setupJob } from "./runner/jobs.ts";
import { Journal, currentRevision } from "./runner/journal.ts";
import { schedule } from "./runner/schedule.ts";
import { hasSpareCpu } from "./runner/spare-cpu.ts";
import { summarize, verdictOf } from "./runner/summary.ts";
import { cachePath } from "./support/setup-cache.ts";

const { jobs, options, scope } = parseArguments(process.argv.slice(2));
const journal =
  scope === "full"
    ? new Journal(cachePath("everything.json"), currentRevision(process.env), {
        keepsOutdated: options.resume === true,
      })
    : undefined;
const results: Result[] = journal?.passed.filter(({ name }) => jobs.some((job) => job.name === name)) ?? [];
const pending = jobs.filter((job) => !results.some(({ name }) => name === job.name));
if (results.length > 0) console.log(`resuming: ${results.length} of ${jobs.length} jobs have passed`);

async function runPending(): Promise<void> {
  const interrupt = new AbortController();
  const { signal } = interrupt;
  setMaxListeners(0, signal);
  for (const name of ["SIGINT", "SIGTERM"]) process.on(name, () => interrupt.abort());
  await schedule(pending, {
    signal,
    // With more busy jobs than CPUs, daemons miss their heartbeats.
    width: options.jobs ?? availableParallelism(),
    hasSpareCpu: options.jobs === undefined ? hasSpareCpu : undefined,
    setUp: async (profile) => {
      const result = await execute(setupJob(profile), signal);
      if (result.failed > 0 && !signal.aborted) results.push(result);
    },
    run: async (job) => {
      const result = await execute(job, signal);
      if (signal.aborted) return;
      results.push(result);
      journal?.add(result);
    },
  });
  const hasPassed = verdictOf(jobs, results) === "passed";
  if (scope === "quick") console.log("This was the quick selection. To run what CI runs: npm run test:all");
  if (journal !== undefined && journal.outdated > 0)
    console.log(`${journal.outdated} jobs passed before the last change`);
  if (hasPassed) journal?.remove();
  console.log(summarize(jobs, results));
  // process.exit would drop output that a pipe has not read yet.
  process.exitCode = hasPassed ? 0 : 1;
}

if (options.list === true) for (const { name } of pending) console.log(name);
else await runPending();
