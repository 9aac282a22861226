// Keeps some space in a repository's directory, because restic must write a lock and an index before it can free any.

import { lstat, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { abortable, withDeadline } from "../../../proto/base/abort.ts";
import type { Random } from "../../../proto/base/random.ts";
import { directoryBytes } from "../size.ts";
import { isDirectory } from "./program.ts";
import type { Remote } from "./restic.ts";

const FILE = "tsswarm-reserve";
const BLOCK_BYTES = 2 ** 17;
const BLOCKS_MAX = 2_048;
const TIMEOUT_MS = 30_000;

export function keepReserve(remote: Remote, signal: AbortSignal): Promise<void> {
  return withReserve(remote, signal, async (path, until) => {
    const indexBytes = await directoryBytes(join(remote.repository.url, "index"), until);
    const blocks = Math.min(BLOCKS_MAX, 1 + Math.ceil((2 * indexBytes) / BLOCK_BYTES));
    const existing = await lstat(path).catch(() => undefined);
    if ((existing?.size ?? 0) >= blocks * BLOCK_BYTES) return;
    await rm(path, { force: true });
    // "wx" follows no symbolic link that another node put there.
    await writeFile(path, incompressible(remote.restic.options.random, blocks), {
      flag: "wx",
      mode: 0o600,
      signal: until,
    });
  });
}

export function releaseReserve(remote: Remote, signal: AbortSignal): Promise<void> {
  return withReserve(remote, signal, (path) => rm(path, { force: true }));
}

function* incompressible(random: Random, blocks: number): Generator<Uint8Array> {
  for (let block = 0; block < blocks; block += 1) yield random.bytes(BLOCK_BYTES);
}

async function withReserve(
  { repository, restic }: Remote,
  parent: AbortSignal,
  change: (path: string, signal: AbortSignal) => Promise<void>,
): Promise<void> {
  if (!isDirectory(repository)) return;
  const deadline = { clock: restic.options.clock, ms: TIMEOUT_MS, what: "changing the reserve", parent };
  const changed = withDeadline(deadline, (until) => abortable(change(join(repository.url, FILE), until), until));
  // No backup depends on the reserve, and the next one tries again.
  await changed.catch(() => undefined);
}
