// Temporary files for copies into a container. They use O_TMPFILE where possible, so they disappear if the process
// dies. Elsewhere (NFS, and overlayfs before Linux 6.10), a note file records the name for the next daemon to remove.
// Blocks, so use it only in a Worker.

import { closeSync, constants, openSync, readFileSync, rmSync, writeSync } from "node:fs";
import { threadId } from "node:worker_threads";
import { isDiskFull } from "../../proto/base/disk-full.ts";
import { diskErrorCode } from "../../proto/base/disk.ts";
import { pathIn } from "../tar/entry-handle.ts";
import type { DirFd } from "../tar/layer-syscalls.ts";
import { check, libc } from "../ffi.ts";
import { findDirectory } from "./root-paths.ts";

const O_TMPFILE = 0o20000000 | constants.O_DIRECTORY;
const AT_FDCWD = -100;
const AT_SYMLINK_FOLLOW = 0x400;
const TEMP_NAME = /^\.tsswarm-\d+-\d+-\d+$/;

const linkat = libc<(fromDir: number, from: string, toDir: number, to: string, flags: number) => number>(
  "int linkat(int from_dir, const char *from, int to_dir, const char *to, int flags)",
);

let count = 0;

export class TempFiles implements Disposable {
  readonly #notePath: string | undefined;
  #note: number | undefined;

  /** `notePath` is a host path. If it is undefined, no note is written. */
  constructor(notePath: string | undefined) {
    this.#notePath = notePath;
  }

  /** Returns a temporary name in the directory with these path components. The previous file must be gone. */
  name(dir: readonly string[]): string {
    const name = `.tsswarm-${process.pid}-${threadId}-${count++}`;
    if (this.#notePath === undefined) return name;
    try {
      this.#note ??= openSync(this.#notePath, "w", 0o600);
      writeSync(this.#note, `${[...dir, name].join("/")}\0`, 0, "latin1");
    } catch (error) {
      // The copy may be going to another disk that still has space.
      if (!isDiskFull(error)) throw error;
    }
    return name;
  }

  [Symbol.dispose](): void {
    if (this.#note !== undefined) closeSync(this.#note);
    if (this.#notePath !== undefined) rmSync(this.#notePath, { force: true });
  }
}

/** Returns undefined if the file system does not support O_TMPFILE. */
export function openUnnamed(dir: DirFd): number | undefined {
  try {
    return openSync(pathIn(dir, "."), O_TMPFILE | constants.O_WRONLY, 0o600);
  } catch (error) {
    if (diskErrorCode(error) === "ENOTSUP") return undefined;
    throw error;
  }
}

export function linkUnnamed(fd: number, { dir, name }: { readonly dir: DirFd; readonly name: string }): void {
  check(linkat(AT_FDCWD, `/proc/self/fd/${fd}`, dir, name, AT_SYMLINK_FOLLOW), "cannot link a copied file");
}

/** Removes the temporary file recorded in a note, if it still exists. */
export function removeNotedTempFile(root: DirFd, notePath: string): void {
  const parts = readFileSync(notePath, "latin1").split("\0", 1).join("").split("/");
  const name = parts.pop() ?? "";
  using dir = TEMP_NAME.test(name) ? findDirectory(root, parts) : undefined;
  if (dir !== undefined) rmSync(pathIn(dir.fd, name), { force: true });
}
