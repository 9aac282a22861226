// Reads and writes backup files. A backup is written under a temporary name and renamed, so the final name never holds
// a partial file.

import { rm, stat } from "node:fs/promises";
import { createReadStream, existsSync } from "node:fs";
import { inChunks } from "../../../proto/base/bytes.ts";
import { writeAtomic } from "../../../proto/base/durable.ts";
import { SwarmError, causedBy, invalid } from "../../../proto/base/errors.ts";
import type { Context } from "../context.ts";
import type { BackupChunk, RestoreHeader, RestoreUpload } from "../../../proto/gen/local.ts";

const CHUNK_BYTES = 262_144;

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

/**
 * Returns the upload messages for a backup file, or for `stdin` if the path is "-". Throws NotFound or InvalidArgument
 * for an unreadable file before anything is sent.
 */
export async function readBackup(
  path: string,
  header: RestoreHeader,
  stdin: Context["stdin"],
): Promise<AsyncIterable<RestoreUpload>> {
  if (path !== "-") {
    await mustBeFile(path);
    return uploads(createReadStream(path, { highWaterMark: CHUNK_BYTES }), header);
  }
  if (stdin.isTTY === true) throw invalid("cannot read a backup from a terminal: specify a file or redirect the input");
  return uploads(stdin, header);
}

export async function* uploads(
  source: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  header: RestoreHeader,
): AsyncGenerator<RestoreUpload> {
  yield { part: { $case: "header", value: header } };
  for await (const chunk of source)
    for (const value of inChunks(chunk, CHUNK_BYTES)) yield { part: { $case: "chunk", value } };
}

async function mustBeFile(path: string): Promise<void> {
  let isFile: boolean;
  try {
    isFile = (await stat(path)).isFile();
  } catch (error) {
    throw causedBy(error, "NotFound", `cannot read the backup ${path}`);
  }
  if (!isFile) throw invalid(`${path} is not a regular file; specify a file written by 'tsswarm system backup'`);
}
