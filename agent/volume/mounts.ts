// Prepares and mounts the volumes of a container, and unmounts those that no container needs.

import { join } from "node:path";
import type { VolumeTool } from "../../native/index.ts";
import { hasReason, preconditionError } from "../../proto/base/errors.ts";
import { STACK_LABEL } from "../../proto/model/service/stack.ts";
import { hasGrowthOption } from "../../proto/model/volume/sized.ts";
import { checkVolumeName } from "../../proto/model/volume/volume.ts";
import { kindOf } from "./backends.ts";
import type { SizedVolumes } from "./btrfs/sized-volumes.ts";
import { VolumeCatalog } from "./catalog.ts";
import { VolumeContent } from "./content.ts";
import type { LocalCopies } from "./copies.ts";
import { checkMountable } from "./copy-rules.ts";
import { checkOwnDisk } from "./own-disk.ts";
import { DATA, RECORD_FILE, copyOf, hasDataDir, isAnonymous } from "./record.ts";
import type { Refills } from "./refill.ts";
import type { VolumeReplicaGate } from "./replica-gate.ts";
import {
  type HoldRequest,
  type VolumeRequest,
  type VolumeUse,
  anonymous,
  anonymousVolumeName,
  checkStack,
} from "./request.ts";
import type { StoredVolume } from "./types.ts";
import { fileSystemNow } from "./untouched.ts";
import { VolumeUsers } from "./users.ts";
import { FILE_LABEL } from "../../proto/model/volume/bound-file.ts";
import { DIRECTORY_LABEL, changedAtOf } from "../../proto/model/volume/directory.ts";

interface MountDeps {
  readonly catalog: VolumeCatalog;
  readonly content: VolumeContent;
  readonly refills: () => Promise<Refills>;
  readonly users: VolumeUsers;
  readonly volumes: {
    readonly copies: LocalCopies;
    readonly gate: VolumeReplicaGate;
    readonly sized: () => Promise<SizedVolumes>;
    readonly tool: VolumeTool;
  };
  readonly ensure: (request: VolumeRequest, containerId: string, signal: AbortSignal) => Promise<StoredVolume>;
}

export class VolumeMounts {
  readonly #deps: MountDeps;
  readonly #catalog: VolumeCatalog;
  readonly #users: VolumeUsers;

  constructor(deps: MountDeps) {
    this.#deps = deps;
    this.#catalog = deps.catalog;
    this.#users = deps.users;
  }

  /**
   * Prepares a container's volumes and holds them until `forget`. Returns the directories to mount, in the order of
   * `uses`. After a failure, `release` and `forget` still clean up.
   */
  async hold(
    { containerId, isOneOff, required = [], task, uses }: HoldRequest,
    signal: AbortSignal,
  ): Promise<readonly string[]> {
    if (uses.length === 0) return [];
    const [slot] = task.split(" ");
    const named = uses.map((use) =>
      use.name === ""
        ? anonymous({ ...use, slotMount: `${slot} ${use.target}` }, anonymousVolumeName(containerId, use.target))
        : use,
    );
    const volumes = named.map(({ name }) => name);
    if (this.#users.isStandalone(containerId)) this.#deps.volumes.copies.checkUnreserved(volumes);
    // A user interrupts backups and blocks removal, so a denied task must not become one. #prepare checks again.
    for (const { name, stack } of named) {
      const record = this.#catalog.get(name)?.record;
      if (record !== undefined && stack !== undefined) checkStack(record, stack);
    }
    const written = named.flatMap(({ name, readOnly }) => (readOnly === true ? [] : name));
    const changes = named.flatMap(({ change }) => change?.atMs ?? []);
    await this.#users.put({
      containerId,
      task,
      volumes,
      written,
      ...(changes.length > 0 && { changes }),
      isOneOff,
      hasEnded: false,
    });
    for (const name of required) await this.#catalog.withLock(name, () => this.#require(name), signal);
    for (const name of volumes) await this.#passGate(name, signal);
    const dirs = [];
    for (const [index, use] of named.entries()) {
      const owner = uses[index]?.name === "" ? containerId : "";
      const prepare = (): Promise<string> =>
        this.#catalog.withLock(use.name, () => this.#prepare(use, { containerId, owner }, signal), signal);
      if (use.stack === undefined || !hasGrowthOption(use.options)) dirs.push(await prepare());
      else {
        const { onceLimitAllows } = await import("./btrfs/auto/grow.ts");
        dirs.push(await onceLimitAllows(await this.#deps.volumes.sized(), prepare, signal));
      }
    }
    return dirs;
  }

  /** Unmounts the volumes that only this exited container was using. Idempotent. */
  async release(containerId: string, signal: AbortSignal): Promise<void> {
    const user = this.#users.get(containerId);
    if (user === undefined || user.hasEnded) return;
    this.#users.leave(containerId);
    await Promise.all([...new Set(user.volumes)].map((name) => this.#unmountIfUnused({ name, containerId }, signal)));
    await this.#users.put({ ...user, hasEnded: true });
    // The leader must learn of the files before it places a task that needs them.
    if (user.volumes.length > 0) this.#catalog.changed.raise();
  }

  /**
   * Unmounts volumes that the previous daemon had mounted for a copy or an export, and mounts those that have a size.
   * Call it once all users are known.
   */
  async unmountUnused(signal: AbortSignal): Promise<void> {
    const mounted = this.#catalog.all().filter((record) => kindOf(record) !== "directory");
    // Concurrently, because one unresponsive server or plugin must not delay the others.
    const results = await Promise.allSettled(
      mounted.map(({ name }) => this.#open(name, signal).then(() => this.#unmountIfUnused({ name }, signal))),
    );
    for (const result of results) if (result.status === "rejected") throw result.reason;
  }

  /** Throws FailedPrecondition if the volume is missing and was not removed on request. */
  async #require(name: string): Promise<void> {
    checkVolumeName(name);
    await this.#catalog.reread(name);
    const volume = this.#catalog.get(name);
    if (volume === undefined ? this.#catalog.removals.wasRequested(name) : await hasDataDir(volume.path)) return;
    this.#catalog.changed.raise();
    throw preconditionError(
      `volume ${name} holds the data of this task but is missing from this node: restore ${this.#catalog.path(name)}, or run "tsswarm volume ls --cluster" on a manager for the other remedies`,
    );
  }

  /** It waits without the volume's lock, which retiring the copy needs. */
  async #passGate(name: string, signal: AbortSignal): Promise<void> {
    const volume = this.#catalog.get(name);
    if (volume === undefined || kindOf(volume.record) !== "sized") return;
    checkMountable(volume.record);
    if (await (await this.#deps.volumes.sized()).isReplicated(volume))
      await this.#deps.volumes.gate.pass(volume.record, signal);
  }

  #open(name: string, signal: AbortSignal): Promise<void> {
    const open = async (): Promise<void> => {
      const volume = this.#catalog.get(name);
      if (volume !== undefined) await (await this.#catalog.backends.of(volume.record)).open?.(volume, signal);
      if (volume?.record.growth === undefined) return;
      const { settleGrowth } = await import("./btrfs/growth.ts");
      await this.#catalog.save(
        await settleGrowth(await (await this.#deps.volumes.sized()).pool(volume, signal), volume.record),
      );
    };
    return this.#catalog.withLock(name, open, signal);
  }

  #unmountIfUnused(
    { containerId, name }: { readonly name: string; readonly containerId?: string },
    signal: AbortSignal,
  ): Promise<void> {
    const unmount = async (): Promise<void> => {
      const volume = this.#catalog.get(name);
      if (volume !== undefined && !isAnonymous(volume.record)) this.#catalog.changed.raise();
      if (volume === undefined) return;
      const backend = await this.#catalog.backends.of(volume.record);
      if (containerId !== undefined) await backend.unmountFor?.(volume, containerId, signal);
      if (this.#users.needsMounted(name)) return;
      await backend.unmount(volume, signal);
      if (copyOf(volume.record).state === "retired") await backend.retire?.(volume, signal);
    };
    return this.#catalog.withLock(name, unmount, signal);
  }

  /** Returns the directory to mount. */
  async #prepare(
    use: VolumeUse,
    { containerId, owner }: { readonly containerId: string; readonly owner: string },
    signal: AbortSignal,
  ): Promise<string> {
    const { image, name, origin, stack, subpath = "" } = use;
    const labels = stack === undefined ? use.labels : { ...use.labels, [STACK_LABEL]: stack };
    const fileSeed = FILE_LABEL in labels ? use.seed : undefined;
    const isNew = this.#catalog.get(name) === undefined;
    const usedBy = this.#users.isStandalone(containerId) ? "standalone" : undefined;
    const found = await this.#deps.ensure(
      { ...use, labels, usedBy, ...(fileSeed && { seed: undefined }) },
      owner,
      signal,
    );
    if (stack !== undefined) checkStack(found.record, stack);
    checkMountable(found.record);
    const volume = await this.#noteUser(found, usedBy);
    const { path, record } = volume;
    await checkOwnDisk(volume, use.options);
    if (record.copy?.unusedSinceMs !== undefined)
      await this.#catalog.save({ ...record, copy: { ...record.copy, unusedSinceMs: undefined } });
    const backend = await this.#catalog.backends.of(record);
    await backend.mount(volume, signal);
    const grow = async (): Promise<void> => {
      if (kindOf(record) !== "sized" || !hasGrowthOption(record.options)) return;
      const growth = { use, volume: this.#catalog.find(name), save: this.#catalog.save.bind(this.#catalog) };
      await (await import("./btrfs/auto/for-files.ts")).growForFiles(await this.#deps.volumes.sized(), growth, signal);
    };
    await grow();
    const mountpoint = await backend.mountFor?.(volume, containerId, signal);
    if (mountpoint !== undefined && mountpoint !== record.mountpoint)
      await this.#catalog.save({ ...record, mountpoint });
    const data = mountpoint ?? join(path, DATA);
    const { isMounted } = backend;
    const trash = async (file: string): Promise<void> =>
      (await import("./trash/files.ts")).trashBoundFile({ catalog: this.#catalog, name }, file);
    if (fileSeed !== undefined)
      await (
        await import("./bound-file.ts")
      ).updateBoundFile(data, { ...fileSeed, restoredAtMs: changedAtOf(record), trash }, signal);
    const isShared = this.#users.of(name).some((user) => !user.hasEnded && user.containerId !== containerId);
    const blocker = this.#users.unmanaged(name)?.task;
    if (DIRECTORY_LABEL in record.labels) await this.#updateDirectory(use, { containerId, data }, signal);
    if (origin !== undefined) await (await this.#deps.refills()).follow({ name, origin, isShared, blocker }, signal);
    // A renewal empties the volume, which then gets all of the image's files.
    if (origin?.renewal?.isDue === true) await grow();
    if (use.createsSubpath === true && subpath !== "")
      await this.#deps.volumes.tool.createSubpath({ data, subpath }, signal);
    await this.#deps.content.fill(
      record,
      { path, data, scratch: this.#catalog.temporary(), image, subpath, isMounted },
      signal,
    );
    // Whatever changes later was written by the task (trash/worth.ts).
    if (isNew && owner !== "") await fileSystemNow(join(path, RECORD_FILE));
    return data;
  }

  /** Only a volume that standalone containers alone have used is removed without the trash. */
  async #noteUser(volume: StoredVolume, usedBy: "standalone" | undefined): Promise<StoredVolume> {
    const { record } = volume;
    if (record.usedBy === undefined || record.usedBy === usedBy) return volume;
    return this.#catalog.save({ ...record, usedBy }).catch((error: unknown) => {
      // A full disk need not stop the container, because an unused volume goes to the trash too.
      if (usedBy === undefined || !hasReason(error, "no-space")) throw error;
      return volume;
    });
  }

  async #updateDirectory(
    { change, name, seed }: VolumeUse,
    { containerId, data }: Readonly<Record<"containerId" | "data", string>>,
    signal: AbortSignal,
  ): Promise<void> {
    const directory = { catalog: this.#catalog, name, data };
    await (await import("./sent/journal.ts")).recover(directory);
    if (change === undefined || seed === undefined || change.atMs <= changedAtOf(this.#catalog.find(name).record))
      return;
    const blocker = this.#users.unmanaged(name, containerId)?.task;
    await (await import("./sent/change.ts")).applyChange(directory, { blocker, change, seed }, signal);
  }
}
