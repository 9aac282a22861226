// Finds the parts that a change can affect.

import { execFileSync } from "node:child_process";
import { dirname } from "node:path";
import { PARTS } from "../parts.ts";
import { ROOT, type SourceFile, readSources } from "../support/source-tree.ts";
import { ALWAYS, DIRECTORIES } from "./directories.ts";
import { type Part, filesIn } from "./part.ts";

/** Includes uncommitted and new files, and both names of a renamed one. Throws if git does not know `base`. */
export function changedFiles(base: string, cwd: string = ROOT): readonly string[] {
  const list = (...args: string[]): string[] =>
    execFileSync("git", args, { cwd, encoding: "utf8", stdio: "pipe" }).split("\0").slice(0, -1);
  return [
    ...list("diff", "-z", "--name-only", "--no-renames", "--merge-base", base, "--"),
    ...list("ls-files", "-z", "--others", "--exclude-standard"),
  ];
}

export function directoryOf(file: string): string {
  const depth = file.startsWith("manager/features/") ? 3 : 2;
  return dirname(file).split("/").slice(0, depth).join("/");
}

/** Returns undefined if the map lacks the file's directory. */
export function mappedParts(file: string): readonly string[] | undefined {
  const directory = directoryOf(file);
  const own = PARTS.find(({ name }) => directory === `test/${name}`);
  return own === undefined ? DIRECTORIES[directory] : [own.name];
}

/** The part's test code: its files, and the helpers that they import. */
function testCodeOf(part: Part, tests: ReadonlyMap<string, SourceFile>): readonly SourceFile[] {
  const paths = new Set("command" in part ? part.command : filesIn(part, "full"));
  for (const path of paths) for (const imported of tests.get(path)?.imports ?? []) paths.add(imported);
  return [...paths].flatMap((path) => tests.get(path) ?? []);
}

/**
 * A part is affected if the map says so, or if its test code imports or names a changed file, as tests of the guides do.
 * A directory that is not in the map affects every part.
 */
export function affectedParts(files: readonly string[]): readonly string[] {
  const tests = new Map(readSources(/^test\/.*\.ts$/).map((source) => [source.path, source]));
  const isAffected = (part: Part): boolean => {
    const code = testCodeOf(part, tests);
    return files.some(
      (file) =>
        ALWAYS.includes(part.name) ||
        (!file.endsWith(".md") && (mappedParts(file)?.includes(part.name) ?? true)) ||
        code.some(({ imports, path, text }) => path === file || imports.includes(file) || text.includes(file)),
    );
  };
  return PARTS.filter(isAffected).map(({ name }) => name);
}
