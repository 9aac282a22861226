// Limits the size of containers' writable layers: with quota groups on btrfs, and with project quotas for overlay2 on XFS.

import { existsSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import type { Clock } from "../../proto/base/clock.ts";
import { errorText, invalid, isSwarmError, rewrap } from "../../proto/base/errors.ts";
import type { Logger } from "../../proto/base/log.ts";
import { overlayDirs } from "../container/overlay-dirs.ts";
import { VolumeTool } from "../volume.ts";
import { type StorageDriverName, writableTree } from "./driver.ts";
import { fileSystemOf } from "./probe.ts";

const SWEEP_MS = 600_000;
const RESTORE_MS = 30_000;

interface SizeLimitOptions {
  readonly driver: StorageDriverName;
  readonly stateDir: string;
  readonly clock: Clock;
}

export class SizeLimits {
  readonly #options: SizeLimitOptions;
  readonly #tool: VolumeTool;

  constructor(options: SizeLimitOptions) {
    // The trailing slash allows the directory to be a symlink.
    this.#options = { ...options, stateDir: `${options.stateDir}/` };
    this.#tool = new VolumeTool(options);
  }

  /** Turns on quotas on btrfs. Throws InvalidArgument if this node cannot enforce limits. */
  async require(signal: AbortSignal): Promise<void> {
    const { driver, stateDir } = this.#options;
    const fileSystem = await fileSystemOf(stateDir);
    const unsupported = `--storage-opt size needs the btrfs storage driver, or overlay2 on XFS that is mounted with prjquota; this node has ${driver} on ${fileSystem}`;
    if (driver === "vfs" || (driver === "overlay2" && fileSystem !== "xfs")) throw invalid(unsupported);
    const command = driver === "btrfs" ? "qgroup-enable" : "project-check";
    await this.#tool.run([command, stateDir], signal).catch((error: unknown) => {
      signal.throwIfAborted();
      throw invalid(`${unsupported} (${errorText(error)})`);
    });
  }

  /**
   * Sets the limit of the container in `dir`, or lifts it with 0. Call it before anything is written, because XFS counts
   * only later files, and again once the root is prepared, because a subvolume exists only then.
   */
  async set(dir: string, sizeBytes: number, signal: AbortSignal): Promise<void> {
    await this.require(signal);
    const [{ upperDir, workDir }, tree] = [overlayDirs(dir), writableTree(dir)];
    try {
      if (this.#options.driver === "overlay2") {
        await mkdir(upperDir, { recursive: true, mode: 0o755 });
        await mkdir(workDir, { recursive: true, mode: 0o700 });
        await this.#tool.run(["project-limit", workDir, upperDir, `${sizeBytes}`], signal);
      } else if (existsSync(tree)) await this.#tool.run(["qgroup-limit", tree, `${sizeBytes}`], signal);
    } catch (error) {
      throw isSwarmError(error) ? rewrap(error, `cannot limit the container's size: ${error.message}`) : error;
    }
  }

  /** Runs `mount` without the limit, because overlayfs mounts a full layer read-only, and nothing could be deleted. */
  async whileLifted<T>(
    { dir, sizeBytes }: { readonly dir: string; readonly sizeBytes: number },
    mount: () => Promise<T>,
    signal: AbortSignal,
  ): Promise<T> {
    if (sizeBytes === 0) return mount();
    try {
      await this.set(dir, 0, signal);
      const mounted = await mount();
      await this.set(dir, sizeBytes, signal);
      return mounted;
    } catch (error) {
      // The signal may be what failed the start. Only the first error is reported.
      await this.set(dir, sizeBytes, AbortSignal.timeout(RESTORE_MS)).catch(() => undefined);
      throw error;
    }
  }

  /** Keeps removing the quota groups of deleted subvolumes. Resolves when the signal aborts. */
  async sweep(logger: Logger, signal: AbortSignal): Promise<void> {
    const { clock, driver, stateDir } = this.#options;
    const warn = (error: unknown): void => {
      if (!signal.aborted) logger.warn("failed to remove unused quota groups", { error: errorText(error) });
    };
    if (driver !== "btrfs") return;
    while (!signal.aborted) {
      await this.#tool.run(["qgroup-sweep", stateDir], signal).catch(warn);
      await clock.sleep(SWEEP_MS, signal).catch(warn);
    }
  }
}
