// Writes an archive to stdout, or to a file that appears only once it is complete.

import { randomBytes } from "node:crypto";
import { open, rename, rm, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { SwarmError, causedBy, invalid } from "../../proto/base/errors.ts";
import { type Context, writeAll } from "./context.ts";

interface Output {
  /** Empty for stdout. */
  readonly path: string;
  /** The action to name in errors, such as "save image". */
  readonly doing: string;
}

export async function saveArchive(
  { stdout }: Context,
  output: Output,
  pieces: AsyncIterable<Uint8Array>,
): Promise<void> {
  if (output.path !== "") return writeArchive(output, pieces);
  if (stdout.isTTY === true) throw invalid("cowardly refusing to save to a terminal. Use the -o flag or redirect");
  for await (const chunk of pieces) await writeAll(stdout, chunk);
}

async function writeArchive(output: Output, pieces: AsyncIterable<Uint8Array>): Promise<void> {
  const { path } = output;
  const isInPlace = await checkOutputPath(output);
  const draft = isInPlace ? path : join(dirname(path), `.${basename(path)}.${randomBytes(6).toString("hex")}`);
  try {
    const file = await open(draft, "w", 0o600).catch((error: unknown) => {
      throw notWritable(output, error);
    });
    try {
      for await (const chunk of pieces)
        await file.writeFile(chunk).catch((error: unknown) => {
          throw notWritable(output, error);
        });
    } finally {
      await file.close();
    }
    if (!isInPlace) await rename(draft, path);
  } finally {
    if (!isInPlace) await rm(draft, { force: true });
  }
}

/**
 * Returns true for a device or pipe, which is written in place. Throws InvalidArgument if the path cannot hold a file.
 */
async function checkOutputPath({ doing, path }: Output): Promise<boolean> {
  const directory = dirname(path);
  const isDirectory = await stat(directory).then(
    (found) => found.isDirectory(),
    () => false,
  );
  if (!isDirectory) throw invalid(`failed to ${doing}: invalid output path: directory "${directory}" does not exist`);
  const found = await stat(path).catch(() => undefined);
  if (found?.isDirectory() === true) throw invalid(`failed to ${doing}: invalid output path: "${path}" is a directory`);
  return found !== undefined && !found.isFile();
}

function notWritable({ doing, path }: Output, error: unknown): SwarmError {
  return causedBy(error, "InvalidArgument", `failed to ${doing}: cannot write ${path}`);
}
