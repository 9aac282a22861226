// Decides how long commands, updates, deployments and drains wait for a task to open its routed ports.

import type { UnixMs } from "../../base/clock.ts";
import type { NormalizedService, NormalizedTask } from "../objects.ts";
import { isRollback, updatePlanOf } from "../service/update-plan.ts";
import { workingSpecOf } from "../service/working-spec.ts";
import { wantsToRun } from "../task/state.ts";
import { awaitsPorts } from "./closed-ports.ts";
import { taskRoutesOf } from "./routes.ts";
import { mayBeMigrating } from "../task/slow-start.ts";

export const WRONG_PORT_MS = 60_000;

/** While a task awaits its ports, its error is about those that are closed. */
export function reportsClosedPorts(task: NormalizedTask): boolean {
  return wantsToRun(task.desiredState) && awaitsPorts(task) && task.status.error !== "";
}

export class PortDeadline {
  readonly #service: NormalizedService;
  readonly #tasks: () => readonly NormalizedTask[];
  #knownPorts: ReadonlySet<number> | undefined;

  /** `tasks` returns all of the service's tasks, and is called at most once. */
  constructor(service: NormalizedService, tasks: () => readonly NormalizedTask[]) {
    this.#service = service;
    this.#tasks = tasks;
  }

  limitMs(task: NormalizedTask): number {
    return this.#isWrong(task) ? WRONG_PORT_MS : updatePlanOf(this.#service.spec.update).progressDeadlineMs;
  }

  /** When a task with a wrong port fails, or Infinity for any other. A change of its listeners counts as progress. */
  wrongAt(task: NormalizedTask, changedAtMs: UnixMs = task.meta.updatedAtMs): UnixMs {
    return this.#isWrong(task) ? changedAtMs + WRONG_PORT_MS : Infinity;
  }

  /** A program that listens, but not on a port that is new to the service, is probably not just slow. */
  #isWrong(task: NormalizedTask): boolean {
    const { spec, updateStatus } = this.#service;
    const { listeners = [], ports = [] } = task.status.closedPorts ?? {};
    if (listeners.length === 0 || !reportsClosedPorts(task) || mayBeMigrating(task)) return false;
    if (spec.update.progressDeadlineMs !== undefined || isRollback(updateStatus)) return false;
    const known = (this.#knownPorts ??= this.#findKnownPorts());
    return ports.some((port) => !known.has(port));
  }

  /** Includes the last working version, because its tasks may be deleted by now. */
  #findKnownPorts(): ReadonlySet<number> {
    const working = workingSpecOf(this.#service);
    const served = this.#tasks().flatMap((task) => (task.runningAtMs > 0 ? (task.routeTargets?.targets ?? []) : []));
    return new Set([...served, ...(working ? taskRoutesOf(working) : [])].map(({ port }) => port));
  }
}
