// Ships the logs of tasks that use the redis log driver. If a task is removed before its log is fully sent, the files
// are hard-linked into a spool so that removal never waits for Redis. When the spool is full, its oldest logs are
// counted as lost.

import { existsSync } from "node:fs";
import { link, mkdir, readdir, rm, stat } from "node:fs/promises";
import { basename, join } from "node:path";
import { resumeLog } from "../../../native/index.ts";
import { childSignal } from "../../../proto/base/abort.ts";
import { AssertionError } from "../../../proto/base/assert.ts";
import { SwarmError, errorText } from "../../../proto/base/errors.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import type { LoggedTask } from "../../../proto/model/redis/logs.ts";
import { LOG_FILE } from "../../container/files.ts";
import { type Cursor, readCursor } from "./cursor.ts";
import { Shipment, type ShipmentDeps } from "./shipment.ts";

export interface LogShipperOptions extends Omit<ShipmentDeps, "turns"> {
  readonly spoolDir: string;
  /** Aborts when the daemon stops. */
  readonly signal: AbortSignal;
}

interface Running {
  readonly shipment: Shipment;
  readonly over: Promise<void>;
  readonly stop: () => void;
}

const WRITES_MAX = 2;
const SPOOL_LOGS_MAX = 1_000;
const SPOOL_BYTES_MAX = 268_435_456;

export class LogShipper {
  readonly #deps: LogShipperOptions & ShipmentDeps;
  /** Keyed by the container's directory. */
  readonly #followed = new Map<string, Running>();
  /** Keyed by spool directory, oldest first. */
  readonly #spooled = new Map<string, Running & { readonly bytes: number }>();

  constructor(options: LogShipperOptions) {
    this.#deps = { ...options, turns: new Semaphore(WRITES_MAX) };
  }

  /** Resumes the logs that an earlier daemon left in the spool. */
  async open(): Promise<void> {
    const { redis, spoolDir } = this.#deps;
    redis.onChange(() => {
      if (!redis.isSet) for (const { stop } of this.#spooled.values()) stop();
    });
    for (const name of existsSync(spoolDir) ? await readdir(spoolDir) : []) {
      const dir = join(spoolDir, name);
      const cursor = await readCursor(dir);
      if (cursor === undefined || !redis.isSet) await rm(dir, { recursive: true, force: true });
      else await this.#spool(dir, this.#start(dir, cursor));
    }
  }

  /** Called at each state change of a started container. */
  follow(dir: string, { isEnded, task }: { readonly task: LoggedTask; readonly isEnded: boolean }): void {
    if (this.#spooled.has(this.#spoolPathOf(dir))) return;
    const running =
      this.#followed.get(dir) ?? this.#start(dir, { task, line: 0, atMs: this.#deps.clock.now(), isDone: false });
    this.#followed.set(dir, running);
    if (isEnded) running.shipment.end();
  }

  release(dir: string): void {
    this.#followed.get(dir)?.stop();
    this.#followed.delete(dir);
  }

  /** Call this before removing any task container's directory. Failures are logged. */
  async rescue(dir: string): Promise<void> {
    const { redis, signal } = this.#deps;
    const spoolPath = this.#spoolPathOf(dir);
    let running = this.#followed.get(dir);
    this.#followed.delete(dir);
    const cursor = running?.shipment.cursor ?? (await readCursor(dir));
    const isUnsent = cursor?.isDone === false && redis.isSet && !this.#spooled.has(spoolPath);
    try {
      if (isUnsent) {
        await mkdir(spoolPath, { recursive: true, mode: 0o700 });
        for (const name of await logFiles(dir)) await link(join(dir, name), join(spoolPath, name));
        running ??= this.#start(spoolPath, cursor);
        await running.shipment.moveTo(spoolPath, signal);
        await this.#spool(spoolPath, running);
        return;
      }
    } catch (error) {
      this.#failed(dir, error);
    }
    running?.stop();
    await running?.over;
    if (!isUnsent || signal.aborted) return;
    const shipment = running?.shipment ?? new Shipment(this.#deps, dir, cursor);
    await this.#drop(dir, shipment).catch((error: unknown) => this.#failed(dir, error));
  }

  #spoolPathOf(dir: string): string {
    return join(this.#deps.spoolDir, basename(dir));
  }

  #start(dir: string, cursor: Cursor): Running {
    const shipment = new Shipment(this.#deps, dir, cursor);
    const child = childSignal(this.#deps.signal);
    const over = shipment
      .run(child.signal)
      .catch((error: unknown) => (child.signal.aborted ? undefined : this.#failed(dir, error)))
      .finally(() => child.release());
    return { shipment, over, stop: () => child.abort(new SwarmError("Cancelled", "log shipping was stopped")) };
  }

  async #spool(dir: string, running: Running): Promise<void> {
    let bytes = 0;
    for (const name of await logFiles(dir)) bytes += (await stat(join(dir, name))).size;
    let [logs, total] = [1, bytes];
    for (const older of [...this.#spooled.values()].reverse()) {
      total += older.bytes;
      if (++logs > SPOOL_LOGS_MAX || total > SPOOL_BYTES_MAX) older.stop();
    }
    this.#spooled.set(dir, { ...running, bytes });
    running.shipment.end();
    void this.#clear(dir, running).catch((error: unknown) => this.#failed(dir, error));
  }

  async #clear(dir: string, { over, shipment }: Running): Promise<void> {
    await over;
    if (this.#deps.signal.aborted) return;
    this.#spooled.delete(dir);
    await this.#drop(dir, shipment);
  }

  /** Counts the unsent lines of the log in `dir` as lost, and removes it from the spool. */
  async #drop(dir: string, shipment: Shipment): Promise<void> {
    const { clock } = this.#deps;
    try {
      if (!shipment.cursor.isDone)
        shipment.loseUntil({ number: await resumeLog(join(dir, LOG_FILE)), atMs: clock.now() });
    } finally {
      await rm(this.#spoolPathOf(dir), { recursive: true, force: true });
    }
  }

  #failed(dir: string, error: unknown): void {
    if (error instanceof AssertionError) throw error;
    this.#deps.logger.warn("failed to send a log to Redis", { container: basename(dir), error: errorText(error) });
  }
}

async function logFiles(dir: string): Promise<readonly string[]> {
  return (await readdir(dir)).filter((name) => name.startsWith(LOG_FILE));
}
