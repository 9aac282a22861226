// Maintains one task per node for global services and for each run of a global job. Such a task has slot 0 and its node
// from the start. It is created on eligible nodes, left alone on down or paused ones, and stopped if the node is
// drained or no longer meets the task's own placement. The update pass handles a changed placement.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { NodeSpec_Availability, type Placement } from "../../../proto/gen/specs.ts";
import type { NormalizedNode, NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { isGlobal, isJob, scheduleOf } from "../../../proto/model/service/mode.ts";
import { TaskState, wantsToRun } from "../../../proto/model/task/state.ts";
import { staysForCopy } from "../volumes/private-copies.ts";
import { type NewId, type Pass, type Run, type StepResult, visit } from "../passes/pass.ts";
import { hasLostEncryption } from "../placement/encryption.ts";
import { isAvailable } from "../placement/filters.ts";
import { meetsPlacement } from "../../../proto/model/service/placement.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import { type SlotName, slotKey, parseSlotKey } from "../../persistence/store/slot-name.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";
import { versionForNewSlot } from "./update/held-back.ts";
import { RUN_LATE_MAX_MS } from "./jobs/schedule.ts";
import { NO_RESTARTS, newTask, removeTask, stopTask } from "./new-task.ts";
import { isFinished } from "./slots.ts";

/** A global service's slot on one node. */
interface NodeSlot {
  readonly service: NormalizedService;
  readonly node: NormalizedNode;
  readonly name: SlotName;
}

export class GlobalPass implements Pass {
  readonly name = "global";
  readonly #newId: NewId;
  /** IDs of global services and global jobs. */
  readonly #services = new Set<string>();
  readonly #dirtyServices = new Set<string>();
  readonly #dirtyNodes = new Set<string>();
  /** Slot keys. */
  readonly #dirty = new Set<string>();

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe(event: StoreEvent): void {
    if (event.kind === "node") this.#dirtyNodes.add(event.object.id);
    else if (event.kind === "task") {
      if (event.object.slot === 0) this.#mark(event.object);
    } else if (event.kind === "service" && isGlobal(event.object.spec)) {
      if (event.action === "remove") this.#services.delete(event.object.id);
      else {
        this.#services.add(event.object.id);
        this.#dirtyServices.add(event.object.id);
      }
    }
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    const seen = [
      visit(tx, this.#dirtyServices, (serviceId) => {
        const nodes = tx.nodes.all();
        for (const { id } of nodes) this.#mark({ serviceId, slot: 0, nodeId: id });
        return nodes.length;
      }),
      visit(tx, this.#dirtyNodes, (nodeId) => {
        for (const serviceId of this.#services) this.#mark({ serviceId, slot: 0, nodeId });
        return this.#services.size;
      }),
      visit(tx, this.#dirty, (key) => this.#slot(tx, key, { now, limit })),
    ];
    return seen.every(Boolean) ? null : now;
  }

  #mark(name: SlotName): void {
    this.#dirty.add(slotKey(name));
  }

  #slot(tx: WriteTx, key: string, run: Run): StepResult {
    const name = parseSlotKey(key);
    const service = tx.services.get(name.serviceId);
    if (service === undefined || service.pendingDelete) return 1;
    return this.#place(tx, { service, name }, run) ? 1 : "full";
  }

  /** Returns false if the transaction is full. */
  #place(tx: WriteTx, at: Pick<NodeSlot, "service" | "name">, run: Run): boolean {
    const node = tx.nodes.get(at.name.nodeId);
    if (node === undefined) return tx.tasks.bySlot(at.name).every((task) => removeTask(tx, task, run.limit));
    const slot = { ...at, node };
    const wanted = tx.tasks.bySlot(at.name).filter((task) => wantsToRun(task.desiredState));
    // An orphaned task never comes back. It is replaced when its node returns.
    const unwanted = wanted.filter(
      (task) =>
        task.status.state === TaskState.ORPHANED ||
        (!allows(node, task.spec.placement) && !staysForCopy(tx, task)) ||
        hasLostEncryption(tx, task, node),
    );
    if (!unwanted.every((task) => stopTask(tx, task, run.limit))) return false;
    return unwanted.length < wanted.length || !isAvailable(node) || isServed(tx, slot) || isLate(slot, run.now)
      ? true
      : this.#start(tx, slot, run);
  }

  #start(tx: WriteTx, { service, name, node }: NodeSlot, { now, limit }: Run): boolean {
    const { slot, nodeId } = name;
    const like = versionForNewSlot(tx, service);
    if (!meetsPlacement(node, (like?.spec ?? service.spec.task).placement)) return true;
    const options = { id: this.#newId(), slot, nodeId, now, delayMs: 0, restarts: NO_RESTARTS, like };
    const task = newTask(tx, service, options);
    if (!tx.fits(limit, [task])) return false;
    tx.tasks.create(task);
    return true;
  }
}

function allows(node: NormalizedNode, placement: Placement): boolean {
  return node.spec.availability !== NodeSpec_Availability.DRAIN && meetsPlacement(node, placement);
}

/** Whether the node needs no further task. For a job, only the latest run counts. */
function isServed(tx: WriteTx, { service, name }: NodeSlot): boolean {
  const iteration = service.jobStatus?.iteration ?? 0;
  if (isJob(service.spec) && (iteration === 0 || service.jobStatus?.halted === true)) return true;
  const ofRun = tx.tasks.bySlot(name).filter((task) => task.jobIteration === iteration);
  const newest = ofRun.reduce<NormalizedTask | undefined>(
    (last, task) => (last === undefined || task.generation > last.generation ? task : last),
    undefined,
  );
  return newest !== undefined && newest.desiredState < TaskState.REMOVE && isFinished(newest, service);
}

/** A node that joins long after a scheduled run started waits for the next run. */
function isLate({ service }: NodeSlot, now: UnixMs): boolean {
  return scheduleOf(service.spec) !== undefined && now - (service.jobStatus?.startedAtMs ?? 0) > RUN_LATE_MAX_MS;
}
