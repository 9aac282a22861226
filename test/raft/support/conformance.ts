// Declares tests for the files of a conformance suite. A suite without data is skipped by name, or fails if the external data
// directory is in use.

import assert from "node:assert/strict";
import { existsSync, readdirSync } from "node:fs";
import { basename, join } from "node:path";
import { test } from "node:test";
import { externalDataDir, ownDataDir } from "../../support/test-data.ts";

interface Selection {
  /** Default: ".txt". */
  readonly ending?: string;
  /** For a directory that holds more than one suite. */
  readonly subset?: { readonly name: string; readonly paths: RegExp };
}

/** Returns the matching files below `dir`. If there are none, declares a skipped or failing test in their place. */
export function conformanceFiles(dir: string, { ending = ".txt", subset }: Selection = {}): readonly string[] {
  const external = externalDataDir();
  const root = join(external ?? ownDataDir(), dir);
  const paths = existsSync(root) ? readdirSync(root, { encoding: "utf8", recursive: true }) : [];
  const files = paths.filter((path) => path.endsWith(ending) && (subset?.paths.test(path) ?? true));
  if (files.length === 0) {
    const suite = subset === undefined ? dir : `${dir} (${subset.name})`;
    const skip = external === undefined && `missing test data for suite ${suite}`;
    test(`suite ${suite} has data`, { skip }, () => assert.fail(`no data for suite ${suite} in ${root}`));
  }
  return files.sort().map((path) => join(root, path));
}

/** Declares one test per file. */
export function testEachFile(dir: string, run: (file: string) => void | Promise<void>, selection?: Selection): void {
  for (const file of conformanceFiles(dir, selection))
    test(`${dir}/${basename(file)} gives the expected output`, () => run(file));
}
