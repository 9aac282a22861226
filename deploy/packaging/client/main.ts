// `npm run package:client`: builds tsswarm-client, the npm package with only the CLI and the API for scripts.

import { execFileSync } from "node:child_process";
import { chmodSync, copyFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { isSwarmError } from "../../../proto/base/errors.ts";
import { VERSION } from "../../version.ts";
import { DASHBOARD_DIR, bundleDashboard } from "../dashboard.ts";
import { licensesOfSources, writeNotices } from "../package/licenses.ts";
import { ROOT } from "../target.ts";
import { bundleClient } from "./bundle.ts";
import { API, writeDeclarations } from "./declarations.ts";

const MANIFEST = {
  name: "tsswarm-client",
  version: VERSION,
  description: "The CLI and a typed client for tsswarm clusters",
  license: "Apache-2.0",
  type: "module",
  engines: { node: ">=26" },
  bin: { tsswarm: "tsswarm.cjs" },
  types: "./types/index.d.ts",
  exports: { ".": { types: "./types/index.d.ts", default: "./lib/index.js" }, "./package.json": "./package.json" },
};

async function writePackage(dir: string, work: string): Promise<void> {
  const messages = writeDeclarations({ root: ROOT, work, out: join(dir, "types") });
  const index = join(work, "index.js");
  const sources = [API, ...messages].map((module) => JSON.stringify(join(ROOT, `${module}.ts`)));
  writeFileSync(index, sources.map((path) => `export * from ${path};\n`).join(""));
  const inputs = await bundleClient({ root: ROOT, index, out: join(dir, "lib") });
  const pageInputs = await bundleDashboard(join(dir, "lib", DASHBOARD_DIR));
  writeNotices(dir, licensesOfSources([...inputs, ...pageInputs]), MANIFEST.name);
  writeFileSync(join(dir, "package.json"), `${JSON.stringify(MANIFEST, undefined, 2)}\n`);
  copyFileSync(join(ROOT, "LICENSE"), join(dir, "LICENSE"));
  copyFileSync(join(import.meta.dirname, "package-readme.md"), join(dir, "README.md"));
  copyFileSync(join(import.meta.dirname, "launcher.cjs"), join(dir, MANIFEST.bin.tsswarm));
  chmodSync(join(dir, MANIFEST.bin.tsswarm), 0o755);
}

const out = resolve(parseArgs({ options: { out: { type: "string", default: ROOT } } }).values.out);
// File modes must not depend on the caller's umask.
process.umask(0o022);
const temporary = mkdtempSync(join(tmpdir(), "tsswarm-client-"));
try {
  const dir = join(temporary, "package");
  await writePackage(dir, join(temporary, "work"));
  mkdirSync(out, { recursive: true });
  execFileSync("npm", ["pack", "--loglevel=error", "--pack-destination", out], { cwd: dir });
  console.log(join(out, `${MANIFEST.name}-${VERSION}.tgz`));
} catch (error) {
  if (!isSwarmError(error)) throw error;
  console.error(error.message);
  process.exitCode = 1;
} finally {
  rmSync(temporary, { recursive: true, force: true });
}
