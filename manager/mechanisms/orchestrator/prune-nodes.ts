// Removes workers that have been down longer than the configured period, and nodes that got a certificate but never
// registered. The effect is that of `node rm`. Raft members are never removed, nor is a node while a service is waiting
// for its tasks or volumes.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import { NodeRole } from "../../../proto/gen/specs.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { disconnectDeadline } from "../../../proto/model/service/disconnect.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { hasRegistered } from "../../../proto/model/registered.ts";
import { isGlobal } from "../../../proto/model/service/mode.ts";
import { isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import type { Stalls } from "../../operations/stall-clock.ts";
import { type Pass, type StepResult, type TimedRun, visit } from "../passes/pass.ts";
import { removeNodeRecordingKey } from "../../persistence/store/former-managers.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { WakeTimes } from "../passes/wake-times.ts";
import { waitsForVolumes } from "../volumes/obstacle.ts";
import { rebootingNodeId } from "../volumes/reboot-hold.ts";
import { isAwaitedWriter } from "../volumes/writers.ts";
import { awaitsBootUntil } from "./host-shutdown.ts";

interface PruneRun extends TimedRun {
  readonly afterMs: number;
}

export class PrunePass implements Pass {
  readonly name = "prune";
  readonly #dirty = new Set<string>();
  /** IDs of down workers, if pruning is enabled. */
  readonly #lost = new Set<string>();
  /** When to recheck each down node, keyed by node ID. */
  readonly #wakes = new WakeTimes();
  #everything = false;

  observe(event: StoreEvent): void {
    if (event.kind === "node") this.#dirty.add(event.object.id);
    else if (event.kind === "service") for (const id of this.#lost) this.#dirty.add(id);
    else if (event.kind === "task" || event.kind === "volume") {
      if (this.#lost.has(event.object.nodeId)) this.#dirty.add(event.object.nodeId);
    } else if (event.kind === "cluster") this.#everything = true;
  }

  run(tx: WriteTx, now: UnixMs, limit: number, stalls: Stalls): UnixMs | null {
    if (this.#everything) for (const { id } of tx.nodes.all()) this.#dirty.add(id);
    this.#everything = false;
    this.#wakes.moveDue(now, this.#dirty);
    const [cluster] = tx.clusters.all();
    const afterMs = cluster?.spec.nodePruneAfterMs ?? 0;
    const seen = visit(tx, this.#dirty, (id) => this.#node(tx, id, { afterMs, limit, now, stalls }));
    return seen ? this.#wakes.next() : now;
  }

  #node(tx: WriteTx, id: string, run: PruneRun): StepResult {
    this.#wakes.delete(id);
    this.#lost.delete(id);
    const node = tx.nodes.get(id);
    if (node === undefined) return 1;
    const at = this.#endOf(tx, node, run);
    if (at > run.now) {
      if (at !== Infinity) this.#wakes.set(id, at);
      return 1;
    }
    if (!tx.fits(run.limit, [{ id }, ...(node.heldRootDigest === undefined ? [] : tx.clusters.all())])) return "full";
    removeNodeRecordingKey(tx, node);
    return 1;
  }

  /** Returns when to remove the node, or Infinity if it stays. */
  #endOf(tx: ReadTx, node: NormalizedNode, run: PruneRun): UnixMs {
    const { id, managerStatus, status } = node;
    if (!hasRegistered(node) && managerStatus === undefined)
      return run.stalls.deadline({ fromMs: node.meta.updatedAtMs, limitMs: DEFAULTS.registerWithinMs });
    if (run.afterMs === 0 || !isLostWorker(node) || id === rebootingNodeId(tx)) return Infinity;
    this.#lost.add(id);
    return Math.max((status.downAtMs ?? run.now) + run.afterMs, awaitedOn(tx, node));
  }
}

function isLostWorker({ managerStatus, role, spec, status }: NormalizedNode): boolean {
  const isWorker = role === NodeRole.WORKER && spec.role === NodeRole.WORKER && managerStatus === undefined;
  return isWorker && status.state === NodeStatus_State.DOWN;
}

/** Returns until when a service waits for the node, or -Infinity if none does. */
function awaitedOn(tx: ReadTx, node: NormalizedNode): UnixMs {
  const homed = tx.volumes.byNode(node.id).flatMap(({ homeOf }) => homeOf.flatMap((name) => tx.services.byName(name)));
  if (homed.some((service) => waitsForVolumes(tx, service))) return Infinity;
  let until = -Infinity;
  for (const task of tx.tasks.byNode(node.id)) {
    const service = tx.services.get(task.serviceId);
    if (service === undefined || isGlobal(service.spec)) continue;
    if (isAwaitedWriter(tx, task)) return Infinity;
    if (!wantsToRun(task.desiredState)) continue;
    const isOver = isTerminal(task.status.state);
    until = Math.max(until, isOver ? awaitsBootUntil(tx, task, service) : disconnectDeadline(service.spec, node));
  }
  return until;
}
