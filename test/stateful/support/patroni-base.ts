// A stand-in for the Debian image that docs/examples/patroni builds on. A lab reaches no mirror, so the image has the
// Dockerfile's packages already and no package sources, with which its apt-get commands succeed.

import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { existsSync, readFileSync, renameSync } from "node:fs";
import { runProgram } from "../../cluster/support/program.ts";
import { cachePath } from "../../support/setup-cache.ts";
import { ROOT } from "../../support/source-tree.ts";
import { succeeded } from "./machines.ts";

export const EXAMPLE_DIR: string = `${ROOT}/docs/examples/patroni`;

/** Every node unpacks the image, so it omits large files: the optional JIT compiler, and texts. */
const UNUSED = "usr/lib/*/libLLVM* usr/lib/*/libz3* usr/lib/postgresql/*/lib/llvmjit* usr/share/doc usr/share/locale";

/** Returns the path of the cached archive. Call this before opening a lab, which blocks downloads. */
export async function debianArchive(): Promise<string> {
  const dockerfile = readFileSync(`${EXAMPLE_DIR}/Dockerfile`, "utf8");
  const packages = /--no-install-recommends \\\n +(.+) \\/.exec(dockerfile)?.[1] ?? assert.fail("no package list");
  const options = [
    "--variant=minbase",
    `--include=${packages}`,
    `--customize-hook=cd "$1" && rm -r etc/apt/sources.list ${UNUSED}`,
    "bookworm",
  ];
  const path = cachePath(`patroni-${hash("sha256", options.join()).slice(0, 12)}.tar`);
  if (existsSync(path)) return path;
  const command = ["unshare", "--mount", "mmdebstrap", "--format=tar", ...options, `${path}.draft`];
  succeeded(command, await runProgram(command, { timeoutMs: 900_000 }));
  renameSync(`${path}.draft`, path);
  return path;
}
