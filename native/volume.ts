// Populates volumes from images and mounts file systems for them. Each job runs in its own process, so that a slow disk
// or an unresponsive file server blocks nothing else and the job can be cancelled.

import { mkdir } from "node:fs/promises";
import { join } from "node:path";

import type { Clock } from "../proto/base/clock.ts";
import { SwarmError } from "../proto/base/errors.ts";
import { errnoName } from "./ffi.ts";
import { readAll, reapIfExited, startProgram } from "./launch.ts";
import { defaultVolumePath } from "./binaries.ts";
import type { StorageDriver } from "./storage/driver.ts";
import { removeTree } from "./tar/remove-tree.ts";

export interface ImageDirectory {
  /** The read-only layer directories, topmost first. */
  readonly layers: readonly string[];
  /** An absolute path in the image. */
  readonly path: string;
}

export interface FillTarget {
  readonly data: string;
  /** A staging directory on the same file system. It may be `data` itself. */
  readonly beside: string;
  /** Populate this directory in `data` instead, and stage in it. Nothing happens if there is no such directory. */
  readonly subpath?: string;
  /** Sync the copy, so that it survives a power failure. */
  readonly lasting: boolean;
  /** A temporary path on a file system that supports overlayfs. */
  readonly scratch: string;
}

export interface FileSystemMount {
  /** For example "tmpfs" or "nfs". Empty for a bind mount. */
  readonly type: string;
  readonly device: string;
  /** MS_* flags for mount(2). */
  readonly flags: number;
  /** File system options, such as "size=10m,mode=700". */
  readonly data: string;
}

/** The polling interval for reaping a process that has closed its output. */
const REAP_MS = 2;

export class VolumeTool {
  readonly #clock: Clock;
  readonly #hasTrees: boolean;

  constructor({ clock, storage }: { readonly clock: Clock; readonly storage?: StorageDriver | undefined }) {
    this.#hasTrees = storage?.trees !== undefined;
    this.#clock = clock;
  }

  /**
   * Populates an empty directory with the contents, owner and mode of a directory in the image. The copy is atomic, and
   * the next call restarts an interrupted one. Without an image, it only completes or cleans up an earlier attempt.
   */
  async fill(dir: FillTarget, image: ImageDirectory | undefined, signal: AbortSignal): Promise<void> {
    const { beside, data, lasting, scratch, subpath } = dir;
    const command =
      subpath === undefined ? (["fill", data, beside] as const) : (["fill-subpath", data, subpath] as const);
    const { layers, path } = image ?? { layers: [], path: "" };
    try {
      for (const part of ["root", "upper", "work"]) await mkdir(join(scratch, part), { recursive: true });
      await this.run([...command, lasting ? "1" : "0", this.#hasTrees ? "" : scratch, path, ...layers], signal);
    } finally {
      await removeTree(scratch);
    }
  }

  /** Creates a directory in `data` and its parents, unless the path exists. Symlinks cannot lead out of `data`. */
  async createSubpath(at: { readonly data: string; readonly subpath: string }, signal: AbortSignal): Promise<void> {
    await this.run(["mkdir", at.data, at.subpath], signal);
  }

  /** Mounts a file system on `target`, unless something is already mounted there. */
  async mount({ data, device, flags, type }: FileSystemMount, target: string, signal: AbortSignal): Promise<void> {
    await this.run(["mount", device, target, type, String(flags)], signal, [`MOUNT_DATA=${data}`]);
  }

  /** Removes all mounts from `target`. */
  async unmount(target: string, signal: AbortSignal): Promise<void> {
    await this.run(["unmount", target], signal);
  }

  /** Also removes the copies that containers have, so that the file system's device is free at once. */
  async unmountEverywhere(target: string, signal: AbortSignal): Promise<void> {
    await this.run(["unmount", target, "everywhere"], signal);
  }

  /** Runs a command of native/volume/main.c. Returns the text that it prints before its outcome. */
  async run(
    args: readonly [command: string, ...string[]],
    signal: AbortSignal,
    env: readonly string[] = [],
    onOutput?: () => void,
  ): Promise<string> {
    signal.throwIfAborted();
    const { output, pid } = startProgram({ path: defaultVolumePath(), args: ["tsswarm-volume", ...args], env });
    const stop = (): void => void process.kill(pid, "SIGKILL");
    signal.addEventListener("abort", stop, { once: true });
    let all: string;
    try {
      // Wait for the process to exit even after an abort, so that it cannot write anything afterwards.
      all = await readAll(output, new AbortController().signal, onOutput);
    } finally {
      signal.removeEventListener("abort", stop);
      while (!reapIfExited(pid)) await this.#clock.sleep(REAP_MS, new AbortController().signal);
    }
    signal.throwIfAborted();
    const [, text = "", reply = ""] = /^(?:> ([^\n]*)\n)?(.*)$/s.exec(all) ?? [];
    if (reply.trim() === "ok") return text;
    const [, errno = "0", why = reply.trim()] = /^(\d+) (.*)\n/s.exec(reply) ?? [];
    const details = errno === "0" ? {} : { errno: errnoName(Number(errno)) };
    throw new SwarmError("FailedPrecondition", why || `tsswarm-volume ${args[0]} exited unexpectedly`, { details });
  }
}
