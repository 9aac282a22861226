// Volumes that a plugin stores. As in Docker, each container has its own mount ID and binds the plugin's directory.
// The ID is stored in <volume>/mounts/ from before Mount until after Unmount, so that a later daemon can still unmount.

import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { abortable } from "../../../proto/base/abort.ts";
import { writeAtomic } from "../../../proto/base/durable.ts";
import { errorText, isSwarmError, preconditionError, rewrap } from "../../../proto/base/errors.ts";
import { KeyedLock } from "../../../proto/base/keyed-lock.ts";
import { namesIn } from "../../../proto/base/optional-files.ts";
import { retry } from "../../../proto/base/retry.ts";
import { PLUGIN_GUIDE } from "../../../proto/model/volume/drivers.ts";
import { exists } from "../content.ts";
import { readHostMounts } from "../host-mounts.ts";
import type { StoredVolume, VolumeBackend } from "../types.ts";
import { type PluginReply, fieldOf } from "./client.ts";
import type { VolumePlugins } from "./plugins.ts";
import { isHiddenFromHost, mountsOfPlugin } from "./propagation.ts";

const MOUNTS = "mounts";
/** How long a container's exit waits for Unmount, which then continues in the background. */
const UNMOUNT_WAIT_MS = 10_000;
const UNMOUNT_RETRY_MS = 10_000;

export class PluginBackend implements VolumeBackend {
  readonly isMounted = true;
  readonly #plugins: VolumePlugins;
  /** The directories of the mounts in use, by the path of their ID's file. */
  readonly #mounted = new Map<string, string>();
  /** The files of the IDs that are being unmounted. */
  readonly #unmounting = new Set<string>();
  /** Orders the calls for one ID, which a restarted container uses again. */
  readonly #lock = new KeyedLock();

  constructor(plugins: VolumePlugins) {
    this.#plugins = plugins;
  }

  /** Another node, or an earlier attempt, may have created it. */
  async create(volume: StoredVolume, signal: AbortSignal): Promise<void> {
    if (!(await this.#exists(volume, signal)))
      await this.#call(volume, { method: "Create", Opts: volume.record.options }, signal);
  }

  mount(): Promise<void> {
    return Promise.resolve();
  }

  mountFor(volume: StoredVolume, id: string, signal: AbortSignal): Promise<string> {
    const file = join(volume.path, MOUNTS, id);
    const mount = async (): Promise<string> => {
      const known = this.#mounted.get(file);
      if (known !== undefined) return known;
      await this.#unmountNow(volume, id, signal);
      this.#unmounting.delete(file);
      await mkdir(join(volume.path, MOUNTS), { recursive: true, mode: 0o700 });
      await writeAtomic(file, "", { sync: true, temporary: join(volume.path, MOUNTS, ".tmp") });
      const reply = await this.#call(volume, { method: "Mount", ID: id }, signal).catch(async (error: unknown) => {
        // A plugin that counts mounts would take an Unmount for a failed one from another container.
        if (isSwarmError(error, "FailedPrecondition")) await rm(file);
        throw error;
      });
      const isGiven = (reply["Mountpoint"] ?? "") !== "";
      const dir = mountpointOf(volume, isGiven ? reply : await this.#call(volume, { method: "Path" }, signal));
      await this.#checkVisible(volume, dir, signal);
      this.#mounted.set(file, dir);
      return dir;
    };
    return this.#lock.run(file, mount);
  }

  /** Never fails for the plugin's sake: a container that has exited must be reported, and its other volumes released. */
  async unmountFor(volume: StoredVolume, id: string, signal: AbortSignal): Promise<void> {
    const file = join(volume.path, MOUNTS, id);
    this.#mounted.delete(file);
    if (this.#unmounting.has(file) || !(await exists(file))) return;
    this.#unmounting.add(file);
    const { promise, resolve } = Promise.withResolvers<undefined>();
    const proceed = (): void => resolve(undefined);
    void this.#unmountEventually(volume, id, proceed);
    if (!this.#plugins.responds(volume.record.driver ?? "")) return;
    await abortable(promise, signal).finally(this.#plugins.options.clock.after(UNMOUNT_WAIT_MS, proceed));
  }

  async unmount(volume: StoredVolume, signal: AbortSignal): Promise<void> {
    await Promise.all((await idsOf(volume)).map((id) => this.unmountFor(volume, id, signal)));
  }

  detach(): Promise<void> {
    return Promise.resolve();
  }

  async remove(volume: StoredVolume, signal: AbortSignal): Promise<void> {
    try {
      for (const id of await idsOf(volume))
        await this.#lock.run(join(volume.path, MOUNTS, id), () => this.#unmountNow(volume, id, signal));
      await this.#call(volume, { method: "Remove" }, signal).catch(async (error: unknown) => {
        // It may have been removed through another node.
        if (!isSwarmError(error, "FailedPrecondition") || (await this.#isListed(volume, signal))) throw error;
      });
      await this.#plugins.forget({ name: volume.record.name, driver: volume.record.driver ?? "" });
    } catch (error) {
      if (signal.aborted || !isSwarmError(error)) throw error;
      const fix = `to make only this node forget the volume, delete ${volume.path}`;
      throw rewrap(error, `remove ${volume.record.name}: ${error.message}; ${fix}`);
    }
  }

  sizeBytes(): Promise<number> {
    return Promise.resolve(0);
  }

  hasData(): Promise<boolean> {
    return Promise.resolve(false);
  }

  async #checkVisible(
    { record: { driver = "", name } }: StoredVolume,
    dir: string,
    signal: AbortSignal,
  ): Promise<void> {
    const socket = this.#plugins.socketOf(driver);
    const plugin = socket === undefined ? [] : await mountsOfPlugin(socket, signal);
    if (!(await isHiddenFromHost(dir, { plugin, host: await readHostMounts() }))) return;
    throw preconditionError(
      `volume plugin ${driver} mounted volume ${name} at ${dir}, but the host has other files there: give the plugin a bind mount of the same path with "propagation: rshared" (${PLUGIN_GUIDE})`,
    );
  }

  /** Calls `onAttempt` after each attempt. Ends early if the ID is mounted again or the daemon stops. */
  async #unmountEventually(volume: StoredVolume, id: string, onAttempt: () => void): Promise<void> {
    const { clock, logger, signal } = this.#plugins.options;
    const file = join(volume.path, MOUNTS, id);
    const attempt = async (): Promise<void> => {
      if (this.#unmounting.has(file)) await this.#unmountNow(volume, id, signal);
      this.#unmounting.delete(file);
    };
    const onRetry = (error: unknown, count: number): void => {
      const fields = { volume: volume.record.name, error: errorText(error) };
      if (count === 1) logger.warn("failed to unmount a plugin's volume; retrying", fields);
    };
    if (signal.aborted) return;
    const locked = (): Promise<void> => this.#lock.run(file, attempt).finally(onAttempt);
    const policy = { clock, signal, delay: UNMOUNT_RETRY_MS, retriesAssertions: true, onRetry };
    // Only an abort ends the retries.
    await retry(policy, locked).catch(() => undefined);
  }

  /** An error response settles it too, because a plugin that has restarted may not know the ID. */
  async #unmountNow(volume: StoredVolume, id: string, signal: AbortSignal): Promise<void> {
    const file = join(volume.path, MOUNTS, id);
    if (!(await exists(file))) return;
    await this.#call(volume, { method: "Unmount", ID: id }, signal).catch((error: unknown) => {
      if (!isSwarmError(error, "FailedPrecondition")) throw error;
      const fields = { volume: volume.record.name, error: errorText(error) };
      this.#plugins.options.logger.warn("a plugin did not unmount its volume", fields);
    });
    await rm(file, { force: true });
  }

  #exists(volume: StoredVolume, signal: AbortSignal): Promise<boolean> {
    return this.#call(volume, { method: "Get" }, signal).then(
      (reply) => fieldOf(reply["Volume"], "Name") === volume.record.name,
      (error: unknown) => {
        if (isSwarmError(error, "FailedPrecondition")) return false;
        throw error;
      },
    );
  }

  /** Unlike an error from Get, a list shows that the volume is gone rather than unreachable. */
  async #isListed({ record: { driver = "", name } }: StoredVolume, signal: AbortSignal): Promise<boolean> {
    const { Volumes: volumes } = await this.#plugins.call({ driver, method: "VolumeDriver.List" }, signal);
    return Array.isArray(volumes) && volumes.some((each) => fieldOf(each, "Name") === name);
  }

  #call(
    { record: { driver = "", name } }: StoredVolume,
    { method, ...fields }: { readonly method: string; readonly ID?: string; readonly Opts?: object },
    signal: AbortSignal,
  ): Promise<PluginReply> {
    return this.#plugins.call({ driver, method: `VolumeDriver.${method}`, body: { Name: name, ...fields } }, signal);
  }
}

async function idsOf({ path }: StoredVolume): Promise<readonly string[]> {
  return (await namesIn(join(path, MOUNTS))).filter((id) => !id.startsWith("."));
}

function mountpointOf({ record: { driver = "", name } }: StoredVolume, { Mountpoint: dir }: PluginReply): string {
  if (typeof dir === "string" && /^\/[^\0]{0,4094}$/.test(dir) && /[^/.]/.test(dir)) return dir;
  throw preconditionError(`volume plugin ${driver} returned no valid mount point for volume ${name}`);
}
