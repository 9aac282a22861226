// One commit as the `--updates` checks see it: a service before and after, and what the workers really run. The checks
// use only stored data and these helpers, and share no rule with the managers.

import type { ReadTx } from "../../../manager/persistence/store/tx.ts";
import { NodeStatus_State, UpdateStatus_State } from "../../../proto/gen/objects.ts";
import { NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import { versionId } from "../../../proto/model/secrets/files.ts";
import type {
  NormalizedNode,
  NormalizedService,
  NormalizedTask,
  NormalizedTaskSpec,
} from "../../../proto/model/objects.ts";
import { TaskState, wantsToRun } from "../../../proto/model/task/state.ts";
import { isReason } from "../../../proto/base/reason.ts";
import type { Containers, Moment } from "./containers.ts";
import type { Situation } from "./situations.ts";
import { isGood, releaseOf } from "./specs.ts";

export interface Snapshot {
  readonly service: NormalizedService;
  readonly tasks: ReadonlyMap<string, NormalizedTask>;
  readonly nodes: ReadonlyMap<string, NormalizedNode>;
}

export interface Change {
  readonly before: Snapshot;
  readonly after: Snapshot;
  readonly view: ReadTx;
  readonly now: Moment;
  readonly containers: Containers;
  readonly count: (situation: Situation) => void;
  /** `check` names the violated rule. */
  readonly fail: (check: string, sentence: string) => void;
}

export function wanted({ tasks }: Snapshot): readonly NormalizedTask[] {
  return [...tasks.values()].filter(({ desiredState }) => wantsToRun(desiredState));
}

export function created({ before, after }: Change): readonly NormalizedTask[] {
  return wanted(after).filter(({ id }) => !before.tasks.has(id));
}

export function slotOf({ slot, nodeId }: NormalizedTask): string {
  return slot === 0 ? nodeId : String(slot);
}

export function titleOf(task: NormalizedTask): string {
  return `task ${task.serviceName}.${slotOf(task)} (${task.id}, ${releaseOf(task.spec)})`;
}

/** Whether the task has a good release and is running, and the managers know it. */
export function isHealthy({ containers }: Change, { id, spec, status }: NormalizedTask): boolean {
  return isGood(spec) && status.state === TaskState.RUNNING && containers.stateOf(id) === TaskState.RUNNING;
}

/** May the node keep the tasks that it has? */
export function keepsTasks(node: NormalizedNode | undefined): boolean {
  const isUp = node !== undefined && node.status.state !== NodeStatus_State.DOWN;
  return isUp && node.spec.availability !== NodeSpec_Availability.DRAIN;
}

/** Can the node start a task, as far as the managers know? */
export function takesTasks(node: NormalizedNode | undefined): boolean {
  const isReady = node?.status.state === NodeStatus_State.READY && !node.description.diskNearlyFull;
  return isReady && node.spec.availability === NodeSpec_Availability.ACTIVE;
}

/** Returns the update's automatic reaction to failed tasks in this commit. */
export function reactionOf({ before, after }: Change): "rollback" | "pause" | undefined {
  const status = after.service.updateStatus;
  if (status === undefined || status.reason === "" || status.reason === before.service.updateStatus?.reason)
    return undefined;
  if (status.state === UpdateStatus_State.ROLLBACK_STARTED) return "rollback";
  const isPaused = status.state === UpdateStatus_State.PAUSED || status.state === UpdateStatus_State.ROLLBACK_PAUSED;
  return isPaused && status.failedSlots.length > 0 && !isReason(status.whyStopped, "canary-held") ? "pause" : undefined;
}

/** The networks, secrets and configs that the spec refers to and that do not exist. */
export function missingOf(view: ReadTx, { container, networks }: NormalizedTaskSpec): readonly string[] {
  const files = (noun: "secret" | "config"): readonly string[] =>
    container[`${noun}s`]
      .filter((file) => view[`${noun}s`].get(file.id) === undefined || !view.fileVersions.get(versionId(file)))
      .map(({ name }) => `${noun} ${name}`);
  const gone = networks.filter(({ target }) => view.networks.get(target) === undefined);
  return [...gone.map(({ target }) => `network ${target}`), ...files("secret"), ...files("config")];
}
