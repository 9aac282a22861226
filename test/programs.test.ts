// Checks that the test runners fail if they complete fewer runs than requested, or none.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";
import { Worker } from "node:worker_threads";
import { onThreads } from "./sim/threads.ts";
import { ROOT } from "./support/source-tree.ts";
import { wholeNumber } from "./support/whole-number.ts";

interface Report {
  readonly seed: number;
}

/** A worker thread that reports its seeds until `code` terminates it. */
function threadOf(code: string): (seeds: readonly number[]) => Worker {
  const body = `const { parentPort, workerData } = require("node:worker_threads");
    for (const seed of workerData) { ${code}; parentPort.postMessage({ seed }); }`;
  return (seeds) => new Worker(body, { eval: true, workerData: seeds });
}

async function run(code: string, take: (report: Report) => boolean = () => true): Promise<readonly number[]> {
  const seen: number[] = [];
  const keep = (report: Report): boolean => {
    seen.push(report.seed);
    return take(report);
  };
  await onThreads<Report>({ seeds: [1, 2, 3, 4, 5], threads: 2, start: threadOf(code), take: keep });
  return seen.sort();
}

test("runs every seed once, and a failed run stops the others without a second failure", async () => {
  assert.deepEqual(await run(""), [1, 2, 3, 4, 5]);
  assert.ok((await run("", ({ seed }) => seed !== 2)).includes(2));
});

test("after a failed run, every thread is told to stop and finishes its current seed", async () => {
  const untilTold = `const endMs = Date.now() + 30_000;
    while (seed > 1 && !require("node:worker_threads").receiveMessageOnPort(parentPort))
      if (Date.now() > endMs) throw new Error("not told to stop")`;
  assert.deepEqual(await run(`if (seed > 3) break; ${untilTold}`, ({ seed }) => seed !== 1), [1, 2, 3]);
});

test("a thread that exits before finishing its seeds is a failure, whatever the cause", async () => {
  await assert.rejects(
    run("if (seed === 3) process.exit(0)"),
    /ended with 0 at seed 3, and 2 of its 3 seeds did not run/,
  );
  await assert.rejects(run("if (seed === 4) throw new Error('broken')"), /broken/);
  await assert.rejects(run("break"), /ended with 0 at seed [12]/);
});

test("rejects an invalid integer and names the flag", () => {
  assert.equal(wholeNumber("--seeds", "200", 1), 200);
  for (const text of ["abc", "", "0", "-1", "1.5", "1e3", " 7", "9".repeat(20)])
    assert.throws(() => wholeNumber("--seeds", text, 1), /--seeds takes a whole number of at least 1, not "/, text);
});

test("runners reject arguments that select nothing to run", async () => {
  const cases = [
    ["test/sim/main.ts", "--seeds", "abc"],
    ["test/mutants/run.ts", "abc"],
    ["test/mutants/simulated.ts", "abc"],
    ["test/bench/main.ts", "abc"],
    ["test/fuzz/main.ts", "abc"],
    ["test/run.ts", "abc"],
  ];
  await Promise.all(
    cases.map((args) =>
      assert.rejects(
        promisify(execFile)(process.execPath, args, { cwd: ROOT }),
        { code: 1, stderr: /\babc\b/ },
        args[0],
      ),
    ),
  );
});
