// Assembles a manager's history from its recorder, writer, fetcher and reader. File errors never stop the manager.

import type { Clock } from "../../../proto/base/clock.ts";
import { Group } from "../../../proto/base/task-group.ts";
import type { IndexRange, SegmentBlock } from "../../../proto/gen/history-segments.ts";
import { type LoggedEntries, loggedChanges } from "../../persistence/replication/storage/logged-changes.ts";
import type { Store } from "../../persistence/store/store.ts";
import { Fetcher, type Source } from "./fetcher.ts";
import { type HistoryDirectory, type LoadedFile, loadFiles } from "./directory.ts";
import { Reader } from "./reader.ts";
import { Recorder } from "./recorder.ts";
import { Segment } from "./segment.ts";
import { Segments } from "./segments.ts";
import type { History } from "./types.ts";
import { Writer } from "./writer.ts";

/** A new file format gets a new directory. */
const SUBDIRECTORY = "history/v1";

export interface HistoryStoreOptions extends Omit<HistoryDirectory, "raftId"> {
  /** The manager's state directory. */
  readonly dir: string;
  readonly clock: Clock;
  readonly store: Store;
  readonly storage: LoggedEntries;
  /** Defaults to 512 MiB. */
  readonly keepBytes?: number;
}

export class HistoryStore {
  readonly #segments: Segments;
  readonly #recorder: Recorder;
  readonly #writer: Writer;
  readonly #fetcher: Fetcher;
  readonly #reader: Reader;

  private constructor(options: HistoryStoreOptions & HistoryDirectory, files: readonly LoadedFile[]) {
    const segments = new Segments(options.keepBytes);
    const onLoss = (): void => {
      this.#recorder.recover();
      this.#fetcher.want();
    };
    const deps = { ...options, segments, onLoss };
    for (const found of files) segments.add(new Segment(deps, found));
    this.#segments = segments;
    this.#writer = new Writer({ ...deps, isCurrent: (segment) => segment === this.#recorder.current });
    this.#fetcher = new Fetcher({ ...deps, writer: this.#writer, onProgress: () => this.#reader.wake() });
    this.#reader = new Reader({ ...deps, isFetching: () => this.#fetcher.isFetching });
    this.#recorder = new Recorder({
      ...deps,
      logged: (range) => loggedChanges(options.storage, range),
      onRecord: (sizeBytes) => {
        this.#writer.recorded(sizeBytes);
        this.#reader.wake();
      },
    });
    this.#recorder.restored();
    options.store.recordTo(this.#recorder);
  }

  /**
   * Call this before the log fills the store, so that replaying the log records entries that a crash left unwritten.
   */
  static async open(options: HistoryStoreOptions): Promise<HistoryStore> {
    const { dir, storage } = options;
    const inDir = { ...options, dir: `${dir}/${SUBDIRECTORY}`, raftId: storage.meta.raftId };
    return new HistoryStore(inDir, await loadFiles(inDir, storage.lastIndex()));
  }

  get history(): History {
    return this.#reader;
  }

  /** Writes segments and fetches missing ones until the signal aborts. */
  async run(sources: () => readonly Source[], signal: AbortSignal): Promise<void> {
    const group = new Group(signal);
    group.spawn((stop) => this.#writer.run(stop));
    group.spawn((stop) => this.#fetcher.run(sources, stop));
    await group.join();
  }

  /** Serves HistorySegments.Fetch to another manager. */
  async *serve(range: IndexRange): AsyncGenerator<SegmentBlock, void> {
    const segment = this.#segments.within(range);
    if (segment === undefined) return;
    await this.flush();
    for await (const block of segment.blocks()) {
      yield block;
      if ((block.span?.lastIndex ?? 0) >= range.upTo) return;
    }
  }

  /** Writes buffered entries, if the disk allows it. */
  flush(): Promise<void> {
    return this.#writer.flush();
  }

  /** Encrypts the key ring as the lock now requires, and stops appending under the keys in it. Throws disk errors. */
  async rewrap(): Promise<void> {
    await this.#writer.rewriteKeys();
    this.#recorder.cut();
    await this.flush();
  }

  /** Stop `run` and the log first. */
  close(): Promise<void> {
    this.#reader.close();
    return this.flush();
  }
}
