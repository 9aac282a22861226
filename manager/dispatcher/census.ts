// After a restore, collects from each node which tasks it has, and holds its assignments back until that is stored: an agent removes every
// task that its first assignments lack.
//
// An agent before 0.3.0 cannot be asked. It sends the status of every task as soon as its session begins, and nothing if it has none. So it
// is told to beat fast, and its report is complete when a whole interval between two heartbeats brings no status.

import { SwarmError } from "../../proto/base/errors.ts";
import { Notice } from "../../proto/base/notice.ts";
import type { SessionRequest, UpdateTaskStatusRequest } from "../../proto/gen/dispatcher.ts";
import type { NodeEntry } from "../../proto/gen/networks.ts";
import { Task } from "../../proto/gen/objects.ts";
import { holdOf } from "../../proto/model/restore.ts";
import type { Store } from "../store/store.ts";
import type { BatchWriter } from "./batch-writer.ts";
import { censusWrites, nodeReported } from "./census-writes.ts";
import { keepsItsTable } from "./kept-entries.ts";
import { checkReportedTask } from "./reported-task.ts";
import type { Session } from "./session.ts";

const FAST_BEAT_MS = 500;
/** Of one node's report. */
const TASKS_MAX = 100_000;
const BYTES_MAX = 268_435_456;

interface Report {
  /** The agent says when its report is complete. */
  readonly isExplicit: boolean;
  readonly tasks: Map<string, Task>;
  bytes: number;
  /** There was a heartbeat, and no status since. */
  isQuiet: boolean;
  /** Set when the report is complete. */
  stored?: Promise<void>;
}

export class Census {
  readonly #store: Store;
  readonly #writer: BatchWriter;
  readonly #reports = new WeakMap<Session, Report>();
  /** Raised at every commit. */
  readonly #waiting = new Set<Notice>();

  constructor(options: { readonly store: Store; readonly writer: BatchWriter }) {
    this.#store = options.store;
    this.#writer = options.writer;
  }

  observe(): void {
    for (const notice of this.#waiting) notice.raise();
  }

  /** A node registers. Answers whether it is to report its tasks. */
  begin(session: Session, { reportsTasks }: SessionRequest): boolean {
    this.#reports.delete(session);
    if (!this.#isUnreported(session.nodeId)) return false;
    this.#reports.set(session, { isExplicit: reportsTasks === true, tasks: new Map(), bytes: 0, isQuiet: false });
    return true;
  }

  /** True when the request became part of the node's report, and is stored with it. */
  async take(session: Session, { report: page, updates }: UpdateTaskStatusRequest): Promise<boolean> {
    const report = this.#reports.get(session);
    if (report === undefined) return false;
    if (report.stored !== undefined) return report.stored.then(() => false);
    report.isQuiet = false;
    for (const { status, taskId } of updates) add(report, { ...Task.create({ id: taskId }), status });
    for (const task of page?.tasks ?? []) add(report, task);
    if (page?.more === false) await this.#complete(session, report, page.nodes);
    return true;
  }

  /** Answers the time until the next heartbeat, which is `periodMs` unless an older agent is reporting. */
  async beat(session: Session, periodMs: number): Promise<number> {
    const report = this.#reports.get(session);
    if (report === undefined || report.isExplicit) return periodMs;
    if (report.isQuiet) {
      await this.#complete(session, report, []);
      return periodMs;
    }
    report.isQuiet = true;
    return Math.min(periodMs, FAST_BEAT_MS);
  }

  /** A node that has left runs nothing. */
  async left(nodeId: string): Promise<void> {
    if (this.#isUnreported(nodeId)) await this.#writer.write([nodeReported(nodeId, [])]);
  }

  untilReported(nodeId: string, signal: AbortSignal): Promise<void> {
    return this.#until(() => !this.#isUnreported(nodeId), signal);
  }

  /** Settles when the node may be sent a network table. Until then it goes on with the one that it has. */
  untilTable(nodeId: string, signal: AbortSignal): Promise<void> {
    return this.#until(() => !keepsItsTable(this.#store.view(), nodeId), signal);
  }

  /** A failure ends the agent's session, and the next session reports again. */
  #complete(session: Session, report: Report, nodes: readonly NodeEntry[]): Promise<void> {
    const store = async (): Promise<void> => {
      const { nodeId } = session;
      await this.#writer.write(censusWrites(this.#store.view(), nodeId, report.tasks));
      await this.#writer.write([nodeReported(nodeId, nodes)]);
      if (this.#reports.get(session) === report) this.#reports.delete(session);
    };
    return (report.stored ??= store());
  }

  #isUnreported(nodeId: string): boolean {
    return holdOf(this.#store.view())?.unreportedNodeIds.includes(nodeId) === true;
  }

  async #until(isMet: () => boolean, signal: AbortSignal): Promise<void> {
    const notice = new Notice();
    this.#waiting.add(notice);
    try {
      while (!isMet()) await notice.wait(signal);
    } finally {
      this.#waiting.delete(notice);
    }
  }
}

function add(report: Report, task: Task): void {
  report.bytes += Task.encode(task).finish().byteLength;
  if (report.tasks.size >= TASKS_MAX || report.bytes > BYTES_MAX)
    throw new SwarmError("ResourceExhausted", `a node may report ${TASKS_MAX} tasks and ${BYTES_MAX} bytes at most`);
  report.tasks.set(task.id, checkReportedTask(task));
}
