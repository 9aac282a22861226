// This node's volumes. A volume is created on request or on first use, and cannot be removed while a container uses it.
// Anonymous volumes are removed with their container. reporter.ts reports the named ones to the cluster.

import { join } from "node:path";
import { type StorageDriver, VolumeTool } from "../../native/index.ts";
import { type SwarmError, errorText, isSwarmError, preconditionError } from "../../proto/base/errors.ts";
import type { Notifier } from "../../proto/base/notifier.ts";
import type { VolumeDisk } from "../../proto/gen/volumes.ts";
import { STACK_LABEL } from "../../proto/model/service/stack.ts";
import { checkDriverOptions, checkVolumeDriver, isPlugin } from "../../proto/model/volume/drivers.ts";
import { VOLUME_DRIVER, checkVolumeName } from "../../proto/model/volume/volume.ts";
import { because } from "../../proto/base/reason.ts";
import { type BackendLoaders, VolumeBackends, kindOf } from "./backends.ts";
import type { SizedVolumes } from "./btrfs/sized-volumes.ts";
import { type CatalogOptions, REMOVED, TMP, VolumeCatalog } from "./catalog.ts";
import { VolumeContent, exists } from "./content.ts";
import { LocalCopies } from "./copies.ts";
import { checkMountable, diskOf, isPrunable, isSpare } from "./copy-rules.ts";
import type { VolumePlugins } from "./plugins/plugins.ts";
import { checkOwnDisk } from "./own-disk.ts";
import { DATA, type VolumeRecord, copyOf, hasDataDir, isAnonymous } from "./record.ts";
import { Refills } from "./refill.ts";
import type { Removal } from "./removals.ts";
import {
  type HoldRequest,
  type VolumeRequest,
  type VolumeUse,
  anonymous,
  anonymousVolumeName,
  checkNoFailover,
  checkSameDriver,
  checkSameOptions,
  checkStack,
  mayBeOnPlugin,
} from "./request.ts";
import { ReplicaGate } from "./replica-gate.ts";
import { STAGED, StagedCopies } from "./staging.ts";
import type { StoredVolume } from "./types.ts";
import { type VolumeUser, VolumeUsers } from "./users.ts";
import { type KeepRequest, keepAnonymous } from "./keep-anonymous.ts";
import { type KeepCopyRequest, keepCopy } from "./keep-copy.ts";
import { FILE_LABEL } from "../../proto/model/volume/bound-file.ts";
import { updateBoundFile } from "./bound-file.ts";

export interface LocalVolumesOptions extends CatalogOptions {
  readonly backends?: Pick<BackendLoaders, "sized">;
  readonly plugins?: VolumePlugins;
  /** Defaults to overlay2. */
  readonly storage?: StorageDriver | undefined;
  /** Whether the node is in a cluster. */
  readonly isMember?: () => boolean;
}

export interface Volume extends VolumeRecord {
  readonly mountpoint: string;
  /** The number of containers that use it, including exited ones. */
  readonly containers: number;
}

const USERS = ".users";
/** The entries next to the volumes. */
export const BOOKKEEPING_DIRS: readonly string[] = [TMP, USERS, REMOVED, STAGED];

export class LocalVolumes {
  /** Raised when a named volume was created, removed or changed, or may have been written to. */
  readonly changed: Notifier;
  readonly copies: LocalCopies;
  readonly staging: StagedCopies;
  readonly tool: VolumeTool;
  readonly gate: ReplicaGate;
  readonly plugins: VolumePlugins | undefined;
  readonly #options: LocalVolumesOptions;
  readonly #catalog: VolumeCatalog;
  readonly #content: VolumeContent;
  readonly #users: VolumeUsers;
  readonly #refills: Refills;
  #sized: Promise<SizedVolumes> | undefined;

  constructor(options: LocalVolumesOptions) {
    this.#options = options;
    this.tool = new VolumeTool(options);
    this.#content = new VolumeContent({ tool: this.tool, clock: options.clock });
    const { plugins } = options;
    const loaders: BackendLoaders = {
      sized: () => this.sized(),
      ...options.backends,
      ...(plugins && { plugin: async () => new (await import("./plugins/backend.ts")).PluginBackend(plugins) }),
    };
    this.plugins = plugins;
    this.#catalog = new VolumeCatalog(options, new VolumeBackends(this.#content, loaders));
    this.#users = new VolumeUsers(join(options.dir, USERS));
    this.gate = new ReplicaGate(options);
    this.changed = this.#catalog.changed;
    this.staging = new StagedCopies(this.#catalog, options.clock);
    this.#refills = new Refills({ ...options, catalog: this.#catalog, staging: this.staging, tool: this.tool });
    this.copies = new LocalCopies({
      catalog: this.#catalog,
      clock: options.clock,
      staging: this.staging,
      users: this.#users,
    });
  }

  /** Loads the volumes and cleans up after a crash. Call it once, before any other method. */
  async open(): Promise<void> {
    await this.#catalog.open(() => this.staging.open());
    await this.#users.open();
    await this.plugins?.open();
  }

  /** The backend of volumes with a size, which is loaded on first use. */
  sized(): Promise<SizedVolumes> {
    const deps = { ...this.#options, copies: this.copies, staging: this.staging };
    return (this.#sized ??= import("./btrfs/sized-volumes.ts").then((btrfs) => new btrfs.SizedVolumes(deps)));
  }

  rescan(signal: AbortSignal): Promise<void> {
    return this.#catalog.rescan(signal);
  }

  /** A volume's record is the same object until it changes. */
  named(): readonly VolumeRecord[] {
    return this.#catalog.all().filter((record) => !isAnonymous(record));
  }

  /** Requested removals that the leader has not acknowledged. */
  removals(): readonly Removal[] {
    return this.#catalog.removals.pending();
  }

  async acknowledge(removals: readonly Removal[], signal: AbortSignal): Promise<void> {
    for (const removal of removals)
      await this.#withLock(removal.name, () => this.#catalog.removals.drop(removal), signal);
  }

  /** Creates the volume if needed. Throws InvalidArgument, or FailedPrecondition if it exists with other options. */
  async create(request: VolumeRequest, signal: AbortSignal): Promise<Volume> {
    checkNoFailover(request);
    const ownName = Buffer.from(this.#options.random.bytes(32)).toString("hex");
    const named = request.name === "" ? anonymous(request, ownName) : request;
    const create = async (): Promise<void> =>
      checkSameOptions((await this.#ensure(named, "", signal)).record, named.options);
    await this.#withLock(named.name, create, signal);
    return this.get(named.name);
  }

  /** Sorted by name. */
  list(): readonly Volume[] {
    const counts = this.#users.counts();
    return this.#catalog
      .all()
      .toSorted((a, b) => (a.name < b.name ? -1 : 1))
      .map((record) => this.#show(record, isSpare(record) ? this.#usersOf(record).length : counts.get(record.name)));
  }

  /** Throws NotFound. */
  get(name: string): Volume {
    const { record } = this.#catalog.find(name);
    return this.#show(record, this.#usersOf(record).length);
  }

  /** Throws NotFound, or FailedPrecondition while a container uses it. `check` runs under the volume's lock. */
  async remove(name: string, signal: AbortSignal, check?: (record: VolumeRecord) => void): Promise<void> {
    const remove = async (): Promise<void> => {
      const volume = this.#catalog.find(name);
      check?.(volume.record);
      await this.#removeVolume(volume, signal);
    };
    await this.#withLock(name, remove, signal);
  }

  /** The containers that can write to the volume, or are about to. */
  writersOf(name: string): readonly VolumeUser[] {
    return this.#users.of(name).filter(({ hasEnded, written }) => !hasEnded && written?.includes(name) !== false);
  }

  hasStandaloneUser(name: string): boolean {
    return this.#users.of(name).some(({ containerId }) => this.#users.isStandalone(containerId));
  }

  /** The size of the contents, or 0 for a mounted file system, whose data is not deleted with the volume. */
  async sizeBytes(record: VolumeRecord, signal: AbortSignal): Promise<number> {
    return (await this.#catalog.backends.of(record)).sizeBytes(this.stored(record), signal);
  }

  async hasData(record: VolumeRecord): Promise<boolean> {
    return (await this.#catalog.backends.of(record)).hasData(this.stored(record));
  }

  /** Undefined for a volume that has neither an epoch nor a size. */
  async diskOf(record: VolumeRecord): Promise<VolumeDisk | undefined> {
    if (kindOf(record) !== "sized") return record.copy === undefined ? undefined : diskOf(record);
    return { ...diskOf(record), ...(await (await this.#catalog.backends.of(record)).describe?.(this.stored(record))) };
  }

  /** Removes the matching volumes that no container uses, and yields the size of each. */
  async *prune(
    isWanted: (volume: Volume) => boolean,
    signal: AbortSignal,
  ): AsyncGenerator<{ readonly name: string; readonly sizeBytes: number }, void, undefined> {
    for (const volume of this.list().filter((each) => each.containers === 0 && isPrunable(each) && isWanted(each))) {
      signal.throwIfAborted();
      try {
        const sizeBytes = await this.sizeBytes(volume, signal);
        const remove = async (): Promise<void> => {
          const current = this.#catalog.find(volume.name);
          // A copy that a job has activated or replaced since it was chosen may be needed again.
          if (current.record.copy !== volume.copy) throw preconditionError("the volume has changed");
          await this.copies.checkNothingKept(current, signal);
          await this.#removeVolume(current, signal);
        };
        await this.#withLock(volume.name, remove, signal);
        yield { name: volume.name, sizeBytes };
      } catch (error) {
        // It has kept snapshots, or in the meantime it was removed or came into use.
        if (!isSwarmError(error, "NotFound", "FailedPrecondition")) throw error;
      }
    }
  }

  /** Returns undefined if the volume does not exist. */
  optionsOf(name: string): VolumeRecord["options"] | undefined {
    return this.#catalog.get(name)?.record.options;
  }

  /** Returns undefined if the volume does not exist, and no plugin has listed it. */
  driverOf(name: string): string | undefined {
    const record = this.#catalog.get(name)?.record;
    return record === undefined ? this.plugins?.lastOwnerOf(name) : (record.driver ?? VOLUME_DRIVER);
  }

  /** The directory that containers mount. Empty for a plugin's volume that has never been mounted. */
  dirOf(name: string): string {
    const record = this.#catalog.get(name)?.record;
    if (record?.driver !== undefined) return record.mountpoint ?? "";
    return join(this.#catalog.path(name), DATA);
  }

  /** Registers a user that is not a task. It lasts until `forget` or daemon exit, and `reconcile` ignores it. */
  keep(user: VolumeUser): void {
    this.#users.keep(user);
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
    const named = uses.map((use) =>
      use.name === "" ? anonymous(use, anonymousVolumeName(containerId, use.target)) : use,
    );
    const volumes = named.map(({ name }) => name);
    if (this.#users.isStandalone(containerId)) this.copies.checkUnreserved(volumes);
    // A user interrupts backups and blocks removal, so a denied task must not become one. #prepare checks again.
    for (const { name, stack } of named) {
      const record = this.#catalog.get(name)?.record;
      if (record !== undefined && stack !== undefined) checkStack(record, stack);
    }
    const written = named.flatMap(({ name, readOnly }) => (readOnly === true ? [] : name));
    await this.#users.put({ containerId, task, volumes, written, isOneOff, hasEnded: false });
    for (const name of required) await this.#withLock(name, () => this.#require(name), signal);
    for (const name of volumes) await this.#passGate(name, signal);
    const dirs = [];
    for (const [index, use] of named.entries()) {
      const owner = uses[index]?.name === "" ? containerId : "";
      dirs.push(await this.#withLock(use.name, () => this.#prepare(use, { containerId, owner }, signal), signal));
    }
    return dirs;
  }

  /** Gives a container's anonymous volume a name, so that it outlives the container. Idempotent. */
  keepAnonymous(request: KeepRequest, signal: AbortSignal): Promise<void> {
    const deps = { catalog: this.#catalog, users: this.#users, nowMs: this.#options.clock.now() };
    const keep = async (): Promise<void> => {
      const { name, origin } = request;
      const isOwn = await keepAnonymous(deps, request);
      if (origin !== undefined) await this.#refills.adopt({ name, origin, isOwn }, signal);
    };
    return this.#withLock(request.name, keep, signal);
  }

  /** Idempotent. */
  keepCopy(request: KeepCopyRequest, signal: AbortSignal): Promise<void> {
    const ensure = (): Promise<StoredVolume> => this.#ensure({ ...request, driver: "", options: {} }, "", signal);
    return this.#withLock(request.name, () => keepCopy({ users: this.#users, ensure }, request, signal), signal);
  }

  /** Unmounts the volumes that only this exited container was using. Idempotent. */
  async release(containerId: string, signal: AbortSignal): Promise<void> {
    const user = this.#users.get(containerId);
    if (user === undefined || user.hasEnded) return;
    this.#users.leave(containerId);
    await Promise.all([...new Set(user.volumes)].map((name) => this.#unmountIfUnused({ name, containerId }, signal)));
    await this.#users.put({ ...user, hasEnded: true });
    // The leader must learn of the files before it places a task that needs them.
    if (user.volumes.length > 0) this.changed.raise();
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

  /**
   * Drops a removed container's references, and deletes its anonymous volumes unless another container uses them.
   * Idempotent.
   */
  async forget(containerId: string, signal: AbortSignal): Promise<void> {
    await this.release(containerId, signal);
    await this.#users.remove(containerId);
    const own = this.#catalog.all().filter((record) => record.containerId === containerId);
    for (const { name } of own) if (this.#users.of(name).length === 0) await this.remove(name, signal);
  }

  /** Releases the volumes of all containers that are not in this set. */
  async reconcile(containerIds: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
    const owners = this.#catalog
      .all()
      .map((record) => record.containerId)
      .filter((id) => id !== "");
    for (const id of new Set([...this.#users.ids(), ...owners])) {
      if (containerIds.has(id)) continue;
      try {
        await this.forget(id, signal);
      } catch (error) {
        signal.throwIfAborted();
        this.#options.logger.error("failed to clean up the volumes of a removed container", {
          container: id,
          error: errorText(error),
        });
      }
    }
  }

  #withLock<T>(name: string, action: () => Promise<T>, signal: AbortSignal): Promise<T> {
    return this.#catalog.withLock(name, action, signal);
  }

  /** Throws FailedPrecondition if the volume is missing and was not removed on request. */
  async #require(name: string): Promise<void> {
    checkVolumeName(name);
    await this.#catalog.reread(name);
    const volume = this.#catalog.get(name);
    if (volume === undefined ? this.#catalog.removals.wasRequested(name) : await hasDataDir(volume.path)) return;
    this.changed.raise();
    throw preconditionError(
      `volume ${name} holds the data of this task but is missing from this node: restore ${this.#catalog.path(name)}, or run "tsswarm volume ls --cluster" on a manager for the other remedies`,
    );
  }

  /** It waits without the volume's lock, which retiring the copy needs. */
  async #passGate(name: string, signal: AbortSignal): Promise<void> {
    const volume = this.#catalog.get(name);
    if (volume === undefined || kindOf(volume.record) !== "sized") return;
    checkMountable(volume.record);
    if (await (await this.sized()).isReplicated(volume)) await this.gate.pass(volume.record, signal);
  }

  #open(name: string, signal: AbortSignal): Promise<void> {
    const open = async (): Promise<void> => {
      const volume = this.#catalog.get(name);
      if (volume !== undefined) await (await this.#catalog.backends.of(volume.record)).open?.(volume, signal);
      if (volume?.record.growth === undefined) return;
      const { settleGrowth } = await import("./btrfs/growth.ts");
      await this.#catalog.save(await settleGrowth(await (await this.sized()).pool(volume, signal), volume.record));
    };
    return this.#withLock(name, open, signal);
  }

  #unmountIfUnused(
    { containerId, name }: { readonly name: string; readonly containerId?: string },
    signal: AbortSignal,
  ): Promise<void> {
    const unmount = async (): Promise<void> => {
      const volume = this.#catalog.get(name);
      if (volume !== undefined && !isAnonymous(volume.record)) this.changed.raise();
      if (volume === undefined) return;
      const backend = await this.#catalog.backends.of(volume.record);
      if (containerId !== undefined) await backend.unmountFor?.(volume, containerId, signal);
      if (this.#users.needsMounted(name)) return;
      await backend.unmount(volume, signal);
      if (copyOf(volume.record).state === "retired") await backend.retire?.(volume, signal);
    };
    return this.#withLock(name, unmount, signal);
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
    const volume = await this.#ensure({ ...use, labels, ...(fileSeed && { seed: undefined }) }, owner, signal);
    const { path, record } = volume;
    if (stack !== undefined) checkStack(record, stack);
    checkMountable(record);
    await checkOwnDisk(volume, use.options);
    if (record.copy?.unusedSinceMs !== undefined)
      await this.#catalog.save({ ...record, copy: { ...record.copy, unusedSinceMs: undefined } });
    const backend = await this.#catalog.backends.of(record);
    await backend.mount(volume, signal);
    const mountpoint = await backend.mountFor?.(volume, containerId, signal);
    if (mountpoint !== undefined && mountpoint !== record.mountpoint)
      await this.#catalog.save({ ...record, mountpoint });
    const data = mountpoint ?? join(path, DATA);
    const { isMounted } = backend;
    if (fileSeed !== undefined) await updateBoundFile(data, fileSeed, signal);
    const isShared = this.#users.of(name).some((user) => !user.hasEnded && user.containerId !== containerId);
    const blocker = this.#users.unmanaged(name)?.task;
    if (origin !== undefined) await this.#refills.follow({ name, origin, isShared, blocker }, signal);
    if (use.createsSubpath === true && subpath !== "") await this.tool.createSubpath({ data, subpath }, signal);
    await this.#content.fill(
      record,
      { path, data, scratch: this.#catalog.temporary(), image, subpath, isMounted },
      signal,
    );
    return data;
  }

  /** Creates the volume if needed. As in Docker, an existing volume keeps its labels and options. */
  async #ensure(request: VolumeRequest, containerId: string, signal: AbortSignal): Promise<StoredVolume> {
    const { driver, labels, name, options, seed } = request;
    checkVolumeDriver(driver);
    // The directory may have vanished since the last rescan.
    const known = this.#catalog.get(name);
    if (known !== undefined && !(await exists(known.path))) await this.#catalog.reread(name);
    const existing = this.#catalog.get(name);
    if (existing !== undefined) {
      checkSameDriver(existing.record, driver);
      // The plugin may have lost it, or it was removed through another node.
      if (isPlugin(driver)) await (await this.#catalog.backends.of(existing.record)).create(existing, signal);
      return existing;
    }
    const fields = { name, labels, options, containerId };
    if (seed !== undefined) {
      const { stageSeed } = await import("./seed.ts");
      const deps = { volumes: this };
      return this.staging.createVolume((id) => stageSeed(deps, { id, seed, template: fields }, signal), signal);
    }
    if (isPlugin(driver)) {
      checkDriverOptions(driver, options);
      return this.#catalog.create({ ...fields, driver }, signal);
    }
    const owner = mayBeOnPlugin(request) ? await this.#ownerOf(name, signal) : undefined;
    return this.#catalog.create(owner === undefined ? fields : { ...fields, driver: owner }, signal);
  }

  async #ownerOf(name: string, signal: AbortSignal): Promise<string | undefined> {
    const owner = await this.plugins?.ownerOf(name, signal);
    const plugins = this.plugins?.silent().join(", ") ?? "";
    if (owner === undefined && plugins !== "")
      this.#options.logger.warn("creating a local volume while plugins do not respond", { volume: name, plugins });
    return owner;
  }

  async #removeVolume(volume: StoredVolume, signal: AbortSignal): Promise<void> {
    const { name } = volume.record;
    const users = this.#usersOf(volume.record);
    if (users.length > 0) throw inUse(name, users);
    this.copies.checkUnpinned({ name, verb: "remove" });
    await this.#catalog.remove(volume, signal);
  }

  /** The next task of an exited one runs on the current copy, so it does not hold a spare one. */
  #usersOf(record: VolumeRecord): readonly VolumeUser[] {
    return isSpare(record) ? this.#users.lasting(record.name) : this.#users.of(record.name);
  }

  #show(record: VolumeRecord, containers = 0): Volume {
    return { ...record, mountpoint: this.dirOf(record.name), containers };
  }

  stored(record: VolumeRecord): StoredVolume {
    return { record, path: this.#catalog.path(record.name) };
  }
}

/** Lists exited containers only if no running container uses the volume. */
function inUse(name: string, users: readonly VolumeUser[]): SwarmError {
  const running = users.filter(({ hasEnded }) => !hasEnded).map(({ task }) => task);
  const tasks = running.length > 0 ? running : users.map(({ task }) => `${task}, ended`);
  return preconditionError(`remove ${name}: volume is in use - [${tasks.join(", ")}]`, because("volume-in-use"));
}
