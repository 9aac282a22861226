// Changes the state of this node's copies: seals, activates and retires them, and pins them while a job reads them.

import { join } from "node:path";
import { withDeadline } from "../../proto/base/abort.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { preconditionError, SwarmError } from "../../proto/base/errors.ts";
import { because } from "../../proto/base/reason.ts";
import type { ActivateWork, RetireWork } from "../../proto/gen/volume-jobs.ts";
import { isExternal, kindOf } from "./backends.ts";
import type { VolumeCatalog } from "./catalog.ts";
import { exists } from "./content.ts";
import { checkMountable, isActivated, isSpare, isSupersededIn, retiredCopy, sealedCopy } from "./copy-rules.ts";
import { checkOwnDisk } from "./own-disk.ts";
import { type CopyState, type VolumeRecord, copyOf } from "./record.ts";
import { type CompleteCopy, IN_POOL, type StagedCopies } from "./staging.ts";
import type { Activation, LockedVolume, StoredVolume, VolumeCopies } from "./types.ts";
import { fileSystemNow, isUntouched } from "./untouched.ts";
import type { VolumeUsers } from "./users.ts";

const FINISH_MS_MAX = 300_000;

interface Pin {
  readonly name: string;
  readonly reason: string;
}

interface CopiesOptions {
  readonly catalog: VolumeCatalog;
  readonly clock: Clock;
  readonly staging: StagedCopies;
  readonly users: VolumeUsers;
}

export class LocalCopies implements VolumeCopies {
  readonly #catalog: VolumeCatalog;
  readonly #clock: Clock;
  readonly #staging: StagedCopies;
  readonly #users: VolumeUsers;
  readonly #pins = new Set<Pin>();
  readonly #reservations = new Set<Pick<Pin, "name">>();

  constructor({ catalog, clock, staging, users }: CopiesOptions) {
    this.#clock = clock;
    this.#catalog = catalog;
    this.#staging = staging;
    this.#users = users;
  }

  find(name: string): StoredVolume {
    return this.#catalog.find(name);
  }

  locked<T>(name: string, action: (locked: LockedVolume) => Promise<T>, signal: AbortSignal): Promise<T> {
    const catalog = this.#catalog;
    const run = (): Promise<T> =>
      action({
        volume: catalog.get(name),
        running: this.#users.running(name),
        save: (record) => catalog.save(record),
        removeSuperseded: () => catalog.remove(catalog.find(name), { hasSuccessor: true }, signal),
        create: ({ labels, options }, copy) => catalog.create({ name, labels, options, containerId: "", copy }, signal),
      });
    return catalog.withLock(name, run, signal);
  }

  async pinned<T>({ name, reason }: Pin, use: (volume: StoredVolume) => Promise<T>, signal: AbortSignal): Promise<T> {
    const pin = { name, reason };
    this.#pins.add(pin);
    try {
      // The lock waits for a removal that has already begun.
      const volume = await this.#catalog.withLock(name, () => Promise.try(() => this.find(name)), signal);
      await checkOwnDisk(volume);
      return await use(volume);
    } finally {
      this.#pins.delete(pin);
    }
  }

  async whileIdle<T>(
    name: string,
    read: (signal: AbortSignal) => Promise<T>,
    signal: AbortSignal,
  ): Promise<T | undefined> {
    if (this.#users.needsMounted(name)) return undefined;
    const needed = new AbortController();
    const settled = Promise.withResolvers<undefined>();
    const unsubscribe = this.#users.subscribe(() => {
      if (!this.#users.needsMounted(name)) return;
      needed.abort();
      // A container registers before it waits for the lock, so this is ahead of it.
      void this.#catalog.withLock(name, () => settled.promise, new AbortController().signal);
    });
    try {
      return await read(AbortSignal.any([signal, needed.signal]));
    } catch (error) {
      if (signal.aborted || !needed.signal.aborted) throw error;
      return undefined;
    } finally {
      unsubscribe();
      settled.resolve(undefined);
    }
  }

  /** `verb` is such as "remove". */
  checkUnpinned({ name, verb }: { readonly name: string; readonly verb: string }): void {
    const pin = this.#pins.values().find((each) => each.name === name);
    if (pin !== undefined) throw inUse(`${verb} ${name}: volume is in use by ${pin.reason}; try again afterwards`);
  }

  /** The short ID of a standalone container that runs on the volume. */
  standaloneOn(name: string): string | undefined {
    const user = this.#users.of(name).find((each) => !each.hasEnded && this.#users.isStandalone(each.containerId));
    return user?.containerId.slice(0, 12);
  }

  /** Keeps standalone containers off the volume until the returned function is called. Throws if one runs on it. */
  reserve(name: string): () => void {
    const id = this.standaloneOn(name);
    if (id !== undefined)
      throw preconditionError(
        `container ${id} uses volume ${name}: stop it there with "tsswarm stop ${id}", or restore to another volume with --as`,
      );
    const reservation = { name };
    this.#reservations.add(reservation);
    return () => void this.#reservations.delete(reservation);
  }

  checkUnreserved(names: readonly string[]): void {
    const name = this.#reservations.values().find((each) => names.includes(each.name))?.name;
    if (name !== undefined)
      throw preconditionError(
        `volume ${name} is being restored: wait for that, or cancel it with "tsswarm volume restore ${name} --cancel"`,
      );
  }

  seal(name: string, epoch: number, signal: AbortSignal): Promise<StoredVolume> {
    const seal = async (): Promise<StoredVolume> => {
      const volume = this.find(name);
      const { record } = volume;
      checkCopyable(record);
      const copy = sealedCopy(record, epoch);
      if (copyOf(record).state === "sealed") return volume;
      // A container registers before it waits for the lock, so it is either seen here or sees the seal.
      this.#checkIdle({ name, verb: "move" });
      return this.#catalog.save({ ...record, copy });
    };
    return this.#catalog.withLock(name, seal, signal);
  }

  /** The volume's lock must be held. */
  async checkNothingKept(volume: StoredVolume, signal: AbortSignal): Promise<void> {
    const { name } = volume.record;
    if ((await (await this.#catalog.backends.of(volume.record)).hasKept?.(volume, signal)) !== true) return;
    throw preconditionError(
      `the node's volume ${name} has a kept snapshot with changes that no other copy has; see "tsswarm volume snapshots ${name}" there`,
    );
  }

  async checkReplaceable(name: string, by: Pick<ActivateWork, "lineage" | "overwrite">): Promise<void> {
    const volume = this.#catalog.get(name);
    if (volume === undefined) {
      this.#catalog.checkRoom();
      return;
    }
    const { record } = volume;
    checkCopyable(record);
    if (by.overwrite || isSupersededIn(record, by.lineage)) return;
    const isUnused =
      copyOf(record).state === "active" && !(await (await this.#catalog.backends.of(record)).hasData(volume));
    if (isUnused) return;
    throw preconditionError(
      `the node already has a volume ${name} with data of its own; remove it there with "tsswarm volume rm --local ${name}", or use another name or node`,
    );
  }

  activate(name: string, work: Activation, signal: AbortSignal): Promise<void> {
    const copy: CopyState = { state: "active", lineage: work.lineage, epoch: work.epoch };
    const activate = async (): Promise<void> => {
      await this.#catalog.reread(name);
      const existing = this.#catalog.get(name);
      if (existing !== undefined && isActivated(existing.record, work)) return;
      if (work.stagedId === "") await this.#activateExisting(name, copy, signal);
      else
        await this.#staging.withComplete({ id: work.stagedId, name }, (staged) => {
          const install = (source: StoredVolume): Promise<void> =>
            this.#install(staged, { copy, source, work }, signal);
          if (staged.trashEntryId !== undefined)
            return this.#catalog.trash.restore({ id: staged.trashEntryId, to: this.#catalog.path(name) }, (entry) =>
              install(entry.snapshot === undefined ? entry : staged),
            );
          return staged.inPlace === true ? this.#activateInPlace(name, copy, signal) : install(staged);
        });
      await this.#finish(this.find(name), "open");
    };
    return this.#catalog.withLock(name, activate, signal);
  }

  /**
   * Replaces an idle volume with a staged copy of the same data, once `finish` has completed that. The lock keeps
   * containers off both meanwhile, so a failure or a crash leaves one or the other with every write.
   */
  swap(
    { finish, name, stagedId }: Readonly<{ name: string; stagedId: string; finish: () => Promise<void> }>,
    signal: AbortSignal,
  ): Promise<void> {
    const swap = async (): Promise<void> => {
      const { record } = this.find(name);
      checkMountable(record);
      this.checkUnpinned({ name, verb: "convert" });
      this.#checkIdle({ name, verb: "convert" });
      await finish();
      await this.#staging.withComplete({ id: stagedId, name }, async (staged) => {
        await (await this.#catalog.backends.of(staged.record)).detach(staged, signal);
        signal.throwIfAborted();
        const copy = record.copy && { copy: { ...record.copy, unusedSinceMs: undefined } };
        await this.#staging.install(staged, { ...record, ...copy, options: staged.record.options }, { old: "staged" });
      });
      await this.#finish(this.find(name), "open");
    };
    // An aborted job must not end, and give up its staged copy, while that is being installed.
    return this.#catalog.withLock(name, swap, new AbortController().signal);
  }

  retire(name: string, work: RetireWork, signal: AbortSignal): Promise<void> {
    const retire = async (): Promise<void> => {
      const record = this.#catalog.get(name)?.record;
      if (record === undefined || copyOf(record).epoch >= work.epoch) return;
      checkCopyable(record);
      const untouched = !work.diverged && (await isUntouched(this.find(name), this.#clock, signal));
      const volume = await this.#catalog.save({ ...record, copy: retiredCopy(record, work, untouched) });
      // Otherwise the last container's exit does this.
      if (!this.#users.needsMounted(name)) await this.#finish(volume, "retire");
    };
    return this.#catalog.withLock(name, retire, signal);
  }

  /** Outlasts the job, which the leader removes as soon as the node reports the saved state. */
  async #finish(volume: StoredVolume, step: "open" | "retire"): Promise<void> {
    const backend = await this.#catalog.backends.of(volume.record);
    const deadline = { clock: this.#clock, ms: FINISH_MS_MAX, what: `updating volume ${volume.record.name}` };
    await withDeadline(deadline, async (signal) => backend[step]?.(volume, signal));
  }

  async #activateExisting(name: string, copy: CopyState, signal: AbortSignal, isMoved = false): Promise<void> {
    const volume = this.#catalog.get(name);
    if (volume === undefined)
      throw preconditionError(`volume ${name} is missing from this node: restore ${this.#catalog.path(name)}`);
    checkCopyable(volume.record);
    await (await this.#catalog.backends.of(volume.record)).activate?.(volume, signal, { isMoved });
    await this.#forgetRemoval(name);
    await this.#catalog.save({ ...volume.record, copy });
  }

  async #activateInPlace(name: string, copy: CopyState, signal: AbortSignal): Promise<void> {
    const record = this.#catalog.get(name)?.record;
    if (record !== undefined && !isSpare(record))
      throw preconditionError(`the replica that received volume ${name} was removed from this node`);
    await this.#activateExisting(name, copy, signal, true);
  }

  /** `source` has the data: the staged copy itself, or an entry of the trash. */
  async #install(
    staged: CompleteCopy,
    { copy, source, work }: Readonly<{ copy: CopyState; source: StoredVolume; work: Activation }>,
    signal: AbortSignal,
  ): Promise<void> {
    const { backends } = this.#catalog;
    const { name } = staged.record;
    const existing = this.#catalog.get(name);
    if (await exists(join(staged.path, IN_POOL))) return this.#installInPool(staged, { copy, work }, signal);
    if (existing !== undefined) this.checkUnpinned({ name, verb: "replace" });
    if (existing !== undefined) this.#checkIdle({ name, verb: "replace" });
    await this.checkReplaceable(name, work);
    if (existing !== undefined && !work.overwrite) await this.checkNothingKept(existing, signal);
    const backend = await backends.of(staged.record);
    try {
      await backend.activate?.(source, signal);
    } finally {
      await backend.detach(source, new AbortController().signal);
    }
    const hasSuccessor = existing !== undefined && !work.overwrite && isSupersededIn(existing.record, work.lineage);
    const disposal = { cause: "replaced", remover: work.remover, hasSuccessor } as const;
    const old = existing === undefined ? "deleted" : await this.#catalog.fateOf(existing, disposal, signal);
    if (existing !== undefined) await (await backends.of(existing.record)).detach(existing, signal);
    await this.#forgetRemoval(name);
    const unusedSinceMs = kindOf(staged.record) === "directory" ? await fileSystemNow(staged.path) : undefined;
    await this.#staging.install(
      staged,
      { ...staged.record, copy: { ...copy, unusedSinceMs } },
      { from: source.path, old, remover: work.remover },
    );
  }

  /** The file system stays mounted, so a job that reads a snapshot of it is not in the way. */
  async #installInPool(
    staged: StoredVolume,
    { copy, work }: { readonly copy: CopyState; readonly work: Activation },
    signal: AbortSignal,
  ): Promise<void> {
    const { name } = staged.record;
    const volume = this.find(name);
    this.#checkIdle({ name, verb: "replace" });
    await this.checkReplaceable(name, work);
    const { installInPlace } = await this.#catalog.backends.of(volume.record);
    if (installInPlace === undefined) throw preconditionError(`volume ${name} was replaced meanwhile`);
    await installInPlace(
      { volume, staged, copy, remover: work.remover, save: (record) => this.#catalog.save(record) },
      signal,
    );
  }

  /** Reporting the removal of an earlier volume with this name would give up the new home. */
  async #forgetRemoval(name: string): Promise<void> {
    const { removals } = this.#catalog;
    for (const removal of removals.pending()) if (removal.name === name) await removals.drop(removal);
  }

  #checkIdle({ name, verb }: { readonly name: string; readonly verb: string }): void {
    const running = this.#users.running(name);
    if (running.length > 0)
      throw inUse(`cannot ${verb} volume ${name}: it is in use by ${running.join(", ")}; stop that container first`);
  }
}

/** Throws FailedPrecondition for a volume whose data is not on this node. */
export function checkCopyable(record: VolumeRecord): void {
  if (!isExternal(record)) return;
  const where =
    record.driver === undefined ? "on the storage that its options mount" : `stored by plugin ${record.driver}`;
  throw preconditionError(
    `volume ${record.name} cannot be moved, backed up or replaced: its data is ${where}; use that storage's own tools`,
  );
}

function inUse(message: string): SwarmError {
  return new SwarmError("FailedPrecondition", message, { reason: because("volume-in-use") });
}
