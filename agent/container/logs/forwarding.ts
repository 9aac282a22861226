// Sends one container's log to its collector. The shim's files are the buffer, so the container never waits. Lines that
// are rotated away before they are sent are counted as dropped, and the collector is told how many.

import { basename, join } from "node:path";
import { LogReader, type NumberedLine, resumeLog } from "../../../native/index.ts";
import { Backoff } from "../../../proto/base/backoff.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { writeAtomic } from "../../../proto/base/durable.ts";
import { errorText } from "../../../proto/base/errors.ts";
import { readJsonFile } from "../../../proto/base/json-file.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { Random } from "../../../proto/base/random.ts";
import { retry } from "../../../proto/base/retry.ts";
import { LOG_FILE } from "../files.ts";
import { type Collector, formatterOf } from "./collector.ts";
import { type Connection, openConnection } from "./connection.ts";
import { LogGrowth } from "./growth.ts";

export interface ForwardingDeps {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly onDropped: (driver: Collector["driver"], lines: number) => void;
}

/** Stored next to the log. It is not synced, so a power failure can repeat lines. */
export interface Progress {
  readonly collector: Collector;
  /** The number of the last line that was sent or counted as dropped. */
  readonly line: number;
  /** Dropped lines that the collector has not been told about. */
  readonly unreported: number;
  /** The container has exited, and `line` is its last line. */
  readonly isDone: boolean;
}

const PROGRESS_FILE = "progress.json";
const ALL = { follow: true, tail: undefined, sinceMs: 0, stdout: true, stderr: true };
const BATCH_LINES = 500;
/** Each batch is followed by a pause proportional to its size, so that noisy containers cannot monopolize the daemon. */
const LINES_PER_MS = 50;
/** The delay before the files are read again, which lets lines accumulate. */
const GATHER_MS = 50;
const RETRY = { firstMs: 100, maxMs: 5_000 } as const;

export function readProgress(dir: string): Promise<Progress | undefined> {
  return readJsonFile(join(dir, PROGRESS_FILE), { bestEffort: true });
}

export class Forwarding {
  readonly #deps: ForwardingDeps;
  readonly #dir: string;
  readonly #backoff: Backoff;
  readonly #growth = new LogGrowth();
  #progress: Progress;
  #connection: Connection | undefined;

  constructor(deps: ForwardingDeps, dir: string, progress: Progress) {
    this.#deps = deps;
    this.#dir = dir;
    this.#progress = progress;
    this.#backoff = new Backoff({ ...RETRY, random: deps.random });
  }

  get progress(): Progress {
    return this.#progress;
  }

  /** Signals that the container has stopped writing. */
  end(): void {
    this.#growth.end();
  }

  /** Resolves when the container has exited and its last line is sent, or on abort. Retries until then. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#deps;
    const onRetry = (error: unknown): void => {
      if (this.#backoff.tries === 1)
        logger.warn("cannot send a container's log; retrying", { ...this.#names(), error: errorText(error) });
    };
    await retry({ clock, signal, delay: this.#backoff, onRetry }, async () => {
      if (!this.#progress.isDone && !signal.aborted) await this.#attempt(signal);
    }).catch((error: unknown) => {
      if (error !== signal.reason) throw error;
    });
  }

  /** Counts the unsent lines as dropped. Requires that `run` has resolved and the container has exited. */
  async abandon(): Promise<void> {
    if (!this.#progress.isDone) this.#dropUntil(await resumeLog(join(this.#dir, LOG_FILE)));
  }

  async save(): Promise<void> {
    await writeAtomic(join(this.#dir, PROGRESS_FILE), JSON.stringify(this.#progress), { sync: false });
  }

  async #attempt(signal: AbortSignal): Promise<void> {
    const reader = new LogReader(ALL, () => join(this.#dir, LOG_FILE));
    try {
      this.#dropUntil(await reader.beginNear(this.#progress.line + 1));
      // Connect first, so that an absent collector costs no reading.
      if (this.#backoff.tries > 0) await this.#connect(signal);
      const drain = (): Promise<void> => this.#drain(reader, signal);
      while (await this.#growth.round(this.#dir, drain, signal)) await this.#deps.clock.sleep(GATHER_MS, signal);
      await this.#connection?.end?.(signal);
      this.#progress = { ...this.#progress, isDone: true };
    } finally {
      this.#connection?.close();
      this.#connection = undefined;
      await reader.close();
      await this.#trySave();
    }
  }

  /** Sends everything written so far. */
  async #drain(reader: LogReader, signal: AbortSignal): Promise<void> {
    for (let records = await reader.next(); records !== undefined; records = await reader.next()) {
      signal.throwIfAborted();
      const lines = records.filter((each) => each.kind === "line").filter(({ number }) => number > this.#progress.line);
      if (lines.length === 0) continue;
      while (lines.length > 0) await this.#send(takeRun(lines), signal);
      await this.#trySave();
    }
  }

  async #send(lines: readonly NumberedLine[], signal: AbortSignal): Promise<void> {
    const format = formatterOf(this.#progress.collector);
    const [first] = lines;
    if (first === undefined) return;
    this.#dropUntil(first.number);
    const connection = await this.#connect(signal);
    if (this.#progress.unreported > 0) {
      const data = Buffer.from(`tsswarm: ${this.#progress.unreported} log lines are missing here`);
      await connection.send([format({ ...first, data, stderr: true, partial: false }) ?? data], signal);
      this.#progress = { ...this.#progress, unreported: 0 };
    }
    const pending = lines.flatMap((line) => {
      const message = format(line);
      return message === undefined ? [] : [{ message, number: line.number }];
    });
    while (pending.length > 0) {
      const messages = pending.map(({ message }) => message);
      const sent = pending.splice(0, await connection.send(messages, signal));
      this.#progress = { ...this.#progress, line: sent.at(-1)?.number ?? this.#progress.line };
      this.#backoff.reset();
    }
    this.#progress = { ...this.#progress, line: first.number + lines.length - 1 };
    if (lines.length >= LINES_PER_MS) await this.#deps.clock.sleep(Math.floor(lines.length / LINES_PER_MS), signal);
  }

  async #connect(signal: AbortSignal): Promise<Connection> {
    return (this.#connection ??= await openConnection(this.#progress.collector, this.#deps.clock, signal));
  }

  #dropUntil(number: number): void {
    const { collector, line, unreported } = this.#progress;
    const lines = number - line - 1;
    if (lines <= 0) return;
    this.#progress = { ...this.#progress, line: number - 1, unreported: unreported + lines };
    this.#deps.onDropped(collector.driver, lines);
    if (unreported === 0) this.#deps.logger.warn("dropped log lines that were not sent", { ...this.#names(), lines });
  }

  /** A full disk must not stop forwarding. */
  async #trySave(): Promise<void> {
    await this.save().catch((error: unknown) =>
      this.#deps.logger.debug("failed to save a log's progress", { ...this.#names(), error: errorText(error) }),
    );
  }

  #names(): Readonly<Record<string, string>> {
    return { container: basename(this.#dir), driver: this.#progress.collector.driver };
  }
}

/** Removes and returns the first lines that have consecutive numbers. */
function takeRun(lines: NumberedLine[]): NumberedLine[] {
  const first = lines[0]?.number ?? 0;
  const end = lines.findIndex(({ number }, index) => index === BATCH_LINES || number !== first + index);
  return lines.splice(0, end < 0 ? lines.length : end);
}
