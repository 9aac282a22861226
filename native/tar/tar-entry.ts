// The types and limits of the tar reader. Names are byte strings, which are JavaScript strings with one character per
// byte (latin1), because Linux file names need not be UTF-8.

import { type SwarmError, exhausted, invalid } from "../../proto/base/errors.ts";

export type TarKind = "file" | "directory" | "symlink" | "hardlink" | "character" | "block" | "fifo";

export interface TarEntry {
  readonly kind: TarKind;
  /** A byte string, as stored. It may be absolute or contain "..", but is never empty and has no NUL. */
  readonly path: string;
  /** The target of a symlink or hardlink as a byte string, otherwise "". */
  readonly linkPath: string;
  /** The expanded size of a file, or 0 for other types. */
  readonly sizeBytes: number;
  /** If true, the data() calls leave holes, possibly at the end of the file. */
  readonly sparse: boolean;
  /** Permission bits with setuid, setgid and sticky. */
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  /** Nanoseconds since the Unix epoch. */
  readonly mtimeNs: bigint;
  readonly deviceMajor: number;
  readonly deviceMinor: number;
  /** The SCHILY.xattr.* records, keyed by attribute name (a byte string). */
  readonly xattrs: ReadonlyMap<string, Uint8Array>;
  /** The byte offset of the header in the archive. */
  readonly offset: number;
  /** The byte offset of the content in the archive. For a sparse file, this is its first data region. */
  readonly dataOffset: number;
}

/** Receives each entry in archive order: entry(), then data() for files, then end(). */
export interface TarSink {
  entry(entry: TarEntry): void;
  /** Receives a chunk of the current file at byte offset `position`. `bytes` is valid only during the call. */
  data(bytes: Uint8Array, position: number): void;
  end(): void;
}

export interface TarLimits {
  /** Applies to each extended header, long name or sparse map. */
  readonly headerBytesMax: number;
  readonly entriesMax: number;
  /** Applies to the whole uncompressed archive. */
  readonly archiveBytesMax: number;
  /** The limit on data regions per sparse file. */
  readonly sparsePiecesMax: number;
}

export const TAR_LIMITS: TarLimits = {
  headerBytesMax: 1024 * 1024,
  entriesMax: 2_000_000,
  archiveBytesMax: 256 * 1024 ** 3,
  sparsePiecesMax: 100_000,
};

export const TAR_BLOCK = 512;

/** Rounds a length up to whole blocks. */
export function padded(bytes: number): number {
  return Math.ceil(bytes / TAR_BLOCK) * TAR_BLOCK;
}

export function tarError(offset: number, what: string): SwarmError {
  return invalid(`invalid tar archive at byte ${offset}: ${what}`);
}

export function tarTooLarge(offset: number, what: string): SwarmError {
  return exhausted(`tar archive exceeds a limit at byte ${offset}: ${what}`);
}

/** Quotes a byte string for an error message, truncating it if it is long. */
export function quoteName(name: string): string {
  const text = JSON.stringify(Buffer.from(name, "latin1").toString("utf8"));
  return text.length > 200 ? `${text.slice(0, 200)}..."` : text;
}
