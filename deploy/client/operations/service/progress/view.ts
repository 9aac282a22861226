// The progress types and helpers shared by services and jobs: the lines to display and the outcome of the wait. Pure.

import type { NormalizedService, NormalizedTask } from "../../../../../proto/model/objects.ts";
import { isGlobal } from "../../../../../proto/model/service/mode.ts";
import type { TasksBySlot } from "../../../../../proto/model/task/slots.ts";
import { TaskState, taskStateName, wantsToRun } from "../../../../../proto/model/task/state.ts";
import { isPullProgressing } from "../../../../../proto/model/task/status.ts";
import { SHORT_ID } from "../../../describe/table.ts";

export interface SlotProgress {
  /** "1/3", or the node ID for a global service. */
  readonly label: string;
  /** The task's state, or the reason why it is not running. */
  readonly text: string;
  /** Progress from 0 to 1. */
  readonly done: number;
}

export type Outcome =
  | { readonly kind: "waiting" }
  /** All tasks are running. `isOver` is true if no update is still in progress. */
  | { readonly kind: "converged"; readonly isOver: boolean }
  /** Jobs only: nothing is left to wait for, and nothing can still fail. */
  | { readonly kind: "complete"; readonly message: string }
  /** The update stopped after its canary and waits for the user. The message says what to do. */
  | { readonly kind: "held"; readonly message: string }
  /** The service is not expected to converge without intervention. `reason` is a complete error message. */
  | { readonly kind: "failed"; readonly reason: string };

export interface ProgressView {
  /** The number of tasks that are running or, for a job, complete. */
  readonly running: number;
  readonly wanted: number;
  /** For example "1 out of 3 tasks". */
  readonly countText: string;
  /** The lines above the slots. */
  readonly summary: readonly string[];
  readonly slots: readonly SlotProgress[];
  /** True if a long time without changes is expected and does not mean that the service has stalled. */
  readonly mayBeIdle: boolean;
  readonly outcome: Outcome;
}

/** One line for each slot or node. `last` is the state that fills the bar. */
export function slotViews(
  slots: TasksBySlot,
  info: { readonly service: NormalizedService; readonly wanted: number; readonly last: TaskState },
): readonly SlotProgress[] {
  const { service, wanted, last } = info;
  return [...slots].map(([name, tasks], index) => ({
    label: isGlobal(service.spec) ? name.slice(0, SHORT_ID) : `${index + 1}/${wanted}`,
    ...slotView(tasks, last),
  }));
}

function slotView(tasks: readonly NormalizedTask[], last: TaskState): Pick<SlotProgress, "text" | "done"> {
  const current = tasks.find((task) => wantsToRun(task.desiredState)) ?? tasks[0];
  const { state = TaskState.NEW, error = "", message = "" } = current?.status ?? {};
  if (current && isPullProgressing(current.status)) return { text: message, done: fractionOf(state, last) };
  const before = tasks.find((task) => task.status.error !== "");
  if (error !== "") return { text: error, done: 0 };
  // While a replacement is pending, the previous task's error is more useful than the state.
  if (state < TaskState.STARTING && before !== undefined) return { text: before.status.error, done: 0 };
  return { text: taskStateName(state), done: fractionOf(state, last) };
}

function fractionOf(state: TaskState, last: TaskState): number {
  return Math.min(1, stepOf(state) / stepOf(last));
}

const STATES: readonly TaskState[] = Object.values(TaskState).sort((a, b) => a - b);

function stepOf(state: TaskState): number {
  return STATES.indexOf(state) + 1;
}
