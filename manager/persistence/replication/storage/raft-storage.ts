// Raft's storage: the log and hard state on disk (wal.ts), an in-memory copy that the core reads, and the snapshots.
// Appends and installs must not overlap, but snapshots can be written and received concurrently.

import {
  type Entry,
  type HardState,
  type Index,
  type LogReader,
  MemoryStorage,
  type RaftId,
  type SnapshotRef,
  type Term,
  confStateHas,
} from "raft-ts";
import { assert, defined } from "../../../../proto/base/assert.ts";
import { type Disk, diskErrorCode } from "../../../../proto/base/disk.ts";
import { SwarmError, exhausted, isSwarmError, notFound } from "../../../../proto/base/errors.ts";
import type { Logger } from "../../../../proto/base/log.ts";
import type { Random } from "../../../../proto/base/random.ts";
import { type Membership, NO_MEMBERSHIP } from "../membership.ts";
import { type StorageMeta, encodeBatch, encodeHead, encodeInstalled } from "./payload.ts";
import { splitWork } from "./raft-storage-batch.ts";
import { LogReplay, entriesProblem, hardProblem } from "./raft-storage-replay.ts";
import { RecordType } from "./record.ts";
import { KeyRing, type KeyRingOptions } from "./key-ring.ts";
import type { SnapshotMeta } from "./snapshot-file.ts";
import { type LoadedSnapshot, type SnapshotFile, SnapshotDirectory } from "./snapshot-directory.ts";
import { type AppendResult, SEGMENT_BYTES, Wal, type WalHead, type WalOptions, type WalWrite } from "./wal.ts";
import { damagedLogError, unwritableLogError } from "./wal-errors.ts";

export type { StorageMeta } from "./payload.ts";
export type { SnapshotMeta } from "./snapshot-file.ts";
export type { AppendResult } from "./wal.ts";

/** Trailing entries that are retained for followers that lag slightly. */
const KEPT_ENTRIES = 500;
const NO_DATA = new Uint8Array(0);

export interface RaftStorageOptions {
  readonly disk: Disk;
  /** The manager's state directory, which contains `wal/`, `snap/` and `keys.json`. */
  readonly dir: string;
  readonly logger: Logger;
  /** Generates keys, so it must be cryptographically secure in production. */
  readonly random: Random;
  readonly lock?: KeyRingOptions["lock"];
  /** Defaults to 16 MiB. */
  readonly segmentBytes?: number;
  /** Trailing entries that are retained even if a snapshot covers them. Defaults to 500. */
  readonly keptEntries?: number;
}

/** One write requested by the core. */
export interface StorageWork {
  /** Null if unchanged. */
  readonly hard: HardState | null;
  /** These replace existing entries from their first index on. */
  readonly entries: readonly Entry[];
}

export interface FirstState {
  readonly meta: StorageMeta;
  readonly hard: HardState;
  readonly entries: readonly Entry[];
  /** The state that the entries follow. If unset, they start at index 1. */
  readonly snapshot?: { readonly meta: SnapshotMeta; readonly pieces: Iterable<Uint8Array> };
}

interface Parts {
  readonly keys: KeyRing;
  readonly snapshotDir: SnapshotDirectory;
  readonly replay: LogReplay;
}

export class RaftStorage implements LogReader {
  readonly meta: StorageMeta;
  readonly #options: RaftStorageOptions;
  readonly #memory: MemoryStorage;
  readonly #keys: KeyRing;
  readonly #snapshotDir: SnapshotDirectory;
  #wal: Wal | undefined;
  #hard: HardState;
  #newest: SnapshotMeta | undefined;
  /** The snapshot that was read at startup, cached until its first use. */
  #loaded: LoadedSnapshot | undefined;
  /** Serializes local snapshots, the compaction that follows them, and key changes. Never rejects. */
  #saving: Promise<unknown> = Promise.resolve();

  private constructor(options: RaftStorageOptions, { keys, snapshotDir, replay }: Parts) {
    this.#keys = keys;
    this.#options = options;
    this.#snapshotDir = snapshotDir;
    this.#memory = replay.memory;
    this.#hard = replay.hard;
    this.meta = defined(replay.meta, "the log's first record");
  }

  /**
   * Reads the log and the latest snapshot. Returns undefined if the directory has no log. Throws FailedPrecondition,
   * without changing anything, if the log is corrupt, and Unavailable if it is not writable.
   */
  static async open(options: RaftStorageOptions, signal: AbortSignal): Promise<RaftStorage | undefined> {
    return withDiskErrorContext(options, () => RaftStorage.#open(options, signal));
  }

  static async #open(options: RaftStorageOptions, signal: AbortSignal): Promise<RaftStorage | undefined> {
    signal.throwIfAborted();
    const keys = await KeyRing.open(options);
    const snapshotDir = openSnapshotDir(options, keys);
    const walOptions = walOptionsOf(options, keys);
    if (!(await Wal.exists(walOptions))) {
      await refuseOrphans(snapshotDir, walOptions.dir);
      return undefined;
    }
    const replay = new LogReplay();
    let storage: RaftStorage | undefined;
    const head = (): WalHead => defined(storage, "the storage").#head();
    const onEnd = async (): Promise<void> => {
      const detail = replay.problem();
      if (detail !== undefined) throw damagedLogError({ path: walOptions.dir, detail });
      storage = new RaftStorage(options, { keys, snapshotDir, replay });
      await storage.#loadNewest(walOptions.dir);
    };
    const wal = await Wal.open(
      walOptions,
      { signal, onHead: (bytes) => replay.onHead(bytes), onRecord: (record) => replay.onRecord(record), onEnd },
      head,
    );
    const opened = defined<RaftStorage>(storage, "the storage");
    opened.#wal = wal;
    await snapshotDir.settle();
    return opened;
  }

  /** Creates a log atomically. Throws AlreadyExists if there is one, and Unavailable if it cannot be written. */
  static async create(options: RaftStorageOptions, first: FirstState, signal: AbortSignal): Promise<RaftStorage> {
    return withDiskErrorContext(options, () => RaftStorage.#create(options, first, signal));
  }

  static async #create(options: RaftStorageOptions, first: FirstState, signal: AbortSignal): Promise<RaftStorage> {
    signal.throwIfAborted();
    const keys = await KeyRing.open(options);
    const snapshotDir = openSnapshotDir(options, keys);
    const walOptions = walOptionsOf(options, keys);
    if (await Wal.exists(walOptions))
      throw new SwarmError("AlreadyExists", `a manager's log already exists in ${walOptions.dir}`);
    await refuseOrphans(snapshotDir, walOptions.dir);
    await snapshotDir.settle();
    await snapshotDir.tidy();
    const { snapshot, meta } = first;
    // A received snapshot counts only once a log refers to it, so a crash before that leaves no state behind.
    if (snapshot !== undefined)
      await snapshotDir.write(snapshot.meta, { pieces: snapshot.pieces, isReceived: true, signal });
    const base = { index: snapshot?.meta.index ?? 0, term: snapshot?.meta.term ?? 0 };
    const hard = { ...first.hard, commit: Math.max(first.hard.commit, base.index) };
    const head = encodeHead({ meta, hard: { ...hard, commit: base.index }, base });
    const payloadBytesMax = Wal.payloadBytesMax(walOptions.segmentBytes);
    const works = splitWork({ hard, entries: first.entries }, { payloadBytesMax, commit: base.index });
    const firstIndex = base.index + 1;
    await Wal.create(walOptions, { head: { firstIndex, payload: head }, writes: works.map(entriesWrite) });
    return defined(await RaftStorage.open(options, signal), "the newly created log");
  }

  /** The membership in the latest snapshot. */
  get membership(): Membership {
    return this.#newest?.membership ?? NO_MEMBERSHIP;
  }

  /** The index of the latest snapshot, or 0 if there is none. */
  get snapshotIndex(): Index {
    return this.#newest?.index ?? 0;
  }

  initialState(): { readonly hard: HardState; readonly conf: Membership["conf"] } {
    return { hard: this.#hard, conf: this.membership.conf };
  }

  firstIndex(): Index {
    return this.#memory.firstIndex();
  }

  lastIndex(): Index {
    return this.#memory.lastIndex();
  }

  term(index: Index): Term | "compacted" | "unavailable" {
    return this.#memory.term(index);
  }

  entries(lo: Index, hi: Index, maxBytes: number): readonly Entry[] | "compacted" {
    return this.#memory.entries(lo, hi, maxBytes);
  }

  /** Also returns "unavailable" if the peer is not in the latest snapshot's membership, so that a new one is taken. */
  snapshot(forPeer: RaftId): SnapshotRef | "unavailable" {
    if (this.#newest === undefined || !confStateHas(this.#newest.membership.conf, forPeer)) return "unavailable";
    return snapshotRef(this.#newest);
  }

  /** Loads the latest snapshot, if there is one. */
  async loadSnapshot(): Promise<LoadedSnapshot | undefined> {
    const loaded = this.#loaded;
    this.#loaded = undefined;
    if (loaded !== undefined && loaded.meta.index === this.#newest?.index) return loaded;
    const file = this.#newest === undefined ? undefined : this.#snapshotDir.findUsable(this.#newest.index);
    return file === undefined ? undefined : this.#snapshotDir.load(file);
  }

  /**
   * Writes durably with one record and one sync, or several if the work is too large for a record. After "full", the
   * same work can be retried. Throws Unavailable if the outcome is unknown, after which no more writes are possible.
   */
  async append(work: StorageWork): Promise<AppendResult> {
    this.#check(work);
    for (const part of splitWork(work, { payloadBytesMax: this.#payloadBytesMax, commit: this.#hard.commit })) {
      const result = await this.#log.append(entriesWrite(part));
      if (result.kind === "full") return result;
      this.#memory.append(part.entries);
      this.#hard = part.hard ?? this.#hard;
    }
    return { kind: "durable" };
  }

  /**
   * Writes a local snapshot at an index in the log, then removes all but one older snapshot and compacts the log. Does
   * nothing if a newer snapshot was installed meanwhile. On a disk error it throws and changes nothing.
   */
  saveSnapshot(meta: SnapshotMeta, pieces: Iterable<Uint8Array>): Promise<void> {
    return this.#inTurn(() => this.#save(meta, pieces));
  }

  /** Encrypts everything from now on with a new key. */
  retireKeys(): Promise<void> {
    return this.#inTurn(() => this.#keys.retire());
  }

  /**
   * Removes the files under retired keys, and then those keys. Returns false while some are needed, which is until a
   * snapshot covers an entry that was appended after `retireKeys`.
   */
  dropRetired(): Promise<boolean> {
    return this.#inTurn(async () => {
      if (!this.#snapshotDir.isNewestLive) return false;
      await this.#log.dropThrough(this.snapshotIndex);
      if (this.#log.hasRetired || !(await this.#snapshotDir.dropRetired())) return false;
      await this.#keys.dropRetired();
      return true;
    });
  }

  #inTurn<T>(action: () => Promise<T>): Promise<T> {
    const done = this.#saving.then(action);
    this.#saving = Promise.allSettled([done]);
    return done;
  }

  /** Yields a stored snapshot in chunks of at most 256 KiB. Throws NotFound if it has been removed. */
  async *readSnapshot(index: Index): AsyncGenerator<Uint8Array, void, undefined> {
    const file = this.#snapshotDir.findUsable(index);
    if (file === undefined) throw snapshotNotFound(index);
    yield* this.#snapshotDir.stream(file);
  }

  /**
   * Durably stores a peer's snapshot, which has no effect until installSnapshot(). On an abort, stream error or disk
   * error, it throws and leaves nothing behind. `chunks` must end soon after the signal aborts.
   */
  async receiveSnapshot(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    await this.#snapshotDir.write(meta, { pieces: chunks, isReceived: true, signal });
  }

  /**
   * Replaces the entire log with the received snapshot and the entries that follow it, and returns the snapshot's
   * state. Throws ResourceExhausted if the disk is full (safe to retry), Unavailable as append() does, NotFound if no
   * such snapshot was received, and FailedPrecondition if it is corrupt.
   */
  async installSnapshot(work: StorageWork & { readonly meta: SnapshotMeta }): Promise<{ readonly bytes: Uint8Array }> {
    const position = { index: work.meta.index, term: work.meta.term };
    const file = this.#snapshotDir.findWaiting(position);
    if (file === undefined) throw snapshotNotFound(position.index);
    const { meta, bytes } = await this.#snapshotDir.load(file);
    assert(position.index >= this.#memory.firstIndex(), "an installed snapshot is newer than the ones before");
    const hard = { ...(work.hard ?? this.#hard), commit: Math.max((work.hard ?? this.#hard).commit, position.index) };
    const problem = hardProblem(this.#hard, hard);
    assert(problem === undefined, `a snapshot's hard state ${problem}`);
    const limits = { payloadBytesMax: this.#payloadBytesMax, commit: position.index };
    const [head, ...rest] = splitWork({ hard, entries: work.entries }, limits);
    const batch = defined(head, "the hard state");
    const top = Math.max(position.index, batch.entries.at(-1)?.index ?? 0);
    const payload = encodeInstalled({ position, batch });
    const result = await this.#log.append({ type: RecordType.SNAPSHOT_INSTALLED, payload, top });
    if (result.kind === "full") throw exhausted(result.reason);
    this.#snapshotDir.install(file);
    this.#newest = meta;
    this.#loaded = undefined;
    this.#memory.applySnapshot(snapshotRef(meta));
    this.#memory.append(batch.entries);
    this.#hard = batch.hard ?? hard;
    for (const part of rest) {
      const appended = await this.append(part);
      if (appended.kind === "full") throw exhausted(appended.reason);
    }
    await this.#snapshotDir.tidy();
    return { bytes };
  }

  /** Waits for any local snapshot in progress and closes the files. No append may be in progress. */
  async close(): Promise<void> {
    await this.#saving;
    await this.#log.close();
  }

  get #log(): Wal {
    return defined(this.#wal, "the open log");
  }

  get #payloadBytesMax(): number {
    return Wal.payloadBytesMax(this.#options.segmentBytes ?? SEGMENT_BYTES);
  }

  #head(): WalHead {
    const index = this.#memory.lastIndex();
    const term = this.#memory.term(index);
    assert(typeof term === "number", "the last entry's term is known");
    const payload = encodeHead({ meta: this.meta, hard: this.#hard, base: { index, term } });
    return { firstIndex: index + 1, payload };
  }

  #check({ hard, entries }: StorageWork): void {
    const problem = entriesProblem(this.#memory, entries) ?? hardProblem(this.#hard, hard);
    assert(problem === undefined, `the append ${problem}`);
    const last = entries.at(-1)?.index ?? this.#memory.lastIndex();
    assert((hard ?? this.#hard).commit <= last, `entry ${(hard ?? this.#hard).commit} is committed and not in the log`);
  }

  async #save(meta: SnapshotMeta, pieces: Iterable<Uint8Array>): Promise<void> {
    if (meta.index <= this.snapshotIndex || meta.index < this.#memory.firstIndex()) return;
    assert(this.#memory.term(meta.index) === meta.term, "a snapshot is of an entry that is in the log");
    const file = await this.#snapshotDir.write(meta, { pieces, isReceived: false, signal: undefined });
    if (this.#memory.term(meta.index) === meta.term && meta.index > this.snapshotIndex) {
      this.#snapshotDir.use(file);
      this.#newest = meta;
      this.#loaded = undefined;
      this.#memory.setSnapshot(snapshotRef(meta));
      await this.#compact();
    }
    await this.#snapshotDir.tidy();
  }

  /** Drops the entries that the older of the two snapshots covers, except for the trailing ones. */
  async #compact(): Promise<void> {
    const [older, newest] = this.#snapshotDir.usable;
    if (older === undefined || newest === undefined) return;
    const through = Math.min(older.index, this.#memory.lastIndex() - (this.#options.keptEntries ?? KEPT_ENTRIES));
    if (through >= this.#memory.firstIndex()) this.#memory.compact(through);
    await this.#wal?.dropThrough(through);
  }

  /**
   * Loads the latest intact snapshot that matches the log. Throws FailedPrecondition if the log needs one and there is
   * none.
   */
  async #loadNewest(walDir: string): Promise<void> {
    const base = this.#memory.firstIndex() - 1;
    const last = this.#memory.lastIndex();
    const files = await this.#snapshotDir.list();
    for (const file of files) if (!file.isReceived) checkOwn(file, { memory: this.#memory, walDir });
    const fitting = files.filter((file) => this.#memory.term(file.index) === file.term);
    const newest = await this.#snapshotDir.loadNewest(fitting);
    if (newest === undefined && base > 0) {
      const detail = `the log holds entries ${base + 1} to ${last}, but there is no intact snapshot of entry ${base} or later`;
      throw damagedLogError({ path: this.#snapshotDir.path, detail });
    }
    if (newest === undefined) return;
    const { file, loaded } = newest;
    this.#snapshotDir.keep(fitting.filter((each) => each.index <= file.index));
    this.#newest = loaded.meta;
    this.#loaded = loaded;
    this.#memory.setSnapshot(snapshotRef(loaded.meta));
    // Everything in a snapshot is committed, even if the hard state was not written afterwards.
    this.#hard = { ...this.#hard, commit: Math.max(this.#hard.commit, file.index) };
    await this.#compact();
  }
}

/** Adds the directory and recovery advice to disk errors that occur while opening a log. */
async function withDiskErrorContext<T>({ dir }: RaftStorageOptions, action: () => Promise<T>): Promise<T> {
  try {
    return await action();
  } catch (error) {
    if (isSwarmError(error) || diskErrorCode(error) === "") throw error;
    throw unwritableLogError({ path: dir, error });
  }
}

function openSnapshotDir({ disk, dir, logger, random }: RaftStorageOptions, keys: KeyRing): SnapshotDirectory {
  return new SnapshotDirectory({ disk, dir: `${dir}/snap`, logger, random, keys });
}

function walOptionsOf({ disk, dir, logger, segmentBytes }: RaftStorageOptions, keys: KeyRing): WalOptions {
  return { disk, dir: `${dir}/wal`, logger, segmentBytes: segmentBytes ?? SEGMENT_BYTES, keys };
}

/** A local snapshot without a log means that the log was lost. */
async function refuseOrphans(snapshotDir: SnapshotDirectory, walDir: string): Promise<void> {
  const own = (await snapshotDir.list()).find((file) => !file.isReceived);
  if (own === undefined) return;
  throw damagedLogError({
    path: walDir,
    detail: `it is missing, but there is a snapshot of entry ${own.index} at ${own.path}`,
  });
}

function checkOwn(
  file: SnapshotFile,
  { memory, walDir }: { readonly memory: MemoryStorage; readonly walDir: string },
): void {
  const term = memory.term(file.index);
  // A snapshot that is older than the log is left over from before an install.
  if (term === file.term || term === "compacted") return;
  const has =
    term === "unavailable" ? `it ends at entry ${memory.lastIndex()}` : `entry ${file.index} is of term ${term}`;
  throw damagedLogError({
    path: walDir,
    detail: `${has}, but there is a snapshot of entry ${file.index} of term ${file.term}`,
  });
}

function entriesWrite(work: StorageWork): WalWrite {
  return { type: RecordType.ENTRIES, payload: encodeBatch(work), top: work.entries.at(-1)?.index ?? 0 };
}

function snapshotRef({ index, term, membership }: SnapshotMeta): SnapshotRef {
  return { index, term, conf: membership.conf, data: NO_DATA };
}

function snapshotNotFound(index: Index): SwarmError {
  return notFound(`the snapshot of entry ${index} is not stored on this manager`);
}
