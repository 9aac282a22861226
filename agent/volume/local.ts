// This node's volumes. A volume is created on request or on first use, and cannot be removed while a container uses it.
// Anonymous volumes are removed with their container. reporter.ts reports the named ones to the cluster.
// Layout: <name>/_data and <name>/volume.json (record.ts), .users/<container ID> (users.ts), .removed/<name>
// (removals.ts), and .tmp/ (partly created or removed volumes, emptied at startup). Volume names cannot start with a
// dot.

import { createHash } from "node:crypto";
import { mkdir, readdir, rename } from "node:fs/promises";
import { join } from "node:path";
import { type ImageDirectory, VolumeTool, removeTree } from "../../native/index.ts";
import { abortable } from "../../proto/base/abort.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { wrapDiskFullError } from "../../proto/base/disk-full.ts";
import { SwarmError, errorText, isSwarmError } from "../../proto/base/errors.ts";
import { KeyedLock } from "../../proto/base/keyed-lock.ts";
import type { Logger } from "../../proto/base/log.ts";
import { Notifier } from "../../proto/base/notifier.ts";
import type { Random } from "../../proto/base/random.ts";
import { STACK_LABEL } from "../../proto/model/service/stack.ts";
import { VOLUMES_MAX, checkVolumeDriver, checkVolumeName, volumeMount } from "../../proto/model/volume/volume.ts";
import { VolumeContent } from "./content.ts";
import { DATA, type VolumeRecord, hasDataDir, createVolumeDir, readVolume } from "./record.ts";
import { type Removal, VolumeRemovals } from "./removals.ts";
import { directoryBytes } from "./size.ts";
import { type VolumeUser, VolumeUsers } from "./users.ts";

export interface LocalVolumesOptions {
  /** `<state>/volumes`. Nothing else writes there. */
  readonly dir: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly onChange?: (change: { readonly action: "create" | "destroy"; readonly name: string }) => void;
}

export interface VolumeRequest {
  /** Empty for an anonymous volume. */
  readonly name: string;
  /** Empty means "local". */
  readonly driver: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly options: Readonly<Record<string, string>>;
}

export interface VolumeUse extends VolumeRequest {
  /** The path in the container. */
  readonly target: string;
  /** The directory in the volume that is mounted. Empty or absent for all of it. */
  readonly subpath?: string;
  /** The stack that the volume must belong to, without driver options. A new volume gets its label. */
  readonly stack?: string | undefined;
  /** The image directory from which that directory is populated if it is empty. */
  readonly image: ImageDirectory | undefined;
}

export interface HoldRequest {
  readonly containerId: string;
  /** The display name. */
  readonly task: string;
  readonly uses: readonly VolumeUse[];
  /** Names of volumes that must already exist, unless they were removed on request. */
  readonly required?: readonly string[] | undefined;
}

export interface Volume extends VolumeRecord {
  readonly mountpoint: string;
  /** The number of containers that use it, including exited ones. */
  readonly containers: number;
}

const TMP = ".tmp";
const USERS = ".users";
const REMOVED = ".removed";
/** The entries next to the volumes. */
export const BOOKKEEPING_DIRS: readonly string[] = [TMP, USERS, REMOVED];
/** Docker's label for anonymous volumes. */
export const ANONYMOUS_LABEL = "com.docker.volume.anonymous";

export function isAnonymous({ labels }: VolumeRecord): boolean {
  return Object.hasOwn(labels, ANONYMOUS_LABEL);
}

export class LocalVolumes {
  /** Raised when a named volume was created or removed, or may have been written to. */
  readonly changed: Notifier = new Notifier();
  readonly #options: LocalVolumesOptions;
  readonly #content: VolumeContent;
  readonly #users: VolumeUsers;
  readonly #removals: VolumeRemovals;
  readonly #volumes = new Map<string, VolumeRecord>();
  /** Serializes creating, populating, mounting and removing each volume, by name. */
  readonly #lock = new KeyedLock();

  constructor(options: LocalVolumesOptions) {
    this.#options = options;
    this.#content = new VolumeContent({ tool: new VolumeTool(options), clock: options.clock });
    this.#users = new VolumeUsers(join(options.dir, USERS));
    this.#removals = new VolumeRemovals({ dir: join(options.dir, REMOVED), discard: (path) => this.#discard(path) });
  }

  /** Loads the volumes and cleans up after a crash. Call it once, before any other method. */
  async open(): Promise<void> {
    const { dir, logger } = this.#options;
    await mkdir(dir, { recursive: true, mode: 0o700 });
    await mkdir(join(dir, TMP), { recursive: true, mode: 0o700 });
    for (const name of await readdir(join(dir, TMP))) this.#clear(join(dir, TMP, name));
    await this.#users.open();
    for (const name of await readdir(dir)) {
      if (name.startsWith(".")) continue;
      const record = await readVolume(join(dir, name));
      if (record !== "damaged" && record.name === name) this.#volumes.set(name, record);
      else logger.error("ignoring a volume whose volume.json is corrupt", { volume: name });
    }
    await this.#removals.open((name) => this.#volumes.has(name));
  }

  /**
   * Detects volumes whose directory has disappeared or reappeared while the daemon runs, such as when a disk is
   * remounted.
   */
  async rescan(signal: AbortSignal): Promise<void> {
    const found = new Set((await readdir(this.#options.dir)).filter((name) => !name.startsWith(".")));
    const differing = [...found, ...this.#volumes.keys()].filter((name) => found.has(name) !== this.#volumes.has(name));
    for (const name of differing) await this.#withLock(name, () => this.#reread(name), signal);
  }

  /** A volume's record is the same object for as long as the volume exists. */
  named(): readonly VolumeRecord[] {
    return [...this.#volumes.values()].filter((record) => !isAnonymous(record));
  }

  /** Requested removals that the leader has not acknowledged. */
  removals(): readonly Removal[] {
    return this.#removals.pending();
  }

  async acknowledge(removals: readonly Removal[], signal: AbortSignal): Promise<void> {
    for (const removal of removals) await this.#withLock(removal.name, () => this.#removals.drop(removal), signal);
  }

  /** Returns the volume, and creates it if it does not exist. Throws InvalidArgument for an invalid request. */
  async create(request: VolumeRequest, signal: AbortSignal): Promise<Volume> {
    const ownName = Buffer.from(this.#options.random.bytes(32)).toString("hex");
    const named = request.name === "" ? anonymous(request, ownName) : request;
    const { name } = await this.#withLock(named.name, () => this.#ensure(named, ""), signal);
    return this.get(name);
  }

  /** Sorted by name. */
  list(): readonly Volume[] {
    const counts = this.#users.counts();
    return [...this.#volumes.values()]
      .sort((a, b) => (a.name < b.name ? -1 : 1))
      .map((record) => this.#show(record, counts.get(record.name)));
  }

  /** Throws NotFound. */
  get(name: string): Volume {
    return this.#show(this.#find(name), this.#users.of(name).length);
  }

  /** Throws NotFound, or FailedPrecondition while a container uses it. */
  async remove(name: string, signal: AbortSignal): Promise<void> {
    await this.#withLock(name, () => this.#removeVolume(this.#find(name), signal), signal);
  }

  /** The size of the contents, or 0 for a mounted file system, whose data is not deleted with the volume. */
  async sizeBytes({ mountpoint, options }: Volume, signal: AbortSignal): Promise<number> {
    return volumeMount(options) === undefined ? directoryBytes(mountpoint, signal) : 0;
  }

  /** Removes the matching volumes that no container uses, and yields the size of each. */
  async *prune(
    isWanted: (volume: Volume) => boolean,
    signal: AbortSignal,
  ): AsyncGenerator<{ readonly name: string; readonly sizeBytes: number }, void, undefined> {
    for (const volume of this.list().filter((each) => each.containers === 0 && isWanted(each))) {
      signal.throwIfAborted();
      try {
        const sizeBytes = await this.sizeBytes(volume, signal);
        await this.remove(volume.name, signal);
        yield { name: volume.name, sizeBytes };
      } catch (error) {
        // In the meantime it was removed or came into use.
        if (!isSwarmError(error, "NotFound", "FailedPrecondition")) throw error;
      }
    }
  }

  /** Returns undefined if the volume does not exist. */
  optionsOf(name: string): VolumeRecord["options"] | undefined {
    return this.#volumes.get(name)?.options;
  }

  /** The directory that containers mount. */
  dirOf(name: string): string {
    return join(this.#path(name), DATA);
  }

  /** Registers a user that is not a task. It lasts until `forget` or daemon exit, and `reconcile` ignores it. */
  keep(user: VolumeUser): void {
    this.#users.keep(user);
  }

  /**
   * Prepares a container's volumes and holds them until `forget`. Returns the directories to mount, in the order of
   * `uses`. After a failure, `release` and `forget` still clean up.
   */
  async hold({ containerId, required = [], task, uses }: HoldRequest, signal: AbortSignal): Promise<readonly string[]> {
    if (uses.length === 0) return [];
    const named = uses.map((use) =>
      use.name === "" ? anonymous(use, anonymousVolumeName(containerId, use.target)) : use,
    );
    const volumes = named.map(({ name }) => name);
    await this.#users.put({ containerId, task, volumes, hasEnded: false });
    for (const name of required) await this.#withLock(name, () => this.#require(name), signal);
    for (const [index, use] of named.entries()) {
      const owner = uses[index]?.name === "" ? containerId : "";
      await this.#withLock(use.name, () => this.#prepare(use, owner, signal), signal);
    }
    return volumes.map((name) => this.dirOf(name));
  }

  /** Unmounts the volumes that only this exited container was using. Idempotent. */
  async release(containerId: string, signal: AbortSignal): Promise<void> {
    const user = this.#users.get(containerId);
    if (user === undefined || user.hasEnded) return;
    this.#users.leave(containerId);
    for (const name of new Set(user.volumes)) await this.#unmountIfUnused(name, signal);
    await this.#users.put({ ...user, hasEnded: true });
  }

  /**
   * Unmounts volumes that the previous daemon had mounted for a copy or an export. Call it once all users are known.
   */
  async unmountUnused(signal: AbortSignal): Promise<void> {
    for (const { name, options } of [...this.#volumes.values()])
      if (volumeMount(options) !== undefined) await this.#unmountIfUnused(name, signal);
  }

  /**
   * Drops a removed container's references, and deletes its anonymous volumes unless another container uses them.
   * Idempotent.
   */
  async forget(containerId: string, signal: AbortSignal): Promise<void> {
    await this.release(containerId, signal);
    await this.#users.remove(containerId);
    const own = [...this.#volumes.values()].filter((record) => record.containerId === containerId);
    for (const { name } of own) if (this.#users.of(name).length === 0) await this.remove(name, signal);
  }

  /** Releases the volumes of all containers that are not in this set. */
  async reconcile(containerIds: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
    const owners = [...this.#volumes.values()].map((record) => record.containerId).filter((id) => id !== "");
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

  /** Runs `action` under the volume's lock. An aborted caller returns immediately, even if a disk or server hangs. */
  #withLock<T>(name: string, action: () => Promise<T>, signal: AbortSignal): Promise<T> {
    const turn = this.#lock.run(name, () => {
      signal.throwIfAborted();
      return action();
    });
    return abortable(turn, signal);
  }

  async #reread(name: string): Promise<void> {
    const record = await readVolume(this.#path(name));
    if (record === "damaged" || record.name !== name) this.#volumes.delete(name);
    else if (!this.#volumes.has(name)) this.#volumes.set(name, record);
  }

  /** Throws FailedPrecondition if the volume is missing and was not removed on request. */
  async #require(name: string): Promise<void> {
    checkVolumeName(name);
    await this.#reread(name);
    if (this.#volumes.has(name) ? await hasDataDir(this.#path(name)) : this.#removals.wasRequested(name)) return;
    this.changed.raise();
    throw new SwarmError(
      "FailedPrecondition",
      `volume ${name} holds the data of this task but is missing from this node: restore ${this.#path(name)}, or run "tsswarm volume forget ${name}" on a manager to start with an empty volume`,
    );
  }

  #unmountIfUnused(name: string, signal: AbortSignal): Promise<void> {
    const unmount = async (): Promise<void> => {
      const record = this.#volumes.get(name);
      if (record !== undefined && !isAnonymous(record)) this.changed.raise();
      if (record === undefined || this.#users.needsMounted(name)) return;
      await this.#content.unmount(record, this.#path(name), signal);
    };
    return this.#withLock(name, unmount, signal);
  }

  async #prepare(use: VolumeUse, owner: string, signal: AbortSignal): Promise<void> {
    const { stack } = use;
    const labels = stack === undefined ? use.labels : { ...use.labels, [STACK_LABEL]: stack };
    const record = await this.#ensure({ ...use, labels }, owner);
    if (stack !== undefined) checkStack(record, stack);
    const path = this.#path(use.name);
    await this.#content.mount(record, path, signal);
    const { image, subpath = "" } = use;
    await this.#content.fill(record, { path, scratch: this.#temporary(), image, subpath }, signal);
  }

  /**
   * Creates the volume if needed. As in Docker, an existing volume is used as it is, whatever the request specifies.
   */
  async #ensure(request: VolumeRequest, containerId: string): Promise<VolumeRecord> {
    const { driver, labels, name, options } = request;
    const existing = this.#volumes.get(name);
    checkVolumeDriver(driver);
    if (existing !== undefined) return existing;
    checkVolumeName(name);
    volumeMount(options);
    if (this.#volumes.size >= VOLUMES_MAX)
      throw new SwarmError(
        "ResourceExhausted",
        `this node has reached the limit of ${VOLUMES_MAX} volumes; remove some with "tsswarm volume prune"`,
      );
    const record: VolumeRecord = { name, labels, options, createdAtMs: this.#options.clock.now(), containerId };
    try {
      await createVolumeDir(record, { path: this.#path(name), temporary: this.#temporary() });
    } catch (error) {
      throw creationError(error, this.#path(name));
    }
    this.#volumes.set(name, record);
    this.#removals.created(name);
    if (!isAnonymous(record)) this.changed.raise();
    this.#options.onChange?.({ action: "create", name });
    return record;
  }

  /** Removes the volume immediately, and deletes its files in the background. */
  async #removeVolume(record: VolumeRecord, signal: AbortSignal): Promise<void> {
    const { name } = record;
    const users = this.#users.of(name);
    if (users.length > 0) throw inUse(name, users);
    await this.#content.unmount(record, this.#path(name), signal);
    const onGone = (): void => {
      this.#volumes.delete(name);
      this.#options.onChange?.({ action: "destroy", name });
    };
    if (isAnonymous(record)) return this.#discard(this.#path(name)).then(onGone);
    await this.#removals.remove({ name, path: this.#path(name) }, onGone);
    this.changed.raise();
  }

  /** Frees the path immediately, and deletes the files in the background. */
  async #discard(path: string): Promise<void> {
    const rest = this.#temporary();
    await rename(path, rest);
    this.#clear(rest);
  }

  /** Deletes directories in the background, one at a time, because it can take long. */
  #clear(path: string): void {
    this.#lock
      .run(TMP, () => removeTree(path))
      .catch((error: unknown) => {
        this.#options.logger.warn("failed to delete a removed volume's files; will retry at the next daemon start", {
          path,
          error: errorText(error),
        });
      });
  }

  #find(name: string): VolumeRecord {
    const record = this.#volumes.get(name);
    if (record === undefined) throw new SwarmError("NotFound", `get ${name}: no such volume`);
    return record;
  }

  #show(record: VolumeRecord, containers = 0): Volume {
    return { ...record, mountpoint: this.dirOf(record.name), containers };
  }

  #path(name: string): string {
    return join(this.#options.dir, name);
  }

  #temporary(): string {
    return join(this.#options.dir, TMP, Buffer.from(this.#options.random.bytes(8)).toString("hex"));
  }
}

/** Driver options can make a volume any path of the host. */
function checkStack({ labels, name, options }: VolumeRecord, stack: string): void {
  const isOwn = labels[STACK_LABEL] === stack;
  if (isOwn && Object.keys(options).length === 0) return;
  const problem = isOwn ? "has driver options" : `does not belong to stack ${stack}`;
  throw new SwarmError(
    "PermissionDenied",
    `volume ${name} exists on this node and ${problem}: use another name, or deploy again with the grant volume=${name}`,
  );
}

function anonymous<T extends VolumeRequest>(request: T, name: string): T {
  return { ...request, name, labels: { ...request.labels, [ANONYMOUS_LABEL]: "" } };
}

/** Lists exited containers only if no running container uses the volume. */
function inUse(name: string, users: readonly VolumeUser[]): SwarmError {
  const running = users.filter(({ hasEnded }) => !hasEnded).map(({ task }) => task);
  const tasks = running.length > 0 ? running : users.map(({ task }) => `${task}, ended`);
  return new SwarmError("FailedPrecondition", `remove ${name}: volume is in use - [${tasks.join(", ")}]`);
}

/** The name of an anonymous volume. It is deterministic, so that a recreated container can find or remove it. */
export function anonymousVolumeName(containerId: string, target: string): string {
  return createHash("sha256").update(`tsswarm volume ${containerId} ${target}`).digest("hex");
}

function creationError(error: unknown, path: string): unknown {
  const { code } = error as NodeJS.ErrnoException;
  if (code !== "ENOTEMPTY" && code !== "EEXIST") return wrapDiskFullError(error, path);
  return new SwarmError(
    "FailedPrecondition",
    `${path} exists but is not a valid volume: its volume.json is corrupt; move the directory away or repair the file`,
    { cause: error },
  );
}
