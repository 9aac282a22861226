// Locates the data of the conformance suites: the external directory if there is one, otherwise the project's own cases in
// test/data. test/data/README.md describes both.

import { existsSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { gunzipSync } from "node:zlib";

export const TEST_DATA = "TSSWARM_TEST_DATA";

const ROOT = resolve(import.meta.dirname, "../..");
const PACKED = join(ROOT, "test/data");

/** File contents by case and path. Binary and large files are compressed and in base64. */
type Cases = Record<string, Record<string, string | { readonly gzip: string }>>;

/** A directory that the environment specifies is returned even if it does not exist, so that a typo fails the tests. */
export function externalDataDir(): string | undefined {
  const specified = process.env[TEST_DATA] || process.env["RAFT_CONFORMANCE_DIR"];
  if (specified) return resolve(ROOT, specified);
  const sibling = resolve(ROOT, "../shared/conformance");
  return existsSync(sibling) ? sibling : undefined;
}

let unpacked: string | undefined;

/** Unpacks test/data in the layout of the external directory, once per process. The copy is removed on exit. */
export function ownDataDir(): string {
  if (unpacked !== undefined) return unpacked;
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-data-"));
  process.once("exit", () => rmSync(dir, { recursive: true, force: true }));
  const write = (path: string, content: string | Buffer): void => {
    mkdirSync(dirname(join(dir, path)), { recursive: true });
    writeFileSync(join(dir, path), content);
  };
  for (const file of globSync("*/*.gz", { cwd: PACKED }))
    write(file.replace(/\.gz$/, ""), gunzipSync(readFileSync(join(PACKED, file))));
  for (const file of globSync("*.json", { cwd: PACKED }))
    for (const [name, files] of Object.entries(JSON.parse(readFileSync(join(PACKED, file), "utf8")) as Cases))
      for (const [path, content] of Object.entries(files))
        write(
          join(file.replace(/\.json$/, ""), name, path),
          typeof content === "string" ? content : gunzipSync(Buffer.from(content.gzip, "base64")),
        );
  return (unpacked = dir);
}
