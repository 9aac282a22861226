// Writes backup files. A backup is written under a temporary name and renamed, so the final name never holds
// a partial file.

import { rm, stat } from "node:fs/promises";
import { existsSync } from "node:fs";
import { writeAtomic } from "../../../proto/base/durable.ts";
import { SwarmError, causedBy, invalid } from "../../../proto/base/errors.ts";
import type { Context } from "../context.ts";
import type { BackupChunk } from "../../../proto/gen/local.ts";

/** Streams the backup to stdout. */
export async function pipeBackup(stdout: Context["stdout"], pieces: AsyncIterable<BackupChunk>): Promise<void> {
  if (stdout.isTTY === true)
    throw invalid("refusing to write a backup to a terminal: specify a file or redirect the output");
  for await (const { chunk } of pieces)
    if (!stdout.write(chunk)) await new Promise((resolve) => stdout.once("drain", resolve));
}

/** Durably writes a new file with mode 0600 and returns its size. Throws AlreadyExists if the path exists. */
export async function writeBackup(path: string, pieces: () => AsyncIterable<BackupChunk>): Promise<number> {
  if (existsSync(path)) throw new SwarmError("AlreadyExists", `${path} exists; choose another name or remove it first`);
  const draft = `${path}.part`;
  try {
    await writeAtomic(path, chunksOf(pieces()), { sync: true, temporary: draft, exclusive: true });
    return (await stat(path)).size;
  } catch (error) {
    await rm(draft, { force: true });
    if (error instanceof SwarmError) throw error;
    throw causedBy(error, "InvalidArgument", `cannot write the backup to ${path}`);
  }
}

async function* chunksOf(pieces: AsyncIterable<BackupChunk>): AsyncGenerator<Uint8Array> {
  for await (const { chunk } of pieces) yield chunk;
}
