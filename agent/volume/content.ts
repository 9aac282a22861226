// A volume's contents: mounts the file system in its options, and populates an empty volume from the image.

import { lstat, opendir } from "node:fs/promises";
import { join } from "node:path";
import type { ImageDirectory, VolumeTool } from "../../native/index.ts";
import { withDeadline } from "../../proto/base/abort.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { unlessMissing } from "../../proto/base/disk.ts";
import { SwarmError, errorText } from "../../proto/base/errors.ts";
import { MS_RDONLY, isBlockDevice, volumeMount } from "../../proto/model/volume/volume.ts";
import { withServerAddress } from "./file-server.ts";
import { DATA, type VolumeRecord } from "./record.ts";

/** How long a file server may take to respond. */
const MOUNT_MS_MAX = 60_000;
/** Marks a copy that is complete but not yet moved into place (native/volume/staging.c). */
const FILLED = ".tsswarm-filled";

type Tool = Pick<VolumeTool, "fill" | "mount" | "unmount" | "unmountEverywhere">;

interface FillRequest {
  /** The volume's directory. */
  readonly path: string;
  /** The directory in the volume to populate. Empty means its root. */
  readonly subpath: string;
  readonly scratch: string;
  /** The directory that containers mount. */
  readonly data: string;
  /** Whether `data` is on another file system. */
  readonly isMounted: boolean;
  readonly image: ImageDirectory | undefined;
}

export class VolumeContent {
  readonly #tool: Tool;
  readonly #clock: Clock;

  constructor(options: { readonly tool: Tool; readonly clock: Clock }) {
    this.#tool = options.tool;
    this.#clock = options.clock;
  }

  /** Mounts the file system in the volume's options, unless it is already mounted. `path` is the volume's directory. */
  async mount(record: VolumeRecord, path: string, signal: AbortSignal): Promise<void> {
    const mount = volumeMount(record.options);
    if (mount === undefined) return;
    const what = `mounting ${mount.device}`;
    try {
      await withDeadline({ clock: this.#clock, ms: MOUNT_MS_MAX, what, parent: signal }, async (soon) =>
        this.#tool.mount(await withServerAddress(mount), join(path, DATA), soon),
      );
    } catch (error) {
      signal.throwIfAborted();
      const message = `failed to mount local volume ${record.name}: ${errorText(error)}`;
      throw new SwarmError("FailedPrecondition", message, { cause: error });
    }
  }

  /** After this, operations on the volume's directory cannot affect another file system. */
  async unmount(record: VolumeRecord, path: string, signal: AbortSignal): Promise<void> {
    if (volumeMount(record.options) === undefined) return;
    if (isBlockDevice(record.options)) await this.#tool.unmountEverywhere(join(path, DATA), signal);
    else await this.#tool.unmount(join(path, DATA), signal);
  }

  /**
   * Populates an empty, writable volume, or an empty directory in it, from the image. Without an image, it only finishes
   * a copy that a crash interrupted.
   */
  async fill(record: VolumeRecord, request: FillRequest, signal: AbortSignal): Promise<void> {
    const { data, image, scratch, subpath } = request;
    if (subpath === "") return this.#fillRoot(record, request, signal);
    await this.#fillRoot(record, { ...request, image: undefined }, signal);
    if (image === undefined || isReadOnly(record)) return;
    await this.#tool.fill({ data, beside: data, subpath, scratch, lasting: record.containerId === "" }, image, signal);
  }

  async #fillRoot(
    record: VolumeRecord,
    { data, image, isMounted, path, scratch }: FillRequest,
    signal: AbortSignal,
  ): Promise<void> {
    if (isReadOnly(record)) return;
    // Skip these checks for a mounted volume, because an unresponsive file server would block one of the daemon's
    // threads.
    if (!isMounted && !(await exists(join(path, FILLED))) && (image === undefined || !(await isEmpty(data)))) return;
    const beside = isMounted ? data : path;
    await this.#tool.fill({ data, beside, scratch, lasting: record.containerId === "" }, image, signal);
  }
}

function isReadOnly({ driver, options }: VolumeRecord): boolean {
  if (driver !== undefined || options["device"] === undefined) return false;
  return ((volumeMount(options)?.flags ?? 0) & MS_RDONLY) !== 0;
}

export async function isEmpty(dir: string): Promise<boolean> {
  const entries = await opendir(dir);
  try {
    return (await entries.read()) === null;
  } finally {
    await entries.close();
  }
}

export async function exists(path: string): Promise<boolean> {
  return (await lstat(path).catch(unlessMissing)) !== undefined;
}
