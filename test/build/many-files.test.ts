// Builds a context of 200,000 files with the tsswarm CLI and with buildx. Every file must arrive, and memory must stay
// within a limit. Prints the timings.

import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { test } from "node:test";
import { BIN_DIR, daemonPid } from "../../deploy/lab/process.ts";
import { dockerHost } from "../cluster/support/python-sdk.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { cachePath } from "../support/setup-cache.ts";

const lab = await openTestLab({ name: "files", workers: 0 });
const DAEMON_BYTES_MAX = 1024 * 1024 * 1024;
const FOLDER_FILES = 100;

/** Setup downloads buildx here if micromamba is installed. */
const FETCHED = cachePath("buildx/bin");
const BUILDX = [FETCHED, ...(process.env["PATH"] ?? "").split(delimiter), "/usr/libexec/docker/cli-plugins"]
  .map((folder) => join(folder, "docker-buildx"))
  .find((path) => existsSync(path));

/** Each file holds its number, so that their sum shows whether all arrived. */
function contextOf(files: number): string {
  const dir = `${lab.scratch}/${files}`;
  if (existsSync(dir)) return dir;
  for (let index = 0; index < files; index++) {
    const folder = `${dir}/modules/${Math.floor(index / FOLDER_FILES)}`;
    if (index % FOLDER_FILES === 0) mkdirSync(folder, { recursive: true });
    writeFileSync(`${folder}/${index}.js`, `${index} ${"x".repeat(500)}\n`);
  }
  const sum = `find /modules -type f | xargs cat | awk '{ sum += $1 } END { printf "%d %.0f", NR, sum }'`;
  const check = `test "$(${sum})" = "${files} ${(files * (files - 1)) / 2}"`;
  writeFileSync(`${dir}/Dockerfile`, `FROM tsswarm/demo:1\nCOPY modules /modules\nRUN ${check}\n`);
  return dir;
}

function peakBytes(): number {
  const status = readFileSync(`/proc/${daemonPid(lab.lab, "m1")}/status`, "utf8");
  return Number(/^VmHWM:\s*(\d+)/m.exec(status)?.[1]) * 1024;
}

for (const [client, program] of [
  ["tsswarm", `${BIN_DIR}/tsswarm`],
  ["buildx", BUILDX],
] as const)
  for (const files of [20_000, 200_000]) {
    const skip = program === undefined && "no docker-buildx: put it on the PATH, or install micromamba for set-up";
    test(`${client} builds a context of ${files} files`, { skip }, async (t) => {
      const words = [program ?? "", "build", "--no-cache", "--progress=plain", contextOf(files)];
      const built = await lab.on("m1", words, { env: { DOCKER_HOST: dockerHost(lab, "m1") }, timeoutMs: 500_000 });
      assert.equal(built.code, 0, built.stderr);
      const times = built.stderr.match(/(?<=DONE )\S+/g)?.join(" ");
      t.diagnostic(`steps: ${times}; the daemon's peak: ${Math.round(peakBytes() / 2 ** 20)} MiB`);
      assert.ok(peakBytes() < DAEMON_BYTES_MAX);
    });
  }
