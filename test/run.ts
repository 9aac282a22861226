// The test runner. Every part runs even if an earlier one failed, and a summary follows.
//
//     npm test                     the quick selection of test/parts.ts
//     npm run test:all             every part that is not on demand
//     npm run test:all -- rest     the same, without the quick selection
//     npm test -- unit container   all tests of these parts

import { execFileSync, spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PARTS, type Part, ROOT, type Scope, type Variant, filesIn } from "./parts.ts";
import { spawnAtLowestPriority } from "./support/low-priority.ts";
import type { Tally } from "./support/tally.ts";

const BIN = join(ROOT, "node_modules/.bin");
const TALLY = join(ROOT, "test/support/tally.ts");
const COMPILE_CACHE = new URL("./support/compile-cache.ts", import.meta.url).href;

interface Job {
  readonly name: string;
  readonly part: Part;
  readonly command: readonly string[];
  readonly env?: Variant["env"];
  /** Absent for a tool, which counts as one test. */
  readonly tallyPath?: string;
}

interface Result extends Tally {
  readonly name: string;
  readonly seconds: number;
}

const NO_TESTS: Tally = { passed: 0, failed: 0, skipped: 0, skipReasons: [], empty: [] };
const ONCE: Variant = { suffix: "", env: {}, has: () => true };

function jobsOf(part: Part, scope: Scope): readonly Job[] {
  if (part.kind === "tool")
    return scope === (part.isQuick ? "rest" : "quick") ? [] : [{ name: part.name, part, command: part.command }];
  if (filesIn(part, "all").length === 0) throw new Error(`part ${part.name} has no files`);
  const selected = filesIn(part, scope);
  return (part.variants?.() ?? [ONCE]).flatMap(({ env, has, suffix }) => {
    const name = part.name + suffix;
    const tallyPath = join(scratch, name);
    const files = selected.filter(has);
    const command = [
      ...["node", "--import", COMPILE_CACHE, "--test"],
      ...["--test-reporter=spec", "--test-reporter-destination=stdout"],
      ...[`--test-reporter=${TALLY}`, `--test-reporter-destination=${tallyPath}`],
      ...part.flags,
      ...files,
    ];
    return files.length === 0 ? [] : [{ name, part, env, command, tallyPath }];
  });
}

/** A job fails if its exit status says so, if it left no tally, or if one of its files has no tests. */
function tallyOf({ tallyPath }: Job, succeeded: boolean): Tally {
  if (tallyPath === undefined) return { ...NO_TESTS, passed: Number(succeeded), failed: Number(!succeeded) };
  let tally: Tally;
  try {
    tally = JSON.parse(readFileSync(tallyPath, "utf8")) as Tally;
  } catch (error) {
    console.log(`the test process exited early: ${String(error)}`);
    return { ...NO_TESTS, failed: 1 };
  }
  for (const file of tally.empty) console.log(`no tests in ${file}`);
  const failed = tally.failed + tally.empty.length;
  return { ...tally, failed: succeeded ? failed : Math.max(failed, 1) };
}

/** The output of a concurrent job is printed when it exits, so that it does not interleave with another job's. */
async function run(job: Job, isConcurrent: boolean): Promise<Result> {
  const { name, command } = job;
  console.log(isConcurrent ? `started ${name}` : `\n== ${name}`);
  const started = performance.now();
  const [program = "", ...args] = command;
  const start = job.part.lane === "background" ? spawnAtLowestPriority : spawn;
  const child = start(join(BIN, program), args, {
    cwd: ROOT,
    // No test may reach the developer's current context.
    env: { ...process.env, TSSWARM_CONTEXT: "default", ...job.env },
    stdio: isConcurrent ? "pipe" : "inherit",
  });
  const output: Buffer[] = [];
  for (const stream of [child.stdout, child.stderr]) stream?.on("data", (chunk: Buffer) => output.push(chunk));
  const succeeded = await new Promise<boolean>((resolve) => {
    child.on("error", (error) => {
      output.push(Buffer.from(`${error.message}\n`));
      resolve(false);
    });
    child.on("close", (status) => resolve(status === 0));
  });
  if (isConcurrent) process.stdout.write(`\n== ${name}\n${Buffer.concat(output).toString()}`);
  return { name, seconds: (performance.now() - started) / 1000, ...tallyOf(job, succeeded) };
}

/**
 * Runs shared jobs two at a time, and host jobs one at a time. In the quick selection, host jobs overlap with one shared
 * job. The full suites include timing-sensitive tests, so there they overlap only with a background job, which has the
 * lowest priority.
 */
async function runAll(jobs: readonly Job[], isQuick: boolean): Promise<readonly Result[]> {
  const inLane = (lane: Part["lane"]): Job[] => jobs.filter(({ part }) => part.lane === lane);
  const [shared, background, host] = [inLane("shared"), inLane("background"), inLane(undefined)];
  const results: Result[] = [];
  const drain = async (queue: Job[], isConcurrent = true): Promise<void> => {
    for (let job = queue.shift(); job !== undefined; job = queue.shift()) results.push(await run(job, isConcurrent));
  };
  const foreground = Promise.all([drain(shared), drain(isQuick ? host : []).then(() => drain(shared))]);
  await Promise.all([foreground.then(() => drain(host, false)), drain(background)]);
  return results;
}

function isOnDemand(part: Part): boolean {
  return part.kind === "files" && part.onDemand === true;
}

function printOmitted(): void {
  const omitted = PARTS.flatMap((part) => {
    if (part.kind === "tool") return part.isQuick ? [] : [part.name];
    const count = filesIn(part, "rest").length;
    return isOnDemand(part) || count === 0 ? [] : [`${count} files of ${part.name}`];
  });
  const onDemand = PARTS.filter(isOnDemand).map(({ name }) => `npm run test:${name}`);
  console.log(`\nnot run: ${omitted.join(", ")}. To include them: npm run test:all`);
  console.log(`on demand only: ${onDemand.join(", ")}`);
}

const args = process.argv.slice(2);
const isQuick = args.length === 0;
const known = [...PARTS.map(({ name }) => name), "all", "rest"];
const unknown = args.filter((arg) => !known.includes(arg));
if (unknown.length > 0) {
  console.error(`unknown part ${unknown.join(", ")}; expected one of ${known.join(", ")}`);
  process.exit(1);
}

function scopeOf(part: Part): Scope | undefined {
  if (args.includes(part.name)) return "all";
  if (isOnDemand(part)) return undefined;
  if (isQuick) return "quick";
  if (args.includes("rest")) return "rest";
  return args.includes("all") ? "all" : undefined;
}

for (const part of PARTS)
  if (part.kind === "files" && part.setup !== undefined && (scopeOf(part) ?? "quick") !== "quick")
    execFileSync(process.execPath, ["deploy/setup.mjs", part.setup], { cwd: ROOT, stdio: "inherit" });

/** Holds the tallies. */
const scratch = mkdtempSync(join(tmpdir(), "tsswarm-test-"));
const jobs = PARTS.flatMap((part) => {
  const scope = scopeOf(part);
  return scope === undefined ? [] : jobsOf(part, scope);
});
const results = await runAll(jobs, isQuick);
rmSync(scratch, { recursive: true, force: true });

if (isQuick) printOmitted();
console.log("");
const skipReasons = new Set(results.flatMap((result) => result.skipReasons).sort());
for (const reason of skipReasons) console.log(`skipped: ${reason}`);
const total = { passed: 0, failed: 0, skipped: 0 };
for (const { name, seconds, passed, failed, skipped } of results) {
  console.log(`${failed === 0 ? "passed" : "FAILED"}  ${name}  ${seconds.toFixed(1)} s`);
  total.passed += passed;
  total.failed += failed;
  total.skipped += skipped;
}
console.log(`${total.passed} passed, ${total.failed} failed${total.skipped === 0 ? "" : `, ${total.skipped} skipped`}`);
// process.exit would drop output that a pipe has not read yet.
process.exitCode = total.failed === 0 ? 0 : 1;
