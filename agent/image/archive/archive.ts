// Receives an image archive: writes it to a file next to the store and indexes its members for random access.
// Compressed archives are stored uncompressed.

import { open, type FileHandle } from "node:fs/promises";
import { decompress, CHUNK_BYTES, TAR_LIMITS, TarReader, type TarEntry } from "../../../native/index.ts";
import { abortable } from "../../../proto/base/abort.ts";
import { SwarmError, invalid } from "../../../proto/base/errors.ts";
import { cleanPath } from "../../../proto/base/path.ts";
import { invalidImage, DOCUMENT_BYTES_MAX } from "../image-config.ts";

/** Limit on an archive's members. An image has a few per layer. */
const MEMBERS_MAX = 50_000;
/** Limit on the links followed from one member to another. */
const LINKS_MAX = 10;

/** The byte range of a member's content in the archive file. */
export interface ArchivePart {
  readonly offset: number;
  readonly length: number;
}

/** Writes a stream to a new file and returns its length in bytes. */
export async function spool(
  stream: AsyncIterable<Uint8Array>,
  target: { readonly path: string; readonly onBytes?: (bytes: Uint8Array) => void },
  signal: AbortSignal,
): Promise<number> {
  await using file = await open(target.path, "wx", 0o600);
  const iterator = stream[Symbol.asyncIterator]();
  let length = 0;
  let ended = false;
  try {
    for (;;) {
      const next = await abortable(iterator.next(), signal);
      ended = next.done === true;
      if (next.done === true) return length;
      target.onBytes?.(next.value);
      await writeAll(file, next.value);
      length += next.value.length;
    }
  } finally {
    // Not awaited: return() never settles while the source is waiting for its next byte.
    if (!ended) void Promise.resolve(iterator.return?.()).catch(() => undefined);
  }
}

async function writeAll(file: FileHandle, bytes: Uint8Array): Promise<void> {
  for (let done = 0; done < bytes.length;) done += (await file.write(bytes, done)).bytesWritten;
}

export class Archive {
  readonly path: string;
  readonly #members: ReadonlyMap<string, ArchivePart | { readonly link: string }>;

  private constructor(path: string, members: ReadonlyMap<string, ArchivePart | { readonly link: string }>) {
    this.path = path;
    this.#members = members;
  }

  /** Stores `stream` at `path`, which must not exist. Rejects with InvalidArgument if it is not a complete tar. */
  static async receive(stream: AsyncIterable<Uint8Array>, path: string, signal: AbortSignal): Promise<Archive> {
    const members = new Map<string, ArchivePart | { readonly link: string }>();
    const note = (entry: TarEntry): void => {
      const name = memberName(entry.path);
      if (entry.kind === "file") {
        if (entry.sparse) throw invalidImage("the archive contains a sparse file");
        members.set(name, { offset: entry.dataOffset, length: entry.sizeBytes });
      } else if (entry.kind === "hardlink") {
        members.set(name, { link: memberName(entry.linkPath) });
      } else if (entry.kind === "symlink") {
        members.set(name, { link: memberName(`${name}/../${entry.linkPath}`) });
      }
    };
    const sink = { entry: note, data: () => undefined, end: () => undefined };
    const reader = new TarReader(sink, { ...TAR_LIMITS, entriesMax: MEMBERS_MAX });
    const length = await spool(decompress(stream), { path, onBytes: (bytes) => reader.push(bytes) }, signal);
    reader.finish();
    if (length === 0) throw invalid("the image archive is empty");
    return new Archive(path, members);
  }

  has(name: string): boolean {
    return this.#members.has(memberName(name));
  }

  /** Locates a member. Throws InvalidArgument if it does not exist. */
  find(name: string): ArchivePart {
    let at = memberName(name);
    for (let links = 0; links <= LINKS_MAX; links++) {
      const member = this.#members.get(at);
      if (member === undefined) break;
      if (!("link" in member)) return member;
      at = member.link;
    }
    throw invalidImage(`the archive has no member ${JSON.stringify(name.slice(0, 200))}`);
  }

  /** Reads a small member into memory. */
  read(name: string): Promise<Uint8Array> {
    return this.readPart(this.find(name), JSON.stringify(name.slice(0, 200)));
  }

  /** Like read(), for a byte range. `name` is used in errors. */
  async readPart(part: ArchivePart, name: string): Promise<Uint8Array> {
    if (part.length > DOCUMENT_BYTES_MAX) {
      throw invalidImage(`${name} in the archive is larger than ${DOCUMENT_BYTES_MAX} bytes`);
    }
    return Buffer.concat(await Array.fromAsync(this.stream(part)));
  }

  async *stream(part: ArchivePart): AsyncGenerator<Uint8Array> {
    await using file = await open(this.path, "r");
    for (let done = 0; done < part.length;) {
      const buffer = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, part.length - done));
      const { bytesRead } = await file.read(buffer, 0, buffer.length, part.offset + done);
      if (bytesRead === 0) throw new SwarmError("Internal", `${this.path} was truncated while being read`);
      done += bytesRead;
      yield buffer.subarray(0, bytesRead);
    }
  }
}

/** Normalizes "./a//b/../c" to "a/c", because archives spell member names in several ways. */
function memberName(path: string): string {
  return cleanPath(path).slice(1);
}
