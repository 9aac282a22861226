// The volumes of this machine: made when somebody asks or the first container needs them, kept while there is one that uses them, and those
// without a name taken away with their container. reporter.ts tells the cluster about the named ones.
//
// On the disk: <name>/_data and volume.json (record.ts), .users/<container id> (users.ts), .removed/<name> (removals.ts), .tmp/ (half made
// or half removed; emptied at the start). Names of volumes do not begin with a dot.

import { createHash } from "node:crypto";
import { mkdir, readdir, rename } from "node:fs/promises";
import { join } from "node:path";
import { type ImageFolder, VolumeTool, removeTree } from "../../native/index.ts";
import { abortable } from "../../proto/base/abort.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { diskError } from "../../proto/base/disk-full.ts";
import { SwarmError, errorText, isSwarmError } from "../../proto/base/errors.ts";
import { KeyedLock } from "../../proto/base/keyed-lock.ts";
import type { Logger } from "../../proto/base/log.ts";
import { Notice } from "../../proto/base/notice.ts";
import type { Random } from "../../proto/base/random.ts";
import { VOLUMES_MAX, checkVolumeDriver, checkVolumeName, volumeMount } from "../../proto/model/volume.ts";
import { VolumeContent } from "./content.ts";
import { DATA, type VolumeRecord, hasDataFolder, makeVolume, readVolume } from "./record.ts";
import { type Removal, VolumeRemovals } from "./removals.ts";
import { folderBytes } from "./size.ts";
import { type VolumeUser, VolumeUsers } from "./users.ts";

export interface LocalVolumesOptions {
  /** `<state>/volumes`; this object alone writes there. */
  readonly dir: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly onChange?: (change: { readonly action: "create" | "destroy"; readonly name: string }) => void;
}

/** A volume as somebody asks for it. */
export interface VolumeRequest {
  /** Empty: one of its own. */
  readonly name: string;
  /** Empty: "local". */
  readonly driver: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly options: Readonly<Record<string, string>>;
}

export interface VolumeUse extends VolumeRequest {
  /** Where the container sees it. */
  readonly target: string;
  /** What an empty volume is filled from. */
  readonly image: ImageFolder | undefined;
}

export interface HoldRequest {
  readonly containerId: string;
  /** As people know it. */
  readonly task: string;
  readonly uses: readonly VolumeUse[];
  /** Names of volumes that must exist already, unless they were removed on request. */
  readonly required?: readonly string[] | undefined;
}

export interface Volume extends VolumeRecord {
  readonly mountpoint: string;
  /** Containers that use it, those that ended and are not removed too. */
  readonly containers: number;
}

const TMP = ".tmp";
const USERS = ".users";
const REMOVED = ".removed";
/** Docker's mark of a volume that nobody gave a name. */
export const ANONYMOUS_LABEL = "com.docker.volume.anonymous";

export function isAnonymous({ labels }: VolumeRecord): boolean {
  return Object.hasOwn(labels, ANONYMOUS_LABEL);
}

export class LocalVolumes {
  /** Raised when a named volume was created or removed, or may have been written to. */
  readonly changed: Notice = new Notice();
  readonly #options: LocalVolumesOptions;
  readonly #content: VolumeContent;
  readonly #users: VolumeUsers;
  readonly #removals: VolumeRemovals;
  readonly #volumes = new Map<string, VolumeRecord>();
  /** By name: a volume is made, filled, mounted or removed, one of these at a time. */
  readonly #lock = new KeyedLock();

  constructor(options: LocalVolumesOptions) {
    this.#options = options;
    this.#content = new VolumeContent({ tool: new VolumeTool(options), clock: options.clock });
    this.#users = new VolumeUsers(join(options.dir, USERS));
    this.#removals = new VolumeRemovals({ dir: join(options.dir, REMOVED), discard: (path) => this.#discard(path) });
  }

  /** Reads what is there and sweeps what a crash left. Before any other call, once. */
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
      else logger.error("a volume is left out: its volume.json is damaged", { volume: name });
    }
    await this.#removals.open((name) => this.#volumes.has(name));
  }

  /** Notices volumes whose folder has vanished or come back while the daemon runs, as when a disk is unmounted and mounted again. */
  async rescan(signal: AbortSignal): Promise<void> {
    const found = new Set((await readdir(this.#options.dir)).filter((name) => !name.startsWith(".")));
    const differing = [...found, ...this.#volumes.keys()].filter((name) => found.has(name) !== this.#volumes.has(name));
    for (const name of differing) await this.#inTurn(name, () => this.#reread(name), signal);
  }

  /** A volume has the same record for as long as it exists. */
  named(): readonly VolumeRecord[] {
    return [...this.#volumes.values()].filter((record) => !isAnonymous(record));
  }

  /** Removals on request that the leader has not acknowledged. */
  removals(): readonly Removal[] {
    return this.#removals.pending();
  }

  async acknowledge(removals: readonly Removal[], signal: AbortSignal): Promise<void> {
    for (const removal of removals) await this.#inTurn(removal.name, () => this.#removals.drop(removal), signal);
  }

  /** The one of that name, made where there is none. Throws InvalidArgument for what cannot be. */
  async create(request: VolumeRequest, signal: AbortSignal): Promise<Volume> {
    const ownName = Buffer.from(this.#options.random.bytes(32)).toString("hex");
    const named = request.name === "" ? anonymous(request, ownName) : request;
    const { name } = await this.#inTurn(named.name, () => this.#need(named, ""), signal);
    return this.get(name);
  }

  /** By name. */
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
    await this.#inTurn(name, () => this.#takeOut(this.#find(name), signal), signal);
  }

  /** Of what it holds; of one that something is mounted on 0, for that stays where it is. */
  async sizeBytes({ mountpoint, options }: Volume, signal: AbortSignal): Promise<number> {
    return volumeMount(options) === undefined ? folderBytes(mountpoint, signal) : 0;
  }

  /** Removes those of them that no container uses, and tells of each what it held. */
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
        // Somebody was faster: it is gone, or in use.
        if (!isSwarmError(error, "NotFound", "FailedPrecondition")) throw error;
      }
    }
  }

  /** Undefined: there is no such volume. */
  optionsOf(name: string): VolumeRecord["options"] | undefined {
    return this.#volumes.get(name)?.options;
  }

  /** What containers see of a volume. */
  folderOf(name: string): string {
    return join(this.#path(name), DATA);
  }

  /** A user that is no task: it counts until `forget` or the daemon's end, and `reconcile` leaves it alone. */
  keep(user: VolumeUser): void {
    this.#users.keep(user);
  }

  /**
   * Readies the volumes of a container, and keeps them until `forget`. Answers the folders to mount, in the order of `uses`. What it made
   * when it rejects goes with `release` and `forget`, too.
   */
  async hold({ containerId, required = [], task, uses }: HoldRequest, signal: AbortSignal): Promise<readonly string[]> {
    if (uses.length === 0) return [];
    const named = uses.map((use) => (use.name === "" ? anonymous(use, ownName(containerId, use.target)) : use));
    const volumes = named.map(({ name }) => name);
    await this.#users.put({ containerId, task, volumes, hasEnded: false });
    for (const name of required) await this.#inTurn(name, () => this.#require(name), signal);
    for (const [index, use] of named.entries()) {
      const owner = uses[index]?.name === "" ? containerId : "";
      await this.#inTurn(use.name, () => this.#ready(use, owner, signal), signal);
    }
    return volumes.map((name) => this.folderOf(name));
  }

  /** The container has ended: what was mounted for it alone is mounted no longer. Idempotent. */
  async release(containerId: string, signal: AbortSignal): Promise<void> {
    const user = this.#users.get(containerId);
    if (user === undefined || user.hasEnded) return;
    this.#users.leave(containerId);
    for (const name of new Set(user.volumes)) await this.#unmountIfUnused(name, signal);
    await this.#users.put({ ...user, hasEnded: true });
  }

  /** Unmounts what the last daemon had mounted for a copy or an export. Call it once all users are known. */
  async unmountUnused(signal: AbortSignal): Promise<void> {
    for (const { name, options } of [...this.#volumes.values()])
      if (volumeMount(options) !== undefined) await this.#unmountIfUnused(name, signal);
  }

  /** The container is removed, and the volumes without a name that it had and nobody else uses. Idempotent. */
  async forget(containerId: string, signal: AbortSignal): Promise<void> {
    await this.release(containerId, signal);
    await this.#users.remove(containerId);
    const own = [...this.#volumes.values()].filter((record) => record.containerId === containerId);
    for (const { name } of own) if (this.#users.of(name).length === 0) await this.remove(name, signal);
  }

  /** Lets go of what belongs to none of these containers. */
  async reconcile(containerIds: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
    const owners = [...this.#volumes.values()].map((record) => record.containerId).filter((id) => id !== "");
    for (const id of new Set([...this.#users.ids(), ...owners])) {
      if (containerIds.has(id)) continue;
      try {
        await this.forget(id, signal);
      } catch (error) {
        signal.throwIfAborted();
        this.#options.logger.error("cannot clear away the volumes of a container that is gone", {
          container: id,
          error: errorText(error),
        });
      }
    }
  }

  /** Does something with a volume that nobody else does anything with. Who gives up is not kept by a disk or a server that hangs. */
  #inTurn<T>(name: string, action: () => Promise<T>, signal: AbortSignal): Promise<T> {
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

  /** Throws FailedPrecondition if the volume is gone although nobody removed it. */
  async #require(name: string): Promise<void> {
    checkVolumeName(name);
    await this.#reread(name);
    if (this.#volumes.has(name) ? await hasDataFolder(this.#path(name)) : this.#removals.wasRequested(name)) return;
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
    return this.#inTurn(name, unmount, signal);
  }

  async #ready(use: VolumeUse, owner: string, signal: AbortSignal): Promise<void> {
    const record = await this.#need(use, owner);
    const path = this.#path(use.name);
    await this.#content.mount(record, path, signal);
    await this.#content.fill(record, { path, scratch: this.#temporary(), image: use.image }, signal);
  }

  /** As it is where it exists, whatever else is asked for: so does Docker. */
  async #need(request: VolumeRequest, containerId: string): Promise<VolumeRecord> {
    const { driver, labels, name, options } = request;
    const existing = this.#volumes.get(name);
    checkVolumeDriver(driver);
    if (existing !== undefined) return existing;
    checkVolumeName(name);
    volumeMount(options);
    if (this.#volumes.size >= VOLUMES_MAX)
      throw new SwarmError(
        "ResourceExhausted",
        `this node has ${VOLUMES_MAX} volumes; remove some with "tsswarm volume prune"`,
      );
    const record: VolumeRecord = { name, labels, options, createdAtMs: this.#options.clock.now(), containerId };
    try {
      await makeVolume(record, { path: this.#path(name), temporary: this.#temporary() });
    } catch (error) {
      throw notMade(error, this.#path(name));
    }
    this.#volumes.set(name, record);
    this.#removals.created(name);
    if (!isAnonymous(record)) this.changed.raise();
    this.#options.onChange?.({ action: "create", name });
    return record;
  }

  /** After it the volume does not exist; what it held goes by and by. */
  async #takeOut(record: VolumeRecord, signal: AbortSignal): Promise<void> {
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

  /** Frees the path at once; the files are deleted in the background. */
  async #discard(path: string): Promise<void> {
    const rest = this.#temporary();
    await rename(path, rest);
    this.#clear(rest);
  }

  /** Removes what belongs to no volume any more, one after the other: it may take long, and nobody waits for it. */
  #clear(path: string): void {
    this.#lock
      .run(TMP, () => removeTree(path))
      .catch((error: unknown) => {
        this.#options.logger.warn(
          "what a removed volume held is not gone yet; the next start of the daemon tries again",
          {
            path,
            error: errorText(error),
          },
        );
      });
  }

  #find(name: string): VolumeRecord {
    const record = this.#volumes.get(name);
    if (record === undefined) throw new SwarmError("NotFound", `get ${name}: no such volume`);
    return record;
  }

  #show(record: VolumeRecord, containers = 0): Volume {
    return { ...record, mountpoint: this.folderOf(record.name), containers };
  }

  #path(name: string): string {
    return join(this.#options.dir, name);
  }

  #temporary(): string {
    return join(this.#options.dir, TMP, Buffer.from(this.#options.random.bytes(8)).toString("hex"));
  }
}

function anonymous<T extends VolumeRequest>(request: T, name: string): T {
  return { ...request, name, labels: { ...request.labels, [ANONYMOUS_LABEL]: "" } };
}

/** Those that ended are named where no other is in the way. */
function inUse(name: string, users: readonly VolumeUser[]): SwarmError {
  const running = users.filter(({ hasEnded }) => !hasEnded).map(({ task }) => task);
  const tasks = running.length > 0 ? running : users.map(({ task }) => `${task}, ended`);
  return new SwarmError("FailedPrecondition", `remove ${name}: volume is in use - [${tasks.join(", ")}]`);
}

/** Always the same, so that a container that is made again finds it, or takes it away. */
export function ownName(containerId: string, target: string): string {
  return createHash("sha256").update(`tsswarm volume ${containerId} ${target}`).digest("hex");
}

function notMade(error: unknown, path: string): unknown {
  const { code } = error as NodeJS.ErrnoException;
  if (code !== "ENOTEMPTY" && code !== "EEXIST") return diskError(error, path);
  return new SwarmError(
    "FailedPrecondition",
    `${path} is there and is no volume: its volume.json is damaged; move the folder away, or mend the file`,
    { cause: error },
  );
}
