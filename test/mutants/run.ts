// `npm run mutants`: applies each mutation to a copy of the Raft core, runs the Raft tests on the copy, and reports which tests
// failed. Fails if a mutant survives, because then a rule of Raft is untested. `npm run mutants -- WORD` runs only the mutants
// whose description contains the word.

import { spawnSync } from "node:child_process";
import { cpSync, globSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";
import { TEST_DATA, externalDataDir } from "../support/test-data.ts";
import { applyMutant } from "./apply.ts";
import { chooseMutants, isTimeout } from "./choice.ts";
import { MUTANTS, type Mutant } from "./mutants.ts";

const ROOT = resolve(import.meta.dirname, "../..");
/** The files that the Raft tests need. */
const COPIED = [
  "package.json",
  "manager/raft",
  "test/raft",
  "test/conformance",
  "test/support/fast-check.ts",
  "test/support/test-data.ts",
  "test/support/whole-number.ts",
];
/** A timeout does not count as catching a mutant, because it can also come from a busy host. */
const TIMEOUT_MS = 120_000;
const LINES_SHOWN = 8;
const TESTS = ["test/raft/*.test.ts", "test/conformance/{interaction,quorum,membership}.test.ts"];
/** This test compares the mutant list with the source, so it would fail for every mutant. */
const NOT_COUNTED = "mutants.test.ts";

interface Verdict {
  /** At least one test ran, and all passed. */
  readonly isSound: boolean;
  /** The names of failed tests, by test file. */
  readonly failed: ReadonlyMap<string, readonly string[]>;
  readonly isHanging: boolean;
  /** The last lines of output, shown if no failed test is named. */
  readonly end: string;
}

function runTests(mutant: Mutant | null): Verdict {
  const dir = mkdtempSync(join(tmpdir(), "raft-mutant-"));
  try {
    for (const path of COPIED) cpSync(join(ROOT, path), join(dir, path), { recursive: true });
    symlinkSync(join(ROOT, "node_modules"), join(dir, "node_modules"));
    if (mutant !== null) applyMutant(mutant, join(dir, "manager/raft"));
    const files = globSync(TESTS, { cwd: dir }).filter((file) => basename(file) !== NOT_COUNTED);
    const run = spawnSync(
      process.execPath,
      ["--test", "--test-isolation=none", "--test-reporter=tap", ...files.sort()],
      {
        cwd: dir,
        encoding: "utf8",
        timeout: TIMEOUT_MS,
        maxBuffer: 256 * 1024 * 1024,
        env: { ...process.env, [TEST_DATA]: externalDataDir() },
      },
    );
    const isHanging = isTimeout(run.error);
    if (!isHanging && run.status === null)
      throw run.error ?? new Error(`the tests were killed by ${String(run.signal)}`);
    const isSound = run.status === 0 && /^# pass [1-9]/m.test(run.stdout);
    const end = `${run.stdout}${run.stderr}`.trimEnd().split("\n").slice(-LINES_SHOWN).join("\n");
    return { isSound, failed: failedTests(run.stdout), isHanging, end };
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

function failedTests(tap: string): ReadonlyMap<string, readonly string[]> {
  const failed = new Map<string, string[]>();
  for (const [, name = "", path = "unknown"] of tap.matchAll(
    /^not ok \d+ - (.*)\n[\s\S]*?location: '([^']*?):\d+:\d+'/gm,
  )) {
    const file = basename(path);
    failed.set(file, [...(failed.get(file) ?? []), name]);
  }
  return failed;
}

function describe(verdict: Verdict): string {
  if (verdict.isHanging) return "    a test timed out";
  const lines = [...verdict.failed].map(([file, [first = "", ...more]]) => {
    return `    ${file}: ${first}${more.length === 0 ? "" : ` (and ${more.length} more)`}`;
  });
  return lines.length > 0 ? lines.join("\n") : verdict.end;
}

const chosen = chooseMutants(MUTANTS, process.argv.slice(2));
if (externalDataDir() === undefined) console.log("missing test data: running without the etcd-raft suites");
const sound = runTests(null);
if (!sound.isSound) {
  console.error(`the tests fail without any mutant:\n${describe(sound)}`);
  process.exit(1);
}
const alive: Mutant[] = [];
for (const mutant of chosen) {
  const verdict = runTests(mutant);
  const isCaught = !verdict.isSound && !verdict.isHanging;
  if (!isCaught) alive.push(mutant);
  console.log(`${isCaught ? "caught" : "ALIVE "}  it ${mutant.it}`);
  if (!verdict.isSound) console.log(describe(verdict));
}
console.log(`\n${chosen.length - alive.length} of ${chosen.length} mutants caught`);
process.exit(alive.length === 0 ? 0 : 1);
