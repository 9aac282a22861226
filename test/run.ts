// `npm test`: the quick selection of test/parts.ts, from types to one real cluster. `npm run test:all`: all that is not on
// demand. `npm test -- unit container`: these parts, whole. Every part runs even when one before it failed; the closing lines
// say which did, and how many tests passed and failed in all.

import { spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PARTS, type Part, ROOT, type Variant, filesOf, quickFilesOf } from "./parts.ts";
import type { Tally } from "./support/tally.ts";

const BIN = join(ROOT, "node_modules/.bin");
const TALLY = join(ROOT, "test/support/tally.ts");

interface Job {
  readonly name: string;
  readonly isLight: boolean;
  readonly command: readonly string[];
  readonly env?: Variant["env"];
  /** Where the tally of its tests will be; a tool has none, and counts as one test. */
  readonly tallyPath?: string;
}

interface Result extends Tally {
  readonly name: string;
  readonly seconds: number;
}

const NO_TESTS: Tally = { passed: 0, failed: 0, skipped: 0, skipReasons: [], empty: [] };
const ONCE: Variant = { suffix: "", env: {}, has: () => true };

/** A part as commands; none when it has nothing to do in the quick selection. */
function jobsOf(part: Part, { isQuick }: { readonly isQuick: boolean }): readonly Job[] {
  const { light: isLight = false } = part;
  if (part.kind === "tool")
    return isQuick && !part.isQuick ? [] : [{ name: part.name, isLight, command: part.command }];
  const files = isQuick ? quickFilesOf(part) : filesOf(part);
  if (files.length === 0) {
    if (isQuick) return [];
    throw new Error(`the part ${part.name} has no files`);
  }
  return (part.variants?.() ?? [ONCE]).map(({ env, has, suffix }) => {
    const name = part.name + suffix;
    const tallyPath = join(scratch, name);
    const reports = ["spec", TALLY].flatMap((reporter, place) => [
      `--test-reporter=${reporter}`,
      `--test-reporter-destination=${place === 0 ? "stdout" : tallyPath}`,
    ]);
    return {
      name,
      isLight,
      env,
      command: ["node", "--test", ...reports, ...part.flags, ...files.filter(has)],
      tallyPath,
    };
  });
}

/** What a job came to: never better than its exit status, and nothing passes that left no tally. */
function judge({ tallyPath }: Job, succeeded: boolean): Tally {
  if (tallyPath === undefined) return { ...NO_TESTS, passed: Number(succeeded), failed: Number(!succeeded) };
  let tally: Tally;
  try {
    tally = JSON.parse(readFileSync(tallyPath, "utf8")) as Tally;
  } catch (error) {
    console.log(`the tests ended before their end: ${String(error)}`);
    return { ...NO_TESTS, failed: 1 };
  }
  for (const file of tally.empty) console.log(`no test in ${file}`);
  const failed = tally.failed + tally.empty.length;
  return { ...tally, failed: succeeded ? failed : Math.max(failed, 1) };
}

/** The output of a light part comes when it is over, so that it does not mix with another's. */
async function run(job: Job): Promise<Result> {
  const { name, command, isLight } = job;
  if (!isLight) console.log(`\n== ${name}`);
  const started = performance.now();
  const [program = "", ...args] = command;
  const child = spawn(join(BIN, program), args, {
    cwd: ROOT,
    env: { ...process.env, ...job.env },
    stdio: isLight ? "pipe" : "inherit",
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
  if (isLight) process.stdout.write(`\n== ${name}\n${Buffer.concat(output).toString()}`);
  return { name, seconds: (performance.now() - started) / 1000, ...judge(job, succeeded) };
}

/** Each job begins when one of as many as may run at once is over. */
async function runAll(jobs: readonly Job[], atOnce: number): Promise<readonly Result[]> {
  const waiting = [...jobs];
  const results: Result[] = [];
  const next = async (): Promise<void> => {
    for (let job = waiting.shift(); job !== undefined; job = waiting.shift()) results.push(await run(job));
  };
  await Promise.all(Array.from({ length: atOnce }, next));
  return results;
}

/** What the quick selection left out, and how to run it. */
function sayWhatDidNotRun(): void {
  const left = PARTS.flatMap((part) => {
    if (part.kind === "tool") return part.isQuick ? [] : [part.name];
    const count = filesOf(part).length - quickFilesOf(part).length;
    return part.onDemand === true || count === 0 ? [] : [`${count} files of ${part.name}`];
  });
  const onDemand = PARTS.flatMap((part) => (part.kind === "files" && part.onDemand === true ? [part.name] : []));
  console.log(`\nnot run: ${left.join(", ")}. All of it: npm run test:all`);
  console.log(`on demand only: ${onDemand.map((name) => `npm run test:${name}`).join(", ")}`);
}

const words = process.argv.slice(2);
const unknown = words.filter((word) => word !== "all" && !PARTS.some(({ name }) => name === word));
if (unknown.length > 0) {
  console.error(`no part ${unknown.join(", ")}; there are ${PARTS.map(({ name }) => name).join(", ")}, and all`);
  process.exit(1);
}

/** For the tallies. */
const scratch = mkdtempSync(join(tmpdir(), "tsswarm-test-"));

function isWanted(part: Part): boolean {
  const isOnDemand = part.kind === "files" && part.onDemand === true;
  return words.includes(part.name) || ((words.length === 0 || words.includes("all")) && !isOnDemand);
}

const isQuick = words.length === 0;
const jobs = PARTS.filter(isWanted).flatMap((part) => jobsOf(part, { isQuick }));
const light = jobs.filter(({ isLight }) => isLight);
const results = [
  ...(await runAll(light, 2)),
  ...(await runAll(
    jobs.filter((job) => !light.includes(job)),
    1,
  )),
];
rmSync(scratch, { recursive: true, force: true });

if (isQuick) sayWhatDidNotRun();
for (const reason of new Set(results.flatMap(({ skipReasons }) => skipReasons).sort()))
  console.log(`skipped: ${reason}`);
console.log("");
const total = { passed: 0, failed: 0, skipped: 0 };
for (const { name, seconds, passed, failed, skipped } of results) {
  console.log(`${failed === 0 ? "passed" : "FAILED"}  ${name}  ${seconds.toFixed(1)} s`);
  total.passed += passed;
  total.failed += failed;
  total.skipped += skipped;
}
console.log(`${total.passed} passed, ${total.failed} failed${total.skipped === 0 ? "" : `, ${total.skipped} skipped`}`);
// Not by process.exit: a pipe may still have to take what was written.
process.exitCode = total.failed === 0 ? 0 : 1;
