// The snapshot directory. Files are written under a temporary name, synced and renamed, so a final name always refers
// to a complete snapshot. Local snapshots ("snap-") are usable immediately, and received ones ("got-") once the log
// records their install. The two latest usable ones are kept.

import type { Index } from "raft-ts";
import { type Disk, diskErrorCode } from "../../../../proto/base/disk.ts";
import { errorText, isSwarmError } from "../../../../proto/base/errors.ts";
import type { Logger } from "../../../../proto/base/log.ts";
import type { Random } from "../../../../proto/base/random.ts";
import type { LogPosition } from "./payload.ts";
import type { KeyRing } from "./key-ring.ts";
import { type SnapshotMeta, SnapshotReader, writeSnapshot } from "./snapshot-file.ts";

const NAME = /^(snap|got)-([0-9a-f]{14})-([0-9a-f]{14})\.snap$/;
const KEPT = 2;
/** Limit on snapshots that are received but not installed. */
const WAITING_MAX = 2;

export interface SnapshotFile extends LogPosition {
  readonly path: string;
  readonly isReceived: boolean;
  /** Known only for files that were written since the log was opened. */
  readonly keyId?: number;
}

export interface LoadedSnapshot {
  readonly meta: SnapshotMeta;
  readonly bytes: Uint8Array;
}

export interface SnapshotDirectoryOptions {
  readonly disk: Disk;
  readonly dir: string;
  readonly logger: Logger;
  readonly random: Random;
  readonly keys: KeyRing;
}

export class SnapshotDirectory {
  readonly #options: SnapshotDirectoryOptions;
  /** Oldest first. */
  #usable: readonly SnapshotFile[] = [];
  /** Oldest first. */
  #waiting: readonly SnapshotFile[] = [];
  /** Paths of snapshots that are being written. */
  readonly #writing: Set<string> = new Set<string>();
  #drafts = 0;

  constructor(options: SnapshotDirectoryOptions) {
    this.#options = options;
  }

  get path(): string {
    return this.#options.dir;
  }

  /** Oldest first. */
  get usable(): readonly SnapshotFile[] {
    return this.#usable;
  }

  /** Lists all snapshot files, oldest first, without changing anything. */
  async list(): Promise<readonly SnapshotFile[]> {
    const { dir } = this.#options;
    return (await this.#names())
      .flatMap((name) => {
        const [, kind, index, term] = NAME.exec(name) ?? [];
        if (index === undefined || term === undefined) return [];
        const position = { index: Number.parseInt(index, 16), term: Number.parseInt(term, 16) };
        return [{ ...position, path: `${dir}/${name}`, isReceived: kind === "got" }];
      })
      .sort((a, b) => a.index - b.index || a.term - b.term);
  }

  /**
   * Loads the latest intact snapshot among `files` and logs corrupt ones. Also marks the keys of the others as in use.
   */
  async loadNewest(
    files: readonly SnapshotFile[],
  ): Promise<{ readonly file: SnapshotFile; readonly loaded: LoadedSnapshot } | undefined> {
    let newest: { readonly file: SnapshotFile; readonly loaded: LoadedSnapshot } | undefined;
    for (const file of [...files].reverse()) {
      try {
        if (newest === undefined) newest = { file, loaded: await this.load(file) };
        else await (await this.#reader(file)).close();
      } catch (error) {
        if (!isSwarmError(error, "FailedPrecondition")) throw error;
        this.#options.logger.error("skipping a damaged snapshot", { path: file.path, error: error.message });
      }
    }
    return newest;
  }

  /** Loads an entire snapshot. Throws FailedPrecondition if it is corrupt, or ENOENT if it is missing. */
  async load(file: SnapshotFile): Promise<LoadedSnapshot> {
    const reader = await this.#reader(file);
    const pieces: Uint8Array[] = [];
    for await (const piece of reader.pieces()) pieces.push(piece);
    return { meta: reader.meta, bytes: Buffer.concat(pieces) };
  }

  /**
   * Yields the state in chunks of at most 256 KiB. The file may be removed meanwhile, since an open file stays
   * readable.
   */
  async *stream(file: SnapshotFile): AsyncGenerator<Uint8Array, void, undefined> {
    yield* (await this.#reader(file)).pieces();
  }

  /** Sets the usable snapshots. The next tidy() removes the others. */
  keep(usable: readonly SnapshotFile[]): void {
    this.#usable = usable.slice(-KEPT);
  }

  /** Writes a snapshot durably. On failure it tries to remove the partial file. */
  async write(
    meta: SnapshotMeta,
    from: {
      readonly pieces: Iterable<Uint8Array> | AsyncIterable<Uint8Array>;
      readonly isReceived: boolean;
      readonly signal: AbortSignal | undefined;
    },
  ): Promise<SnapshotFile> {
    const { disk, dir, random, keys } = this.#options;
    const { index, term } = meta;
    const path = `${dir}/${from.isReceived ? "got" : "snap"}-${hex(index)}-${hex(term)}.snap`;
    this.#drafts += 1;
    const draft = `${path}.${this.#drafts}.tmp`;
    await disk.makeDir(dir);
    await disk.remove(draft);
    this.#writing.add(path);
    try {
      const key = await keys.current();
      await writeSnapshot({ disk, path: draft, key, random }, { meta, pieces: from.pieces, signal: from.signal });
      await disk.rename({ from: draft, to: path });
      await disk.syncDir(dir);
      const file: SnapshotFile = { index, term, path, isReceived: from.isReceived, keyId: key.id };
      if (from.isReceived)
        this.#waiting = [...this.#waiting.filter((each) => each.path !== path), file].slice(-WAITING_MAX);
      return file;
    } catch (error) {
      await Promise.allSettled([disk.remove(draft)]);
      throw error;
    } finally {
      this.#writing.delete(path);
    }
  }

  /** Finds a snapshot that was received but not installed. */
  findWaiting(position: LogPosition): SnapshotFile | undefined {
    return this.#waiting.find((each) => each.index === position.index && each.term === position.term);
  }

  findUsable(index: Index): SnapshotFile | undefined {
    return this.#usable.find((each) => each.index === index);
  }

  /** Adds a local snapshot to the usable ones. */
  use(file: SnapshotFile): void {
    const others = this.#usable.filter((each) => each.path !== file.path);
    this.#usable = [...others, file].sort((a, b) => a.index - b.index).slice(-KEPT);
  }

  /** Makes an installed snapshot the only usable one, because earlier ones belong to an obsolete log. */
  install(file: SnapshotFile): void {
    this.#usable = [file];
    this.#waiting = this.#waiting.filter((each) => each.index > file.index);
  }

  /** Whether the latest snapshot is under a key that is not retired. */
  get isNewestLive(): boolean {
    const newest = this.#usable.at(-1);
    return newest !== undefined && this.#isLive(newest);
  }

  /** Removes the snapshots under retired keys, unless the latest is one. Returns whether all are gone. */
  async dropRetired(): Promise<boolean> {
    const { disk, dir } = this.#options;
    if (!this.isNewestLive) return false;
    const newest = this.#usable.at(-1)?.index ?? 0;
    this.#usable = this.#usable.filter((file) => this.#isLive(file));
    this.#waiting = this.#waiting.filter((file) => file.index > newest);
    await this.tidy();
    // An earlier removal may not be durable yet.
    await disk.syncDir(dir);
    if (this.#writing.size > 0) return false;
    const names = await this.#names();
    const live = [...this.#usable, ...this.#waiting].filter((file) => this.#isLive(file)).map(({ path }) => path);
    for (const name of names) if (name.endsWith(".snap") && !live.includes(`${dir}/${name}`)) return false;
    return true;
  }

  #isLive({ keyId = 0 }: SnapshotFile): boolean {
    return !this.#options.keys.isRetired(keyId);
  }

  /** Removes snapshots that are not usable, waiting or being written. */
  async tidy(): Promise<void> {
    const { disk, dir, logger } = this.#options;
    try {
      const names = await this.#names();
      const keep = new Set([...[...this.#usable, ...this.#waiting].map((each) => each.path), ...this.#writing]);
      const old = names.map((name) => `${dir}/${name}`).filter((path) => path.endsWith(".snap") && !keep.has(path));
      for (const path of old) await disk.remove(path);
      if (old.length > 0) await disk.syncDir(dir);
    } catch (error) {
      logger.warn("cannot remove an old snapshot", { dir, error: errorText(error) });
    }
  }

  /** Removes partial files left by a crash and syncs the directory. Call it only before the first write. */
  async settle(): Promise<void> {
    const { disk, dir } = this.#options;
    const names = await this.#names();
    for (const name of names) if (name.endsWith(".tmp")) await disk.remove(`${dir}/${name}`);
    if (names.length > 0) await disk.syncDir(dir);
  }

  #reader(file: SnapshotFile): Promise<SnapshotReader> {
    return SnapshotReader.open(this.#options.disk, { path: file.path, keys: this.#options.keys });
  }

  async #names(): Promise<readonly string[]> {
    try {
      return await this.#options.disk.list(this.#options.dir);
    } catch (error) {
      if (diskErrorCode(error) === "ENOENT") return [];
      throw error;
    }
  }
}

function hex(value: number): string {
  return value.toString(16).padStart(14, "0");
}
