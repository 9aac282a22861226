// Tracks the owner and mode that new files get by default, so that chown and chmod can be skipped for most of a layer's
// files. Blocks, so use it only in a Worker.

import { lstatSync, readFileSync } from "node:fs";
import { type DirFd, xattrsOf } from "./layer-syscalls.ts";

const SETGID = 0o2000;
const DEFAULT_ACL = "system.posix_acl_default";

export class CreationDefaults {
  /** Invariant: false once any directory may give new files a different group or different permissions. */
  #isPlain: boolean;
  readonly #umask: number;

  constructor(root: DirFd) {
    const { gid, mode } = lstatSync(`/proc/self/fd/${root}/.`);
    this.#umask = Number.parseInt(
      /^Umask:\s*([0-7]+)$/m.exec(readFileSync("/proc/self/status", "utf8"))?.[1] ?? "777",
      8,
    );
    const isRoot = process.getuid?.() === 0 && process.getgid?.() === 0;
    this.#isPlain = isRoot && gid === 0 && (mode & SETGID) === 0 && !xattrsOf(root, ".").has(DEFAULT_ACL);
  }

  /** Call this for every directory whose mode or xattrs are set. */
  directory(metadata: { readonly mode: number; readonly xattrs?: ReadonlyMap<string, unknown> }): void {
    if ((metadata.mode & SETGID) !== 0 || metadata.xattrs?.has(DEFAULT_ACL) === true) this.#isPlain = false;
  }

  /** Whether a file that was created with its mode already has the right mode and owner. */
  hasAll(file: { readonly uid: number; readonly gid: number; readonly mode: number }): boolean {
    return this.#isPlain && file.uid === 0 && file.gid === 0 && (file.mode & (this.#umask | 0o7000)) === 0;
  }
}
