// Sends a build's output files to the client, as an archive or into a directory.

import { type FileHandle, constants, open } from "node:fs/promises";
import { type TarEntry, TarReader } from "../../../../../native/index.ts";
import { inChunks } from "../../../../../proto/base/bytes.ts";
import { goMode } from "../../../../../proto/buildkit/file-mode.ts";
import { SESSION } from "../../../../../proto/buildkit/methods.ts";
import { type OfferedEntry, sendDirectory } from "../../../../../proto/buildkit/send-directory.ts";
import { Stat } from "../../../../../proto/gen/buildkit.ts";
import type { Session } from "./sessions.ts";

const CHUNK_BYTES = 256 * 1024;
/** Creates an unnamed file, so a killed daemon leaves nothing behind. */
const O_TMPFILE = 0o20_000_000 | constants.O_DIRECTORY;
const metadata = { "buildkit-attachable-exporter-id": ["0"] };

/** Devices are omitted because only root could create them. */
const TYPES: Partial<Record<TarEntry["kind"], number>> = {
  file: constants.S_IFREG,
  directory: constants.S_IFDIR,
  symlink: constants.S_IFLNK,
  fifo: constants.S_IFIFO,
};

export interface Destination {
  readonly session: Session;
  /** Must be on a disk with room for the files. */
  readonly spoolDir: string;
  readonly signal: AbortSignal;
}

export async function writeArchive(tar: AsyncIterable<Uint8Array>, { session, signal }: Destination): Promise<void> {
  using call = session.client.open(SESSION.writeArchive, { signal, metadata });
  for await (const piece of tar) {
    signal.throwIfAborted();
    for (const chunk of inChunks(piece, CHUNK_BYTES)) await call.send({ data: chunk });
  }
  await call.finish();
}

/** The client requests files in any order, so they are spooled to disk first. */
export async function writeDirectory(tar: AsyncIterable<Uint8Array>, to: Destination): Promise<void> {
  await using file = await open(to.spoolDir, O_TMPFILE | constants.O_RDWR, 0o600);
  const spooled = await spool(tar, file);
  const sorted = [...spooled].sort(([a], [b]) => (a < b ? -1 : 1));
  using call = to.session.client.open(SESSION.writeFolder, { signal: to.signal, metadata });
  await sendDirectory(
    call,
    sorted.values().map(([key, one]) => offer(key, one, file)),
  );
  await call.finish();
}

interface Spooled {
  readonly entry: TarEntry;
  readonly start: number;
}

/** Replacing slashes with NUL sorts a directory right before its contents. */
function keyOf(path: string): string {
  return path
    .split("/")
    .filter((name) => name !== "" && name !== ".")
    .join("\0");
}

/** A hard link becomes a file with the same content. */
async function spool(tar: AsyncIterable<Uint8Array>, file: FileHandle): Promise<Map<string, Spooled>> {
  const spooled = new Map<string, Spooled>();
  const writes: { readonly bytes: Buffer; readonly at: number }[] = [];
  let start = 0;
  let end = 0;
  const reader = new TarReader({
    entry(entry) {
      end += entry.sizeBytes;
      const one = entry.kind === "hardlink" ? spooled.get(keyOf(entry.linkPath)) : { entry, start };
      if (one !== undefined && one.entry.kind in TYPES) spooled.set(keyOf(entry.path), one);
    },
    data: (bytes, position) => writes.push({ bytes: Buffer.from(bytes), at: start + position }),
    end: () => (start = end),
  });
  for await (const piece of tar) {
    reader.push(piece);
    for (const { bytes, at } of writes.splice(0))
      for (let done = 0; done < bytes.length;) done += (await file.write(bytes, done, null, at + done)).bytesWritten;
  }
  spooled.delete("");
  return spooled;
}

function offer(key: string, { entry, start }: Spooled, file: FileHandle): OfferedEntry {
  const { sizeBytes } = entry;
  const stat = Stat.create({
    path: Buffer.from(key.replaceAll("\0", "/"), "latin1").toString(),
    linkPath: Buffer.from(entry.linkPath, "latin1").toString(),
    mode: goMode((TYPES[entry.kind] ?? 0) | entry.mode),
    mtimeNs: String(entry.mtimeNs),
    sizeBytes,
  });
  async function* read(): AsyncGenerator<Uint8Array> {
    for (let at = 0; at < sizeBytes; at += CHUNK_BYTES) {
      // Ranges that were never written are holes and read as zeros.
      const piece = Buffer.alloc(Math.min(CHUNK_BYTES, sizeBytes - at));
      yield (await file.read(piece, { position: start + at })).buffer;
    }
  }
  return { stat, read };
}
