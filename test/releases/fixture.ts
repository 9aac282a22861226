// Opens the fixtures of earlier releases. Each is a copy of a state directory that the release wrote.

import { readFileSync, readdirSync } from "node:fs";
import { cp, mkdir, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { TestContext } from "node:test";
import { SimDisk } from "../support/sim-disk.ts";

const HERE = import.meta.dirname;
/** The zeros to restore after the last record of a log file. The trimmed zeros may have been part of that record. */
const LOG_END_BYTES = 65_536;

/** The passphrase of the encrypted backups. */
export const PASSPHRASE = "the passphrase of the fixture";

/** The services that level-4.ts creates. Each has a running task on the recorded node. */
export const LEVEL_4_SERVICES: readonly string[] = ["blog_app", "device", "hostpath", "pair", "unnamed"];

/** Returns a temporary copy of the state directory, removed when the test ends. */
export async function stateOf(t: TestContext, release: string): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), "tsswarm-release-"));
  t.after(() => rm(folder, { recursive: true, force: true }));
  await cp(join(HERE, release, "state"), folder, { recursive: true });
  return folder;
}

/** Copies the release's backup repository to `path`. Git does not store its empty directories. */
export async function copyRepository(release: string, path: string): Promise<void> {
  await cp(join(HERE, release, "repository"), path, { recursive: true });
  await mkdir(join(path, "locks"), { recursive: true });
}

export function backupOf(release: string, kind: "cluster" | "sealed" = "cluster"): Buffer {
  return readFileSync(join(HERE, release, `${kind}.backup`));
}

/** A disk with the manager's log, snapshots and keys in /state/manager. */
export async function managerDiskOf(release: string): Promise<SimDisk> {
  const disk = new SimDisk();
  const from = join(HERE, release, "state/manager");
  for (const entry of readdirSync(from, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue;
    const path = join("/state/manager", entry.parentPath.slice(from.length), entry.name);
    const bytes = readFileSync(join(entry.parentPath, entry.name));
    await disk.makeDir(dirname(path));
    const file = await disk.open(path, "create");
    await file.write(entry.name.endsWith(".log") ? Buffer.concat([bytes, Buffer.alloc(LOG_END_BYTES)]) : bytes, 0);
    await file.sync();
    await disk.syncDir(dirname(path));
  }
  return disk;
}
