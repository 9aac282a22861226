// Where the conformance data is. In a checkout without it, what needs it is skipped with a loud line; where
// RAFT_CONFORMANCE_DIR names it, as continuous integration does, it must be there.

import { existsSync, readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { test } from "node:test";

const ROOT = resolve(import.meta.dirname, "../../..");

/** The files of one folder of the data and of those in it, or why there are none. */
export function conformanceFiles(
  folder: string,
  { ending = ".txt" }: { readonly ending?: string } = {},
): { readonly kind: "files"; readonly files: readonly string[] } | { readonly kind: "absent"; readonly where: string } {
  const named = process.env["RAFT_CONFORMANCE_DIR"];
  const where = join(resolve(ROOT, named ?? "../shared/conformance"), folder);
  const names = existsSync(where) ? readdirSync(where, { encoding: "utf8", recursive: true }) : [];
  const files = names.filter((name) => name.endsWith(ending));
  if (files.length === 0) return { kind: "absent", where };
  return { kind: "files", files: files.sort().map((name) => join(where, name)) };
}

/** Declares one test per file. Without the data: a skipped test, or a failing one where the folder was named. */
export function testEachFile(
  folder: string,
  run: (file: string) => void | Promise<void>,
  options: { readonly ending?: string } = {},
): void {
  const found = conformanceFiles(folder, options);
  if (found.kind === "files") {
    for (const file of found.files)
      test(`${folder}/${file.slice(file.lastIndexOf("/") + 1)} comes out as expected`, () => run(file));
    return;
  }
  const reason = `NO CONFORMANCE DATA: ${found.where} holds none, so ${folder} proves nothing here`;
  if (process.env["RAFT_CONFORMANCE_DIR"] !== undefined) {
    test(`${folder} needs its data`, () => {
      throw new Error(reason);
    });
    return;
  }
  test(`${folder} needs its data`, { skip: reason }, () => undefined);
}
