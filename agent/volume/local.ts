// This node's volumes. A volume is created on request or on first use, and cannot be removed while a container uses it.
// Anonymous volumes are removed with their container. mounts.ts mounts them, and reporter.ts reports the named ones.

import { join } from "node:path";
import { type StorageDriver, VolumeTool } from "../../native/index.ts";
import { type SwarmError, errorText, isSwarmError, preconditionError } from "../../proto/base/errors.ts";
import type { Notifier } from "../../proto/base/notifier.ts";
import type { PruneVolumesResponse } from "../../proto/gen/local.ts";
import type { VolumeDisk } from "../../proto/gen/volumes.ts";
import { VOLUME_DRIVER } from "../../proto/model/volume/volume.ts";
import { because } from "../../proto/base/reason.ts";
import { type BackendLoaders, VolumeBackends, kindOf } from "./backends.ts";
import type { SizedVolumes } from "./btrfs/sized-volumes.ts";
import { type CatalogOptions, REMOVED, type RemovalRequest, TMP, VolumeCatalog } from "./catalog.ts";
import { VolumeContent } from "./content.ts";
import { LocalCopies } from "./copies.ts";
import { checkMountable, diskOf, isPrunable, isSpare } from "./copy-rules.ts";
import { ensureVolume } from "./ensure.ts";
import { VolumeMounts } from "./mounts.ts";
import type { VolumePlugins } from "./plugins/plugins.ts";
import { DATA, type VolumeRecord, isAnonymous } from "./record.ts";
import type { Refills } from "./refill.ts";
import type { Removal } from "./removals.ts";
import { type HoldRequest, type VolumeRequest, anonymous, checkNoFailover, checkSameOptions } from "./request.ts";
import { VolumeReplicaGate } from "./replica-gate.ts";
import type { ScratchLoans } from "./scratch/loans.ts";
import { STAGED, StagedCopies } from "./staging.ts";
import { type NodeTrash, TRASH } from "./trash/trash.ts";
import type { StoredVolume } from "./types.ts";
import { type VolumeUser, VolumeUsers } from "./users.ts";
import { type KeepRequest, keepAnonymous } from "./keep-anonymous.ts";
import { type KeepCopyRequest, keepCopy } from "./keep-copy.ts";
import type { Mount } from "../../proto/gen/specs.ts";
import { changedAtOf } from "../../proto/model/volume/directory.ts";
import type { Directory } from "./sent/journal.ts";

export interface LocalVolumesOptions extends CatalogOptions {
  readonly backends?: Pick<BackendLoaders, "sized">;
  readonly plugins?: VolumePlugins;
  /** Defaults to overlay2. */
  readonly storage?: StorageDriver | undefined;
  /** As in SizedDeps. */
  readonly keepsHistory?: () => boolean;
  /** Called once, when the first volume with a size needs its backend. */
  readonly onSized?: (sized: SizedVolumes) => Promise<void>;
}

export interface Volume extends VolumeRecord {
  readonly mountpoint: string;
  /** The number of containers that use it, including exited ones. */
  readonly containers: number;
}

const USERS = ".users";
/** The entries next to the volumes. */
export const BOOKKEEPING_DIRS: readonly string[] = [TMP, USERS, REMOVED, STAGED, TRASH];

export class LocalVolumes {
  /** Raised when a named volume was created, removed or changed, or may have been written to. */
  readonly changed: Notifier;
  readonly copies: LocalCopies;
  readonly staging: StagedCopies;
  readonly trash: NodeTrash;
  readonly tool: VolumeTool;
  readonly gate: VolumeReplicaGate;
  readonly plugins: VolumePlugins | undefined;
  readonly #options: LocalVolumesOptions;
  readonly #catalog: VolumeCatalog;
  readonly #mounts: VolumeMounts;
  readonly #users: VolumeUsers;
  #sized: Promise<SizedVolumes> | undefined;
  #scratch: Promise<ScratchLoans> | undefined;

  constructor(options: LocalVolumesOptions) {
    this.#options = options;
    this.tool = new VolumeTool(options);
    const content = new VolumeContent({ tool: this.tool, clock: options.clock });
    const { plugins } = options;
    const loaders: BackendLoaders = {
      sized: () => this.sized(),
      ...options.backends,
      ...(plugins && { plugin: async () => new (await import("./plugins/backend.ts")).PluginBackend(plugins) }),
    };
    this.plugins = plugins;
    this.#catalog = new VolumeCatalog(options, new VolumeBackends(content, loaders));
    this.#users = new VolumeUsers(join(options.dir, USERS));
    this.gate = new VolumeReplicaGate(options);
    this.changed = this.#catalog.changed;
    this.trash = this.#catalog.trash;
    this.staging = new StagedCopies(this.#catalog, options.clock);
    this.copies = new LocalCopies({
      catalog: this.#catalog,
      clock: options.clock,
      staging: this.staging,
      users: this.#users,
    });
    this.#mounts = new VolumeMounts({
      catalog: this.#catalog,
      content,
      refills: () => this.#refills(),
      users: this.#users,
      volumes: this,
      ensure: (request, containerId, signal) => this.#ensure(request, containerId, signal),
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
    const deps = { ...this.#options, copies: this.copies, staging: this.staging, trash: this.trash };
    return (this.#sized ??= import("./btrfs/sized-volumes.ts").then(async (btrfs) => {
      const sized = new btrfs.SizedVolumes(deps);
      await this.#options.onSized?.(sized);
      return sized;
    }));
  }

  /** The copies of `service run --at`. */
  scratch(): Promise<ScratchLoans> {
    return (this.#scratch ??= import("./scratch/loans.ts").then(
      (loans) => new loans.ScratchLoans(this.#options.clock),
    ));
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
      checkSameOptions((await this.#ensure({ ...named, usedBy: "nothing" }, "", signal)).record, named.options);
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
  async remove(
    name: string,
    signal: AbortSignal,
    { check, ...request }: RemovalRequest & { readonly check?: (record: VolumeRecord) => void } = {},
  ): Promise<void> {
    const remove = async (): Promise<void> => {
      const volume = this.#catalog.find(name);
      check?.(volume.record);
      await this.#removeVolume(volume, request, signal);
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

  /** The space that purging the trash would free. */
  async trashBytes(signal: AbortSignal): Promise<number> {
    return (await import("./trash/usage.ts")).trashBytes(this.trash, signal);
  }

  async hasData(record: VolumeRecord): Promise<boolean> {
    return (await this.#catalog.backends.of(record)).hasData(this.stored(record));
  }

  /** Undefined for a volume that has neither an epoch nor a size. */
  async diskOf(record: VolumeRecord): Promise<VolumeDisk | undefined> {
    if (kindOf(record) !== "sized") return record.copy === undefined ? undefined : diskOf(record);
    return { ...diskOf(record), ...(await (await this.#catalog.backends.of(record)).describe?.(this.stored(record))) };
  }

  /** Removes the matching volumes that no container uses, and yields the space that each frees. */
  async *prune(
    isWanted: (volume: Volume) => boolean,
    signal: AbortSignal,
    requestFor: (name: string) => RemovalRequest = () => ({}),
  ): AsyncGenerator<PruneVolumesResponse, void, undefined> {
    for (const volume of this.list().filter((each) => each.containers === 0 && isPrunable(each) && isWanted(each))) {
      signal.throwIfAborted();
      try {
        const sizeBytes = await this.sizeBytes(volume, signal);
        const remove = async (): Promise<boolean> => {
          const current = this.#catalog.find(volume.name);
          // A copy that a job has activated or replaced since it was chosen may be needed again.
          if (current.record.copy !== volume.copy) throw preconditionError("the volume has changed");
          await this.copies.checkNothingKept(current, signal);
          return this.#removeVolume(current, requestFor(volume.name), signal);
        };
        const isTrashed = await this.#withLock(volume.name, remove, signal);
        yield isTrashed ? { name: volume.name, sizeBytes: 0, isTrashed } : { name: volume.name, sizeBytes };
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

  /** Whether the mount's seed would fill or change its volume. */
  needsSeed({ filesChange, source }: Pick<Mount, "filesChange" | "source">): boolean {
    const record = this.#catalog.get(source)?.record;
    return record === undefined || (filesChange?.atMs ?? 0) > changedAtOf(record);
  }

  /** Whether a container that was created with this change to the volume has yet to exit. */
  runsWithChange(name: string, atMs: number): boolean {
    return this.#users.of(name).some(({ changes = [], hasEnded }) => !hasEnded && changes.includes(atMs));
  }

  /** The name of a container that runs on the volume, and that no deploy stops. */
  unmanagedUserOf(name: string): string | undefined {
    return this.#users.unmanaged(name)?.task;
  }

  /** Runs `use` under the volume's lock. Throws NotFound, or FailedPrecondition unless the copy is the current one. */
  withDirectory<T>(name: string, use: (directory: Directory) => Promise<T>, signal: AbortSignal): Promise<T> {
    const run = (): Promise<T> => {
      checkMountable(this.#catalog.find(name).record);
      return use({ catalog: this.#catalog, name, data: this.dirOf(name) });
    };
    return this.#withLock(name, run, signal);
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

  hold(request: HoldRequest, signal: AbortSignal): Promise<readonly string[]> {
    return this.#mounts.hold(request, signal);
  }

  release(containerId: string, signal: AbortSignal): Promise<void> {
    return this.#mounts.release(containerId, signal);
  }

  unmountUnused(signal: AbortSignal): Promise<void> {
    return this.#mounts.unmountUnused(signal);
  }

  /** Gives a container's anonymous volume a name, so that it outlives the container. Idempotent. */
  keepAnonymous(request: KeepRequest, signal: AbortSignal): Promise<void> {
    const deps = { catalog: this.#catalog, users: this.#users, nowMs: this.#options.clock.now() };
    const keep = async (): Promise<void> => {
      const { name, origin } = request;
      const isOwn = await keepAnonymous(deps, request);
      if (origin !== undefined) await (await this.#refills()).adopt({ name, origin, isOwn }, signal);
    };
    return this.#withLock(request.name, keep, signal);
  }

  /** Idempotent. */
  keepCopy(request: KeepCopyRequest, signal: AbortSignal): Promise<void> {
    const ensure = (): Promise<StoredVolume> => this.#ensure({ ...request, driver: "", options: {} }, "", signal);
    return this.#withLock(request.name, () => keepCopy({ users: this.#users, ensure }, request, signal), signal);
  }

  /**
   * Drops a removed container's references, and removes its anonymous volumes unless another container uses them.
   * Idempotent. `attemptOf` is as in Disposal.
   */
  async forget(containerId: string, signal: AbortSignal, attemptOf?: string): Promise<void> {
    await this.release(containerId, signal);
    await this.#users.remove(containerId);
    const own = this.#catalog.all().filter((record) => record.containerId === containerId);
    for (const { name } of own) if (this.#users.of(name).length === 0) await this.remove(name, signal, { attemptOf });
    if (own.length > 0 && this.trash.list().length > 0)
      void (await import("./trash/anonymous.ts")).limitAnonymous(this.#catalog, this.#options.logger);
  }

  async purge(entryId: string, signal: AbortSignal): Promise<void> {
    await (await import("./trash/anonymous.ts")).purgeEntry(this.#catalog, entryId, signal);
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

  /** Most nodes have no volume that follows an image, so its code is loaded on first use. */
  async #refills(): Promise<Refills> {
    const { Refills } = await import("./refill.ts");
    const { staging, tool } = this;
    return new Refills({ ...this.#options, catalog: this.#catalog, sized: () => this.sized(), staging, tool });
  }

  #withLock<T>(name: string, action: () => Promise<T>, signal: AbortSignal): Promise<T> {
    return this.#catalog.withLock(name, action, signal);
  }

  #ensure(request: VolumeRequest, containerId: string, signal: AbortSignal): Promise<StoredVolume> {
    const deps = { catalog: this.#catalog, logger: this.#options.logger, volumes: this };
    return ensureVolume(deps, { request, containerId }, signal);
  }

  async #removeVolume(volume: StoredVolume, request: RemovalRequest, signal: AbortSignal): Promise<boolean> {
    const { name } = volume.record;
    const users = this.#usersOf(volume.record);
    if (users.length > 0) throw inUse(name, users);
    this.copies.checkUnpinned({ name, verb: "remove" });
    return this.#catalog.remove(volume, request, signal);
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
