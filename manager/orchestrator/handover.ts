// Moves a task that must be the only writer of its data without a needless outage. Its successor is a standby: it is placed and prepared
// while the task runs, and only then is the task stopped. The restart pass starts the successor once the task has ended.

import type { UnixMs } from "../../proto/base/clock.ts";
import { NodeStatus_State } from "../../proto/gen/objects.ts";
import { DRAIN_CAUSE } from "../../proto/model/move-plan.ts";
import type { WholeService, WholeTask } from "../../proto/model/objects.ts";
import { TaskState, wantsToRun } from "../../proto/model/task-state.ts";
import { type NewId, type Pass, type StepResult, earlier, visit } from "../pass.ts";
import { isAvailable, meetsPlacement } from "../placement/filters.ts";
import type { StoreEvent } from "../store/events.ts";
import { slotKey } from "../store/slot-name.ts";
import type { ReadTx, WriteTx } from "../store/tx.ts";
import { isHeldByVolume } from "../volumes/obstacle.ts";
import { earlierWriters } from "../volumes/writers.ts";
import { maySpare } from "./drain.ts";
import { hasOwnAddress, replaceTask, stopTask } from "./new-task.ts";
import { delayedUntil } from "./restart.ts";
import { slotOf, wasAssigned } from "./slots.ts";

interface Run {
  readonly now: UnixMs;
  readonly limit: number;
}

interface Handover {
  readonly service: WholeService;
  readonly standby: WholeTask;
  readonly outgoing: WholeTask;
}

export class HandoverPass implements Pass {
  readonly name = "handover";
  readonly #newId: NewId;
  /** Keys of slots. */
  readonly #dirty = new Set<string>();
  /** Slots with mounts in which one task is replacing another, with the time at which the successor's restart delay ends. */
  readonly #open = new Map<string, UnixMs | null>();
  #hasChanged = false;

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe(event: StoreEvent): void {
    this.#hasChanged = true;
    if (event.kind !== "task") return;
    const { desiredState, replaces, spec } = event.object;
    if (replaces !== "" && wantsToRun(desiredState) && spec.container.mounts.length > 0)
      this.#dirty.add(slotKey(event.object));
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    for (const [key, at] of this.#open) if (this.#hasChanged || (at !== null && at <= now)) this.#dirty.add(key);
    this.#hasChanged = false;
    return visit(tx, this.#dirty, (key) => this.#slot(tx, key, { now, limit }))
      ? earlier([...this.#open.values()])
      : now;
  }

  #slot(tx: WriteTx, key: string, run: Run): StepResult {
    this.#open.delete(key);
    const { current: standby, outgoing } = slotOf(tx, key) ?? {};
    const service = standby === undefined ? undefined : tx.services.get(standby.serviceId);
    if (standby === undefined || outgoing === undefined || service === undefined || service.pendingDelete) return 1;
    const due = delayedUntil(standby, run.now);
    this.#open.set(key, due > run.now ? due : null);
    const writer = earlierWriters(tx, service, standby).find(({ task }) => task.id === outgoing.id);
    if (writer === undefined || writer.isUnattended) return 1;
    if (standby.desiredState !== TaskState.READY) {
      // It was made when the two were allowed to overlap. A desired state cannot fall, so a standby takes its place.
      if (wasAssigned(standby)) return 1;
      const { restarts, restartedAtMs } = standby;
      const options = { ...run, id: this.#newId(), delayMs: 0, restarts: { restarts, restartedAtMs } };
      return replaceTask(tx, { old: standby, service }, options) ? 1 : "full";
    }
    if (due > run.now || !isPrepared(tx, { service, standby, outgoing })) return 1;
    const isVoluntary = standby.cause === DRAIN_CAUSE && writer.node.status.state !== NodeStatus_State.DOWN;
    if (isVoluntary && !maySpare(tx, service)) return tx.tasks.byService(service.id).length;
    return stopTask(tx, outgoing, run.limit) ? 1 : "full";
  }
}

function isPrepared(tx: ReadTx, { service, standby, outgoing }: Handover): boolean {
  // A standby cannot be placed before it has the slot's address, so a node that would take it has to do.
  if (hasOwnAddress(service, standby)) {
    const hasNode = tx.nodes
      .all()
      .some((node) => isAvailable(node) && meetsPlacement(node, service.spec.task.placement));
    return hasNode && !isHeldByVolume(tx, service, outgoing);
  }
  const isUp = tx.nodes.get(standby.nodeId)?.status.state === NodeStatus_State.READY;
  return isUp && standby.status.state === TaskState.READY;
}
