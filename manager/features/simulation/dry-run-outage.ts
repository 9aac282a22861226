// Simulates the whole cluster after nodes have failed.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { isDown } from "../../../proto/model/node.ts";
import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { disconnectDeadline } from "../../../proto/model/service/disconnect.ts";
import { isRollback } from "../../../proto/model/service/update-plan.ts";
import { isServing } from "../../../proto/model/task/state.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { type DryRunOptions, HORIZON_MS, Simulation, isUpdating } from "./dry-run.ts";

/**
 * These passes replace no lost task, and their timers would use up the simulation's rounds before a long delay has
 * passed.
 */
const SKIPPED_PASSES = ["jobs", "autoscale", "replicas", "stacks", "prune", "certificates", "alerts", "announce"];

/** Returns the state in which the cluster settles. The failed nodes must be down in `options.view`. */
export async function simulateOutage(
  options: DryRunOptions & { readonly isShutdown?: boolean },
  canStart: (task: NormalizedTask) => boolean,
  signal: AbortSignal,
): Promise<ReadTx> {
  const services = options.view.services.all().map(withHeldUpdate);
  const value = { ...options.view.services, all: () => services };
  const view = Object.create(options.view, { services: { value } }) as ReadTx;
  const simulation = new Simulation({ ...options, view }, new Set(services.map(({ id }) => id)), {
    // A planned stop causes no failover.
    skippedPasses: options.isShutdown === true ? [...SKIPPED_PASSES, "failover"] : SKIPPED_PASSES,
    isSilent: (nodeId) => isDown(options.view.nodes.get(nodeId)),
    canStart,
    awaitsTimer,
  });
  await simulation.fillAll(signal);
  await simulation.play(signal);
  return simulation.view;
}

/** Holds an update after its current batch, because each further batch would take several rounds in every scenario. */
function withHeldUpdate(service: NormalizedService): NormalizedService {
  const key = isRollback(service.updateStatus) ? "rollback" : "update";
  return { ...service, spec: { ...service.spec, [key]: { ...service.spec[key], delayMs: 2 * HORIZON_MS } } };
}

function awaitsTimer(view: ReadTx, task: NormalizedTask, now: UnixMs): boolean {
  const [service, node] = [view.services.get(task.serviceId), view.nodes.get(task.nodeId)];
  if (service === undefined) return false;
  const deadline = node === undefined ? Infinity : disconnectDeadline(service.spec, node);
  return (deadline > now && deadline < Infinity) || (!isServing(task) && isUpdating(service));
}
