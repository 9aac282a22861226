// Opens a container's log files, even while the shim rotates them, and reads their records forward or backward.

import { type FileHandle, open, stat } from "node:fs/promises";
import { unlessMissing } from "../../proto/base/disk.ts";

import { HEAD_BYTES, LOG_ATTRS_BYTES_MAX, firstNumber } from "./log-line.ts";

const CHUNK_BYTES = 64 * 1024;
/** Longer than any line the shim writes: 16 KiB of output with every byte escaped, and the attributes. */
const LINE_BYTES_MAX = 100 * 1024 + LOG_ATTRS_BYTES_MAX;
const ROTATED_MAX = 1000;
const NEWLINE = 0x0a;

/** A line of a file, without its newline. */
export interface StoredLine {
  readonly bytes: Buffer;
  readonly offset: number;
}

/** An open log file. */
export class LogFile {
  /** The number of its first line. */
  readonly first: number;
  /** The size when the file was opened. */
  readonly sizeBytes: number;
  readonly #handle: FileHandle;
  readonly #inode: number;
  /** The first bytes, as last seen. They change only if the file is truncated. */
  #head: Buffer;
  #wasTruncated = false;
  #position = 0;
  #rest: Buffer = Buffer.alloc(0);

  constructor(
    options: { readonly handle: FileHandle; readonly head: Buffer } & Readonly<
      Record<"inode" | "first" | "sizeBytes", number>
    >,
  ) {
    this.#handle = options.handle;
    this.#head = options.head;
    this.#inode = options.inode;
    this.first = options.first;
    this.sizeBytes = options.sizeBytes;
  }

  /** Whether `read` has started over. `first` and earlier offsets then no longer describe the file. */
  get wasTruncated(): boolean {
    return this.#wasTruncated;
  }

  /** Whether `path` now refers to a different file. */
  async replaced(path: string): Promise<boolean> {
    return (await inodeOf(path)) !== this.#inode;
  }

  /** Reads the next complete lines before offset `end`. Returns undefined at `end` or at the end of the file. */
  async read(end: number): Promise<StoredLine[] | undefined> {
    const chunk = await this.#chunk({ from: this.#position, to: Math.min(end, this.#position + CHUNK_BYTES) });
    // The size would not tell, because the file may have grown back.
    const [before, head] = [this.#head, await this.#chunk({ from: 0, to: HEAD_BYTES })];
    this.#head = head;
    if (!head.subarray(0, before.length).equals(before)) {
      [this.#wasTruncated, this.#position, this.#rest] = [true, 0, Buffer.alloc(0)];
      return [];
    }
    if (chunk.length === 0) return undefined;
    const { lines, rest } = split(Buffer.concat([this.#rest, chunk]), this.#position - this.#rest.length);
    this.#position += chunk.length;
    this.#rest = rest.length > LINE_BYTES_MAX ? Buffer.alloc(0) : rest;
    return lines;
  }

  /** Yields the complete lines that the file had when it was opened, last first. */
  async *readBackward(): AsyncGenerator<StoredLine[], void, undefined> {
    for (let to = this.sizeBytes, size = CHUNK_BYTES; to > 0;) {
      const from = Math.max(0, to - size);
      const { lines } = split(await this.#chunk({ from, to }), from);
      // The first line may start before this chunk, so the next chunk includes it.
      if (from > 0) lines.shift();
      if (from > 0 && lines.length === 0 && size === CHUNK_BYTES) {
        // The chunk is within one line, which may be followed by an incomplete one.
        size = 2 * LINE_BYTES_MAX;
        continue;
      }
      to = lines[0]?.offset ?? from;
      yield lines.reverse();
    }
  }

  close(): Promise<void> {
    return this.#handle.close();
  }

  async #chunk({ from, to }: { readonly from: number; readonly to: number }): Promise<Buffer> {
    const chunk = Buffer.allocUnsafe(to - from);
    return chunk.subarray(0, (await this.#handle.read(chunk, 0, chunk.length, from)).bytesRead);
  }
}

/** `offset` is the position of `bytes` in the file. */
function split(bytes: Buffer, offset: number): { readonly lines: StoredLine[]; readonly rest: Buffer } {
  const lines: StoredLine[] = [];
  let from = 0;
  for (let end = bytes.indexOf(NEWLINE); end >= 0; end = bytes.indexOf(NEWLINE, from)) {
    lines.push({ bytes: bytes.subarray(from, end), offset: offset + from });
    from = end + 1;
  }
  return { lines, rest: bytes.subarray(from) };
}

async function inodeOf(path: string): Promise<number | undefined> {
  return (await stat(path).catch(unlessMissing))?.ino;
}

/** A file counts as "empty" until its first line, which gives the line number, is written. */
async function openOne(path: string): Promise<LogFile | "missing" | "empty"> {
  const handle = await open(path, "r").catch(unlessMissing);
  if (handle === undefined) return "missing";
  const head = Buffer.alloc(HEAD_BYTES);
  const { bytesRead } = await handle.read(head, 0, head.length, 0);
  const { ino, size } = await handle.stat();
  const first = firstNumber(head.subarray(0, bytesRead));
  if (first !== undefined)
    return new LogFile({ handle, head: head.subarray(0, bytesRead), inode: ino, first, sizeBytes: size });
  await handle.close();
  return "empty";
}

/** Opens all log files, oldest first. The caller must close them. */
export async function openAll(path: string): Promise<LogFile[]> {
  const files = new Map<number, LogFile>();
  // Go from newest to oldest, so that a file that is rotated concurrently is seen twice and not missed.
  for (let index = 0, missing = 0; index < ROTATED_MAX && missing < 2; index++) {
    const file = await openOne(index === 0 ? path : `${path}.${index}`);
    // One name is missing in the middle of a rotation.
    missing = file === "missing" ? missing + 1 : 0;
    if (file === "missing" || file === "empty") continue;
    // After two rotations, a later name can hold a file that is newer than the first one opened.
    const [newest = Infinity] = files.keys();
    if (files.has(file.first) || file.first > newest) await file.close();
    else files.set(file.first, file);
  }
  return [...files.values()].sort((left, right) => left.first - right.first);
}

/** Opens the oldest file that starts at or after line `expected`, if there is one. */
export async function openFrom(path: string, expected: number): Promise<LogFile | undefined> {
  const files = await openAll(path);
  const wanted = files.find((file) => file.first >= expected);
  await closeAll(files.filter((file) => file !== wanted));
  return wanted;
}

export async function closeAll(files: readonly LogFile[]): Promise<void> {
  await Promise.all(files.map((file) => file.close()));
}
