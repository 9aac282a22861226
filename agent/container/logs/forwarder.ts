// Owns the logs of containers that use the journald or syslog driver, one directory each. A log outlives its container
// until it is sent, so that removal never waits for a collector. Beyond the limits below, it is counted as dropped.

import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { type ChildAbort, childSignal } from "../../../proto/base/abort.ts";
import { AssertionError } from "../../../proto/base/assert.ts";
import { errorText } from "../../../proto/base/errors.ts";
import { directoryBytes } from "../../volume/size.ts";
import type { Collector } from "./collector.ts";
import { Forwarding, type ForwardingDeps, type Progress, readProgress } from "./forwarding.ts";

export interface ForwarderOptions extends Omit<ForwardingDeps, "onDropped"> {
  readonly dir: string;
  /** Aborts when the daemon stops. */
  readonly signal: AbortSignal;
}

interface Entry {
  readonly forwarding: Forwarding;
  readonly stop: ChildAbort;
  /** Resolves when nothing uses the directory. */
  over: Promise<void>;
}

const ORPHANS = { logs: 1_000, bytes: 268_435_456, ageMs: 3_600_000 } as const;

export class LogForwarder {
  /** Since the daemon started. */
  readonly droppedLines: Record<Collector["driver"], number> = { journald: 0, syslog: 0 };
  readonly #options: ForwarderOptions;
  readonly #entries = new Map<string, Entry>();
  /** The sizes of logs whose container is removed, oldest first. */
  readonly #orphans = new Map<Entry, number>();

  constructor(options: ForwarderOptions) {
    this.#options = options;
  }

  /** Returns the directory in which the container's next run must write its log. */
  async begin(id: string, collector: Collector): Promise<string> {
    const before = this.#entries.get(id);
    before?.stop.abort();
    await before?.over;
    const dir = this.dirOf(id);
    const { line = 0, unreported = 0 } = this.#entries.get(id)?.forwarding.progress ?? {};
    const progress = { collector, line, unreported, isDone: false };
    await mkdir(dir, { recursive: true, mode: 0o700 });
    await this.#forwarding(id, progress).save();
    this.#start(id, progress);
    return dir;
  }

  /** Continues an earlier daemon's work. */
  async resume(id: string): Promise<void> {
    const progress = await readProgress(this.dirOf(id));
    if (progress !== undefined) this.#start(id, progress);
  }

  /** Signals that the container has stopped writing. */
  end(id: string): void {
    this.#entries.get(id)?.forwarding.end();
  }

  /** Deletes the log in the background, once it is sent. */
  async remove(id: string): Promise<void> {
    const entry = this.#entries.get(id);
    if (entry === undefined) return rm(this.dirOf(id), { recursive: true, force: true });
    if (this.#orphans.has(entry)) return;
    const size = await directoryBytes(this.dirOf(id), this.#options.signal);
    this.#orphans.set(entry, size);
    let [logs, bytes] = [0, 0];
    for (const [older, olderSize] of [...this.#orphans].reverse())
      if ((++logs > ORPHANS.logs || (bytes += olderSize) > ORPHANS.bytes + size) && older !== entry) older.stop.abort();
    entry.forwarding.end();
    entry.over = this.#clear(id, { ...entry }).finally(() => this.#orphans.delete(entry));
  }

  dirOf(id: string): string {
    return join(this.#options.dir, id);
  }

  async #clear(id: string, { forwarding, over, stop }: Entry): Promise<void> {
    const { clock, logger, signal } = this.#options;
    const cancel = clock.after(ORPHANS.ageMs, () => stop.abort());
    await over.finally(cancel);
    if (signal.aborted) return;
    try {
      await forwarding.abandon();
      await rm(this.dirOf(id), { recursive: true, force: true });
    } catch (error) {
      if (error instanceof AssertionError) throw error;
      logger.warn("failed to delete the log of a removed container", { container: id, error: errorText(error) });
    }
    this.#entries.delete(id);
  }

  #forwarding(id: string, progress: Progress): Forwarding {
    const onDropped: ForwardingDeps["onDropped"] = (driver, lines) => void (this.droppedLines[driver] += lines);
    return new Forwarding({ ...this.#options, onDropped }, this.dirOf(id), progress);
  }

  #start(id: string, progress: Progress): void {
    const forwarding = this.#forwarding(id, progress);
    const stop = childSignal(this.#options.signal);
    this.#entries.set(id, { forwarding, stop, over: forwarding.run(stop.signal).finally(() => stop.release()) });
  }
}
