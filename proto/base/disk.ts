// The file system interface for code that must survive crashes. Any call can fail or be the last before a power
// failure. The simulator's implementation loses unsynced data. Production uses manager/persistence/replication/storage/node-disk.ts.

export interface DiskFile {
  /** In bytes. */
  size(): Promise<number>;
  /** Returns fewer than `length` bytes only at the end of the file. */
  read(range: { readonly offset: number; readonly length: number }): Promise<Uint8Array>;
  /** Writes all of `bytes`, extending the file if needed. Durable only after sync(). */
  write(bytes: Uint8Array, offset: number): Promise<void>;
  /** Writes and syncs these bytes in one call. Earlier writes may or may not become durable too. */
  writeDurably(bytes: Uint8Array, offset: number): Promise<void>;
  /** Makes all writes durable (fdatasync). After a failure, the state of earlier writes is unknown. */
  sync(): Promise<void>;
  close(): Promise<void>;
}

/** "read" and "write" (read-write) need an existing file. "create" (read-write, mode 0600) needs a new one. */
export type OpenMode = "read" | "write" | "create";

/** Paths are absolute. Errors are thrown unwrapped, with the system's `code` (EIO, ENOSPC, ENOENT, ...). */
export interface Disk {
  /** Durably creates the directory and its parents with mode 0700, unless it exists. */
  makeDir(path: string): Promise<void>;
  /** Lists a directory, in no particular order. */
  list(path: string): Promise<readonly string[]>;
  open(path: string, mode: OpenMode): Promise<DiskFile>;
  /** Replaces `to`. Durable only after syncDir(). */
  rename(move: { readonly from: string; readonly to: string }): Promise<void>;
  /** Removes a file if it exists. Durable only after syncDir(). */
  remove(path: string): Promise<void>;
  syncDir(path: string): Promise<void>;
  /** Free space on the directory's file system. */
  freeBytes(path: string): Promise<number>;
}

/** The system error code ("ENOSPC"), or "" if there is none. */
export function diskErrorCode(error: unknown): string {
  const code: unknown = error instanceof Error && "code" in error ? error.code : undefined;
  return typeof code === "string" ? code : "";
}

/** For `catch`: rethrows every error except that of a missing file. */
export function unlessMissing(error: unknown): undefined {
  if (diskErrorCode(error) !== "ENOENT") throw error;
}
