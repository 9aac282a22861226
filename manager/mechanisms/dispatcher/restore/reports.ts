// After a restore, collects each node's task list and withholds its assignments until the list is stored, because an
// agent removes every task that is missing from its first assignments. Without a hold, only the protection in a
// report counts.

import type { Clock } from "../../../../proto/base/clock.ts";
import { exhausted } from "../../../../proto/base/errors.ts";
import { KeyedLock } from "../../../../proto/base/keyed-lock.ts";
import { Notifier } from "../../../../proto/base/notifier.ts";
import { ReportedRoute, type TaskReport, type UpdateTaskStatusRequest } from "../../../../proto/gen/dispatcher.ts";
import { Task } from "../../../../proto/gen/objects.ts";
import { restoreHoldOf } from "../../../../proto/model/restore.ts";
import type { Store } from "../../../persistence/store/store.ts";
import type { BatchWriter } from "../batch-writer.ts";
import { keepEncryption } from "./encryption.ts";
import { nodeReported, stateRestoreReportWrites } from "./report-writes.ts";
import { keepsItsTable, owesProtection } from "./kept-entries.ts";
import { checkReportedTask } from "./reported-task.ts";
import { protectionReported, reportedRouteWrites } from "./route-writes.ts";
import type { Session } from "../session.ts";

/** Limits per report. */
const TASKS_MAX = 100_000;
const BYTES_MAX = 268_435_456;

interface Report {
  readonly tasks: Map<string, Task>;
  readonly routes: ReportedRoute[];
  bytes: number;
  /** Set when the report is complete. */
  stored?: Promise<void>;
}

export class StateRestoreReports {
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #writer: BatchWriter;
  readonly #reports = new WeakMap<Session, Report>();
  /** Notified on every commit. */
  readonly #waiting = new Set<Notifier>();
  /** Each report adds to the routes that the one before it has left. */
  readonly #turns = new KeyedLock();

  constructor(options: { readonly store: Store; readonly clock: Clock; readonly writer: BatchWriter }) {
    this.#clock = options.clock;
    this.#store = options.store;
    this.#writer = options.writer;
  }

  observe(): void {
    for (const notice of this.#waiting) notice.raise();
  }

  /** Called when a node registers. Returns whether it must report its tasks. */
  begin(session: Session): boolean {
    this.#reports.delete(session);
    if (!this.#isUnreported(session.nodeId)) return false;
    this.#reports.set(session, { tasks: new Map(), routes: [], bytes: 0 });
    return true;
  }

  /** Returns true if the request became part of the node's report and will be stored with it. */
  async take(session: Session, { report: page, updates }: UpdateTaskStatusRequest): Promise<boolean> {
    const report = this.#reports.get(session);
    if (report === undefined) return false;
    if (report.stored !== undefined) return report.stored.then(() => false);
    for (const { status, taskId } of updates) add(report, { ...Task.create({ id: taskId }), status });
    for (const task of page?.tasks ?? []) add(report, task);
    for (const route of page?.routes ?? []) addRoute(report, route);
    if (page?.more === false) await this.#complete(session, report, page);
    return true;
  }

  /** Records an empty report for a node that has left the cluster. */
  async left(nodeId: string): Promise<void> {
    if (this.#isUnreported(nodeId)) await this.#writer.write([nodeReported(nodeId, [])]);
  }

  untilReported(nodeId: string, signal: AbortSignal): Promise<void> {
    return this.#until(() => !this.#isUnreported(nodeId), signal);
  }

  /** Resolves when the node may be sent a network table. Until then it keeps its current one. */
  untilTable(nodeId: string, signal: AbortSignal): Promise<void> {
    return this.#until(() => !keepsItsTable(this.#store.view(), nodeId), signal);
  }

  /** A failure ends the agent's session, and the next session reports again. */
  #complete(session: Session, report: Report, lastPage: TaskReport): Promise<void> {
    const store = async (): Promise<void> => {
      const { nodeId } = session;
      if (lastPage.ingressEncrypted === true)
        await keepEncryption(
          { view: () => this.#store.view(), write: (all) => this.#writer.write(all) },
          { dataPath: true, networks: [], tunnelPort: 0 },
        );
      const served = { nodeId, routes: report.routes, changedAtMs: lastPage.routesChangedAtMs ?? 0 };
      await this.#turns.run("", () =>
        this.#writer.write(reportedRouteWrites(this.#store.view(), served, this.#clock.now())),
      );
      await this.#writer.write(stateRestoreReportWrites(this.#store.view(), nodeId, report.tasks));
      await this.#writer.write([protectionReported(nodeId), nodeReported(nodeId, lastPage.nodes)]);
      if (this.#reports.get(session) === report) this.#reports.delete(session);
    };
    return (report.stored ??= store());
  }

  #isUnreported(nodeId: string): boolean {
    const view = this.#store.view();
    return restoreHoldOf(view)?.unreportedNodeIds.includes(nodeId) === true || owesProtection(view, nodeId);
  }

  async #until(isMet: () => boolean, signal: AbortSignal): Promise<void> {
    const notice = new Notifier();
    this.#waiting.add(notice);
    try {
      while (!isMet()) await notice.wait(signal);
    } finally {
      this.#waiting.delete(notice);
    }
  }
}

function addRoute(report: Report, route: ReportedRoute): void {
  report.bytes += ReportedRoute.encode(route).finish().byteLength;
  if (report.routes.length >= TASKS_MAX || report.bytes > BYTES_MAX)
    throw exhausted(`a node can report at most ${TASKS_MAX} routes and ${BYTES_MAX} bytes`);
  report.routes.push(route);
}

function add(report: Report, task: Task): void {
  report.bytes += Task.encode(task).finish().byteLength;
  if (report.tasks.size >= TASKS_MAX || report.bytes > BYTES_MAX)
    throw exhausted(`a node can report at most ${TASKS_MAX} tasks and ${BYTES_MAX} bytes`);
  report.tasks.set(task.id, checkReportedTask(task));
}
