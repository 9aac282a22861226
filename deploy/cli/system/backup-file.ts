// A backup as a file: written beside its place and renamed when it is whole, so that a file by that name is always a whole one.

import { rm, stat } from "node:fs/promises";
import { createReadStream, existsSync } from "node:fs";
import { writeAtomic } from "../../../proto/base/durable.ts";
import { SwarmError, errorText } from "../../../proto/base/errors.ts";
import type { Context } from "../context.ts";
import type { BackupChunk, RestoreHeader, RestoreUpload } from "../../../proto/gen/local.ts";

const CHUNK_BYTES = 262_144;

/** Hands the pieces to a program that reads them. */
export async function pipeBackup(stdout: Context["stdout"], pieces: AsyncIterable<BackupChunk>): Promise<void> {
  if (stdout.isTTY === true)
    throw new SwarmError("InvalidArgument", "a backup is no text for a terminal: name a file, or redirect the output");
  for await (const { chunk } of pieces)
    if (!stdout.write(chunk)) await new Promise((resolve) => stdout.once("drain", resolve));
}

/** Writes the pieces to a new file of mode 0600, durably; answers its size. Throws AlreadyExists for a path that is taken. */
export async function writeBackup(path: string, pieces: () => AsyncIterable<BackupChunk>): Promise<number> {
  if (existsSync(path))
    throw new SwarmError("AlreadyExists", `${path} exists; choose another name, or take it away first`);
  const draft = `${path}.part`;
  try {
    await writeAtomic(path, chunksOf(pieces()), { sync: true, temporary: draft, exclusive: true });
    return (await stat(path)).size;
  } catch (error) {
    await rm(draft, { force: true });
    if (error instanceof SwarmError) throw error;
    throw new SwarmError("InvalidArgument", `cannot write the backup to ${path}: ${errorText(error)}`, {
      cause: error,
    });
  }
}

async function* chunksOf(pieces: AsyncIterable<BackupChunk>): AsyncGenerator<Uint8Array> {
  for await (const { chunk } of pieces) yield chunk;
}

/** The messages of a restore from a file, or from `stdin` where it is called "-". Throws NotFound or InvalidArgument for a file that cannot be read, before anything is sent. */
export async function readBackup(
  path: string,
  header: RestoreHeader,
  stdin: Context["stdin"],
): Promise<AsyncIterable<RestoreUpload>> {
  if (path !== "-") {
    await mustBeFile(path);
    return uploads(createReadStream(path, { highWaterMark: CHUNK_BYTES }), header);
  }
  if (stdin.isTTY === true)
    throw new SwarmError("InvalidArgument", "a backup cannot be typed: name a file, or redirect the input");
  return uploads(stdin, header);
}

async function* uploads(source: AsyncIterable<Buffer>, header: RestoreHeader): AsyncGenerator<RestoreUpload> {
  yield { part: { $case: "header", value: header } };
  for await (const chunk of source)
    for (let at = 0; at < chunk.length; at += CHUNK_BYTES)
      yield { part: { $case: "chunk", value: chunk.subarray(at, at + CHUNK_BYTES) } };
}

async function mustBeFile(path: string): Promise<void> {
  let isFile: boolean;
  try {
    isFile = (await stat(path)).isFile();
  } catch (error) {
    throw new SwarmError("NotFound", `cannot read the backup ${path}: ${errorText(error)}`, { cause: error });
  }
  if (!isFile) throw new SwarmError("InvalidArgument", `${path} is no file; name what 'tsswarm system backup' wrote`);
}
