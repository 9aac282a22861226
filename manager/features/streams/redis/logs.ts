// Reads logs from Redis for one request. If Redis fails, the request gets one warning and does not query it again.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { isSwarmError } from "../../../../proto/base/errors.ts";
import { LogTail } from "../../../../proto/base/log-tail.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import type { LogsMessage, LogsRequest } from "../../../../proto/gen/control.ts";
import type { LogLine } from "../../../../proto/gen/streams.ts";
import type { RecordSink, RedisRange, StoredRedisRecord, Series } from "../../../../proto/model/redis/sink.ts";
import {
  type LoggedTask,
  lineFromRecord,
  hourOf,
  lineSeries,
  taskFromListing,
  listingSeries,
} from "../../../../proto/model/redis/logs.ts";
import { taskName } from "../../../../proto/model/task/name.ts";
import { NAME_MAX } from "../../../mechanisms/validation/names.ts";

export interface ListedTask extends LoggedTask {
  /** Time of the task's first line within the requested range. */
  readonly firstAtMs: UnixMs;
}

/** A range of line numbers (exclusive). No line in it is older than `sinceMs`. */
export interface LineRange {
  readonly after: number;
  readonly before: number;
  readonly sinceMs: UnixMs;
  /** Return only the last `tail` lines. Undefined means all. */
  readonly tail: number | undefined;
}

/** The number of each stream's first line. Neither is older than `sinceMs`. */
interface Start {
  readonly stdout: number;
  readonly stderr: number;
  readonly sinceMs: UnixMs;
}

const TASKS_MAX = 20_000;

export class RedisLogs {
  /** Warnings, which the caller drains. */
  readonly notes: LogsMessage[] = [];
  readonly #redis: RecordSink;
  readonly #request: LogsRequest;
  readonly #signal: AbortSignal;
  readonly #isVisible: (task: LoggedTask) => boolean;
  #isAway = false;

  constructor(
    redis: RecordSink,
    request: LogsRequest,
    signal: AbortSignal,
    isVisible: (task: LoggedTask) => boolean = () => true,
  ) {
    this.#isVisible = isVisible;
    this.#redis = redis;
    this.#request = request;
    this.#signal = signal;
  }

  get answers(): boolean {
    return this.#redis.isSet && !this.#isAway;
  }

  /** Lists the tasks of every service that has had this name. */
  async tasksOf(serviceName: string): Promise<readonly ListedTask[]> {
    const tasks = new Map<string, ListedTask>();
    const range = { sinceMs: hourOf(this.#request.sinceMs), untilMs: Infinity, newestFirst: true };
    for await (const page of this.#read(listingSeries(serviceName), range)) {
      for (const record of page) {
        const task = taskFromListing(record);
        if (!this.#isVisible(task)) continue;
        tasks.set(task.id, { ...task, firstAtMs: Math.min(record.atMs, tasks.get(task.id)?.firstAtMs ?? Infinity) });
      }
      if (tasks.size < TASKS_MAX) continue;
      this.#warn(
        asWarning("list-truncated", `only the last ${tasks.size} tasks of service ${serviceName} are read from Redis`),
      );
      break;
    }
    return [...tasks.values()];
  }

  /** Finds tasks by log prefix: "web", "web.1" or "web.1.nhhule1rnbn4". Service names may contain dots too. */
  async tasksCalled(ref: string): Promise<readonly ListedTask[]> {
    const words = ref.split(".");
    for (const cut of [0, 1, 2].slice(0, words.length)) {
      const name = words.slice(0, words.length - cut).join(".");
      const all = name.length > NAME_MAX ? [] : await this.tasksOf(name);
      const tasks = all.filter((task) => `${taskName(task)}.${task.id}`.startsWith(cut === 2 ? ref : `${ref}.`));
      if (tasks.length > 0) return tasks;
    }
    return [];
  }

  async reportLosses(serviceName: string): Promise<void> {
    if (!this.answers) return;
    const range = { sinceMs: this.#request.sinceMs, untilMs: Infinity };
    try {
      const lost = await this.#redis.lostIn(listingSeries(serviceName), range, this.#signal);
      if (lost > 0)
        this.#warn(
          asWarning(
            "records-missing",
            `${lost} lines of service ${serviceName} were dropped before they reached Redis`,
          ),
        );
    } catch (error) {
      this.#failed(error);
    }
  }

  /** Returns the number after the last line currently in Redis. */
  async endOf(taskId: string): Promise<number> {
    const range = { sinceMs: this.#request.sinceMs, untilMs: Infinity, newestFirst: true };
    for await (const page of this.#read(lineSeries(taskId), range))
      return page.reduce((last, record) => Math.max(last, lineFromRecord(record).number), 0) + 1;
    return 0;
  }

  /** Yields lines in order, without duplicates. */
  async *lines(taskId: string, stretch: LineRange): AsyncGenerator<readonly LogLine[], void, undefined> {
    let { after } = stretch;
    if (stretch.tail === 0 || after >= stretch.before - 1) return;
    const start = await this.#startOf(taskId, stretch);
    if (start === undefined) return;
    for await (const page of this.#read(lineSeries(taskId), { sinceMs: start.sinceMs, untilMs: Infinity })) {
      const lines: LogLine[] = [];
      for (const line of page.map(lineFromRecord)) {
        const isInside = line.number >= (line.stderr ? start.stderr : start.stdout) && line.number < stretch.before;
        if (line.number > after && isInside && this.#isWanted(line)) lines.push(line);
        after = Math.max(after, line.number);
      }
      if (lines.length > 0) yield lines;
      if (after >= stretch.before - 1) return;
    }
  }

  /** Reads backwards to find where the tail starts. Returns undefined if there are no lines. */
  async #startOf(taskId: string, { before, sinceMs, tail }: LineRange): Promise<Start | undefined> {
    if (tail === undefined) return { sinceMs, stdout: 0, stderr: 0 };
    const lastLines = new LogTail(tail);
    let start: Start | undefined;
    let earliest = before;
    for await (const page of this.#read(lineSeries(taskId), { sinceMs, untilMs: Infinity, newestFirst: true })) {
      for (const record of page) {
        const line = lineFromRecord(record);
        if (line.number >= earliest || !this.#isWanted(line)) continue;
        earliest = line.number;
        if (lastLines.take(line)) {
          const known = start ?? { stdout: before, stderr: before };
          start = { ...known, sinceMs: record.atMs, [line.stderr ? "stderr" : "stdout"]: line.number };
        }
        if (lastLines.isComplete) return start;
      }
    }
    return start;
  }

  #isWanted(line: LogLine): boolean {
    const { sinceMs, stderr, stdout } = this.#request;
    return (line.stderr ? stderr : stdout) && line.atUs >= sinceMs * 1_000;
  }

  async *#read(series: Series, range: RedisRange): AsyncGenerator<readonly StoredRedisRecord[], void, undefined> {
    try {
      if (this.answers) yield* this.#redis.read(series, range, this.#signal);
    } catch (error) {
      this.#failed(error);
    }
  }

  #failed(error: unknown): void {
    this.#signal.throwIfAborted();
    if (!isSwarmError(error)) throw error;
    if (!this.#isAway)
      this.#warn(asWarning("records-missing", `only the logs stored on nodes are shown: ${error.message}`));
    this.#isAway = true;
  }

  #warn(warning: WarningText): void {
    this.notes.push({ lines: [], warning });
  }
}
