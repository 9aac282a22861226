// A backup as a file: written beside its place and renamed when it is whole, so that a file by that name is always a whole one.

import { open, rename, rm, stat } from "node:fs/promises";
import { createReadStream, existsSync } from "node:fs";
import { dirname } from "node:path";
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
    await rm(draft, { force: true });
    const bytes = await writePieces(draft, pieces());
    await rename(draft, path);
    await syncFolder(dirname(path));
    return bytes;
  } catch (error) {
    await rm(draft, { force: true });
    if (error instanceof SwarmError) throw error;
    throw new SwarmError("InvalidArgument", `cannot write the backup to ${path}: ${errorText(error)}`, {
      cause: error,
    });
  }
}

async function writePieces(path: string, pieces: AsyncIterable<BackupChunk>): Promise<number> {
  const file = await open(path, "wx", 0o600);
  try {
    let bytes = 0;
    for await (const { chunk } of pieces) {
      await file.writeFile(chunk);
      bytes += chunk.byteLength;
    }
    await file.sync();
    return bytes;
  } finally {
    await file.close();
  }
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

async function syncFolder(path: string): Promise<void> {
  const folder = await open(path, "r");
  try {
    await folder.sync();
  } finally {
    await folder.close();
  }
}
