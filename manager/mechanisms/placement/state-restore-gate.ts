// Decides which new tasks must wait during a held restore, and why. A task waits while another may be running in its
// place. If that is unknown, a task with data waits and one without starts.

import { shortList } from "../../../proto/base/text.ts";
import type { RestoreHold } from "../../../proto/gen/objects.ts";
import type { Mount } from "../../../proto/gen/specs.ts";
import { nodeName, nodeNameOf } from "../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { isIngressPort } from "../../../proto/model/network/port.ts";
import {
  APPLY_COMMAND,
  restoreHoldOf,
  isUnidentified,
  keptTasks,
  mayMoveHome,
  ranSinceRestore,
  unreportedNodes,
} from "../../../proto/model/restore.ts";
import { isGlobal, isJob } from "../../../proto/model/service/mode.ts";
import { dataMountsOf, exclusiveMounts, isPerSlot, isSingleReplica } from "../../../proto/model/volume/storage.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import { hasTaskReason } from "../../../proto/model/task/status.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import { isOnDownNode } from "../../persistence/store/lookups.ts";
import { isSameSlot } from "../../persistence/store/slot-name.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

const NAMED_MAX = 3;

/** Whether waiting tasks should be rechecked after this change. */
export function mayOpenGate(event: StoreEvent): boolean {
  if (event.kind === "task") return (event.old ?? event.object).kept !== undefined;
  return event.kind === "cluster" || event.kind === "node" || event.kind === "service";
}

/** Valid for one run of a pass. */
export class StateRestoreGate {
  /**
   * While nodes have yet to report their tasks, the reason why nothing is started or allocated. Otherwise undefined.
   */
  readonly awaitedNodes: string | undefined;
  readonly #view: ReadTx;
  readonly #hold: RestoreHold;
  readonly #down: readonly NormalizedNode[];
  /** Kept tasks that have not exited, read lazily. */
  #live: readonly NormalizedTask[] | undefined;
  #areHomesPending: boolean | undefined;

  private constructor(view: ReadTx, hold: RestoreHold) {
    const { awaited, down } = unreportedNodes(view);
    this.#view = view;
    this.#hold = hold;
    this.#down = down;
    if (awaited.length > 0)
      this.awaitedNodes = `the restore is waiting for a task report from ${named(awaited.map(nodeName))}`;
  }

  /** Undefined unless a restore is held. */
  static of(view: ReadTx): StateRestoreGate | undefined {
    const hold = restoreHoldOf(view);
    return hold && new StateRestoreGate(view, hold);
  }

  /** Returns undefined if the task may start. */
  reasonFor(task: NormalizedTask, service: NormalizedService): string | undefined {
    if (this.awaitedNodes !== undefined) return this.awaitedNodes;
    const hasData = dataMountsOf(task.spec.container.mounts).length > 0;
    this.#areHomesPending ??= keptTasks(this.#view).some(mayMoveHome);
    if (hasData && this.#areHomesPending) return "the restore is determining where volumes were last used";
    this.#live ??= keptTasks(this.#view).filter(({ status }) => !isTerminal(status.state));
    const live = this.#live.filter((kept) => hasData || !isOnDownNode(this.#view, kept));
    const rival = live.find((kept) => this.#competes(kept, { task, service }));
    if (rival !== undefined) return this.#waitsFor(rival, "runs in its place");
    const earlier = this.#view.tasks
      .bySlot(task)
      .filter(({ kept, status }) => kept === undefined && status.state >= TaskState.ASSIGNED)
      .sort((a, b) => a.generation - b.generation);
    if (earlier.some((each) => ranSinceRestore(this.#hold, each))) return undefined;
    const { applying, unknownNodes } = this.#hold;
    const suspect = live.find(
      (kept) => isUnidentified(kept) && (hasData || applying || mayFollow(kept, earlier.at(-1))),
    );
    if (suspect !== undefined) return this.#waitsFor(suspect, "may run in its place");
    if (!hasData || applying) return undefined;
    // Replicas that share their data, and the tasks of a global service on other nodes, are meant to run side by side.
    if (!isJob(service.spec) && exclusiveMounts(service.spec, task.spec.container.mounts).length === 0)
      return undefined;
    if (isGlobal(service.spec) && !this.#hold.unreportedNodeIds.includes(task.nodeId)) return undefined;
    if (this.#down.length > 0)
      return `a task with the same data may run on ${named(this.#down.map(nodeName))}, which has not reported since the restore: start or remove the node, or run ${APPLY_COMMAND}`;
    if (unknownNodes.length > 0)
      return `a task with the same data may run on ${named(unknownNodes)}, which is not in the restored backup: stop the node, then run ${APPLY_COMMAND}`;
    return undefined;
  }

  #competes(
    kept: NormalizedTask,
    { service, task }: { readonly task: NormalizedTask; readonly service: NormalizedService },
  ): boolean {
    const shared = dataMountsOf(task.spec.container.mounts).filter(
      (mount) => mounts(kept.spec.container.mounts, mount) && (!isPerSlot(mount) || kept.slot === task.slot),
    );
    if (kept.serviceId === service.id)
      return (
        isSameSlot(kept, { b: task }) || isJob(service.spec) || (isSingleReplica(service.spec) && shared.length > 0)
      );
    // Services that share data in the backup continue to share it.
    const intended = this.#view.services.get(kept.serviceId)?.spec.task.container.mounts ?? [];
    const ports = (service.endpoint?.ports ?? []).filter(isIngressPort);
    return (
      kept.serviceName === service.spec.name ||
      shared.some((mount) => !mounts(intended, mount)) ||
      (kept.kept?.service?.ports ?? []).some((taken) =>
        ports.some((port) => port.publishedPort === taken.publishedPort && port.protocol === taken.protocol),
      )
    );
  }

  #waitsFor(kept: NormalizedTask, relation: string): string {
    const what = `task ${kept.id} on ${nodeNameOf(this.#view.nodes, kept.nodeId)}`;
    if (wantsToRun(kept.desiredState))
      return `${what} differs from the restored backup and ${relation}: run ${APPLY_COMMAND} to replace it`;
    const remedy = isOnDownNode(this.#view, kept) ? ": start or remove that node, which is down" : "";
    return `the restore is waiting for ${what} to stop${remedy}`;
  }
}

/**
 * Whether an unidentified task may be the successor of `last`, which was replaced on purpose or exited before it
 * started.
 */
function mayFollow(kept: NormalizedTask, last: NormalizedTask | undefined): boolean {
  if (last === undefined || !isTerminal(last.status.state)) return false;
  if (last.status.state === TaskState.ORPHANED) return hasTaskReason(last.status, "ended-since-backup");
  return last.status.state === TaskState.SHUTDOWN || last.status.atMs <= kept.status.atMs;
}

function mounts(list: readonly Mount[], { source, type }: Mount): boolean {
  return dataMountsOf(list).some((mount) => mount.type === type && mount.source === source);
}

function named(names: readonly string[]): string {
  return shortList(names, NAMED_MAX);
}
