// `npm run mutants:reword [-- PATH...]`: rewords every message in a copy of the project, and runs the tests there. Only
// the tests' own comparisons see the original wording, so a failure means that the source decides by a message's text.

import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { API } from "typescript/sync";
import { defined } from "../../../proto/base/assert.ts";
import { ROOT, projectFiles } from "../../support/source-tree.ts";
import { TEST_DATA, externalDataDir } from "../../support/test-data.ts";
import { rewordSource, rewriteTest, tagsOf } from "./rewrite.ts";

/** Their text is for other programs, is stored as data, or is a copy of released wording. */
const NOT_REWORDED: readonly string[] = [
  "manager/lifecycle/migrations/status-reasons.ts",
  "agent/engine/standalone/records.ts",
  "agent/network/mesh/data-path-rules.ts",
  "agent/router/config/",
  "agent/router/runtime/",
  "deploy/lab/",
  "deploy/packaging/",
  "native/seccomp/default-rules.ts",
  "test/mutants/",
];
/** They test the text itself. */
const NOT_RUN: readonly string[] = [
  "test/unit/docs/",
  "test/unit/deploy/packaging/",
  "test/unit/manager/persistence/replication/driver-mutants.test.ts",
];

const isUnder = (path: string, starts: readonly string[]): boolean => starts.some((start) => path.startsWith(start));

function rewrite(dir: string, files: readonly string[]): void {
  const api = new API({ cwd: dir });
  try {
    const roots = files.map((path) => join(dir, path));
    const program = api.createProgram(roots, { noResolve: true, noLib: true, types: [] });
    const parsed = files.map((path) => ({
      isTest: path.startsWith("test/"),
      file: defined(program.getSourceFile(join(dir, path)), path),
    }));
    const tags = new Set(parsed.flatMap(({ file, isTest }) => (isTest ? [] : tagsOf(file))));
    const lenient = join(dir, "test/mutants/reword/lenient.ts");
    for (const { file, isTest } of parsed)
      writeFileSync(file.fileName, isTest ? rewriteTest(file, lenient) : rewordSource(file, tags));
  } finally {
    api.close();
  }
}

const files = projectFiles().filter((path) => existsSync(join(ROOT, path)));
const paths =
  process.argv.length > 2 ? process.argv.slice(2).map((path) => relative(ROOT, path)) : ["test/unit", "test/parity"];
const tests = paths.flatMap((path) => {
  const found = files.filter((file) => file.startsWith(path) && file.endsWith(".test.ts") && !isUnder(file, NOT_RUN));
  if (found.length === 0) throw new Error(`${path} has no tests to run`);
  return found;
});
const dir = mkdtempSync(join(tmpdir(), "reworded-"));
try {
  for (const path of [...files, "proto/gen", "native/build"])
    cpSync(join(ROOT, path), join(dir, path), { recursive: true, verbatimSymlinks: true });
  symlinkSync(join(ROOT, "node_modules"), join(dir, "node_modules"));
  rewrite(
    dir,
    files.filter((path) => /\.tsx?$/.test(path) && !isUnder(path, NOT_REWORDED)),
  );
  const options = { cwd: dir, stdio: "inherit", env: { ...process.env, [TEST_DATA]: externalDataDir() } } as const;
  execFileSync("git", ["init", "--quiet"], options);
  execFileSync(process.execPath, ["deploy/packaging/bundle.mjs"], options);
  const flags = ["--test", "--test-isolation=none", "--test-timeout=120000", "--test-force-exit"];
  process.exitCode = spawnSync(process.execPath, [...flags, ...tests], options).status ?? 1;
} finally {
  rmSync(dir, { recursive: true, force: true });
}
