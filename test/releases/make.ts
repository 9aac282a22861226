// Records the fixture of a release: the manager's state directory from a small temporary cluster, and a backup.
//
//     node test/releases/make.ts COMMIT

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { cp, mkdir, mkdtemp, readFile, readdir, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { eventually } from "../cluster/support/timeouts.ts";
import { ROOT } from "../support/source-tree.ts";
import { buildRelease } from "./build.ts";
import { LAB, fixtureLab } from "./fixture-lab.ts";
import { PASSPHRASE } from "./fixture.ts";
import { useLevel1 } from "./level-1.ts";
import { useLevel2 } from "./level-2.ts";
import { useLevel3 } from "./level-3.ts";
import { useLevel4 } from "./level-4.ts";
import { RELEASES } from "./releases.ts";

const STATE = `/var/lib/tsswarm-lab/${LAB}/m1`;
/** Files that are specific to the host, caches, in the kernel's format, or too large (the stats are a sparse 64 MiB file). */
const LEFT_OUT = /\/(tsswarmd\.lock|spare-\d+\.tmp|\.?tmp|figures-1|restic|tsswarm-reserve|rootfs|upper|work)$/;

const [commit = ""] = process.argv.slice(2);
const release = RELEASES.find((each) => each.commit === commit);
assert.ok(release !== undefined, "name the commit of a release that test/releases/releases.ts lists");
const target = join(ROOT, "test/releases", commit);
assert.ok(!existsSync(target), `${target} exists: a fixture is recorded only once`);
const { binDir } = await buildRelease(commit);

/** Stops the daemon gracefully: it flushes its state and leaves containers running. */
async function stopManager(): Promise<void> {
  const pid = Number(await readFile(`${STATE}/tsswarmd.pid`, "utf8"));
  process.kill(pid, "SIGTERM");
  await eventually(() => (existsSync(`/proc/${pid}`) ? undefined : true));
}

function record(dir: string, name: "repository" | "state"): Promise<void> {
  return cp(dir, join(target, name), { recursive: true, filter: (path) => !LEFT_OUT.test(path) });
}

/** Log files are preallocated as 16 MiB of zeros. Drops the zeros after the last record. */
async function trimLog(folder: string): Promise<void> {
  for (const name of await readdir(folder)) {
    const bytes = await readFile(join(folder, name));
    await writeFile(join(folder, name), bytes.subarray(0, bytes.findLastIndex((byte) => byte !== 0) + 1));
  }
}

const scratch = await mkdtemp(join(tmpdir(), "tsswarm-fixture-"));
const lab = fixtureLab({ binDir, scratch });
try {
  await lab.tsswarm("lab", "up", "--name", LAB, "--managers", "1", "--workers", "1");
  await mkdir(target);
  await useLevel1(lab);
  const passphrase = join(scratch, "passphrase");
  await writeFile(passphrase, PASSPHRASE);
  if (release.level >= 2) await useLevel2(lab);
  if (release.level >= 3) await useLevel3(lab);
  if (release.level >= 4) await useLevel4(lab);
  if (release.level >= 3) await record(join(scratch, "repository"), "repository");
  if (release.level >= 2)
    await lab.onM1("system", "backup", "--output", join(target, "sealed.backup"), "--passphrase-file", passphrase);
  if (release.level < 5) await lab.onM1("system", "backup", "--output", join(target, "cluster.backup"));
  await stopManager();
  await record(`${STATE}/state`, "state");
  await trimLog(join(target, "state/manager/wal"));
} catch (error) {
  await rm(target, { recursive: true, force: true });
  throw error;
} finally {
  await lab.tsswarm("lab", "down", "--name", LAB);
  await rm(scratch, { recursive: true, force: true });
}
console.log(`The state and a backup of ${commit} are in ${target}.`);
