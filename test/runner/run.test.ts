// Tests how the runner schedules jobs, resumes a run and sums it up.

import assert from "node:assert/strict";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import type { Job } from "./jobs.ts";
import { Journal, currentRevision } from "./journal.ts";
import { schedule } from "./schedule.ts";
import { summarize, verdictOf } from "./summary.ts";

function job(name: string, more: Partial<Job> = {}): Job {
  return { name, suite: name, lane: "parallel", env: {}, words: [], isTool: true, setup: undefined, ...more };
}

function result(name: string, failed = 0) {
  return { name, suite: name, passed: 2, failed, skipped: 0, skipReasons: [], empty: [], seconds: 3, cpuSeconds: 1 };
}

/** Returns a function that ends a job or an installation, and returns what runs afterwards. */
function start(jobs: readonly Job[], signal: AbortSignal, hasSpareCpu?: () => Promise<boolean>) {
  const running = new Map<string, () => void>();
  const setUp = (name: string) => new Promise<void>((resolve) => void running.set(name, resolve));
  void schedule(jobs, { width: 2, hasSpareCpu, signal, setUp, run: ({ name }) => setUp(name) });
  return async (name = "") => {
    running.get(name)?.();
    running.delete(name);
    await setImmediate();
    return [...running.keys()].sort().join(" ");
  };
}

test("jobs wait for their profile and for room, and only background jobs overlap with one that runs alone", async (t) => {
  const lanes = [job("vm", { lane: "alone" }), job("sim", { lane: "background" })];
  const end = start([...lanes, job("a"), job("b", { setup: "p1" }), job("c", { setup: "p2" })], t.signal);
  assert.equal(await end(), "a p1 sim");
  assert.equal(await end("p1"), "a b p2 sim");
  assert.equal(await end("p2"), "a b sim");
  assert.equal(await end("a"), "b c sim");
  assert.equal(await end("b"), "c sim");
  assert.equal(await end("c"), "sim vm");
});

test("one more job starts only while there is spare CPU time, and ends before one that runs alone", async (t) => {
  let sample = Promise.withResolvers<boolean>();
  const jobs = [job("vm", { lane: "alone" }), ...["a", "b", "c", "d"].map((name) => job(name))];
  const end = start(jobs, t.signal, () => (sample = Promise.withResolvers()).promise);
  sample.resolve(false);
  assert.equal(await end(), "a b");
  sample.resolve(true);
  assert.equal(await end(), "a b c");
  assert.equal(await end("a"), "b c d");
  assert.equal(await end("b"), "c d");
  assert.equal(await end("d"), "c");
  assert.equal(await end("c"), "vm");
});

test("no job starts after an interruption", async () => {
  const interrupt = new AbortController();
  const end = start([job("a"), job("b"), job("c")], interrupt.signal);
  assert.equal(await end(), "a b");
  interrupt.abort();
  assert.equal(await end("a"), "b");
});

test("a run resumes with the jobs that passed, and after a change only on request", () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), "tsswarm-journal-"));
  const open = (revision: string, keepsOutdated = false) =>
    new Journal(join(dir.path, "journal"), revision, { keepsOutdated });
  const [first = "", second = ""] = ["1", "2"].map((seed) => currentRevision({ TSSWARM_TEST_SEED: seed }));
  for (const each of [result("a"), result("b", 1), result("c")]) open(first).add(each);
  assert.deepEqual(
    open(first).passed.map(({ name }) => name),
    ["a", "c"],
  );
  assert.deepEqual(open(second).passed, []);
  assert.equal(open(second, true).outdated, 2);
  open(first).remove();
  assert.deepEqual(open(first).passed, []);
});

test("a run passes only if every job ran and passed", () => {
  const jobs = [job("a"), job("b"), job("c")];
  assert.equal(verdictOf(jobs, [result("a"), result("b"), result("c")]), "passed");
  assert.equal(verdictOf(jobs, [result("a"), result("b")]), "INCOMPLETE");
  assert.deepEqual(
    summarize(jobs, [result("b", 1), result("a")])
      .replaceAll(/ +/g, " ")
      .split("\n"),
    [
      "PART RESULT PASSED FAILED SKIPPED SECONDS CPU",
      "a passed 2 0 0 3 1",
      "b FAILED 2 1 0 3 1",
      "c INCOMPLETE 0 0 0 0 0",
      "FAILED b",
      "4 passed, 1 failed",
    ],
  );
});
