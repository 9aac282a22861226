// Drives reboots on the leader. A prediction takes time, so it is computed between transactions, and used only while
// the nodes and the affected tasks are as they were.

import { isMaintenanceActive, maintenanceOf } from "../../../../proto/model/maintenance/state.ts";
import type { NormalizedNode } from "../../../../proto/model/objects.ts";
import { isServing } from "../../../../proto/model/task/state.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { rebootingNodeId } from "../../../mechanisms/volumes/reboot-hold.ts";
import type { Driver } from "../loop.ts";
import { advanceReboot, releaseNode } from "./advance.ts";
import { type Prediction, predictReboot } from "./effects.ts";
import { type RebootDeps, startScheduled } from "./start.ts";

/** Other inputs, such as images and free memory, may be this old. */
const PREDICTION_AGE_MAX_MS = 5_000;

export function rebootDriver(deps: RebootDeps): Driver {
  let latest: { readonly inputs: string; readonly prediction: Prediction; usedAtMs?: number } | undefined;
  return async (update, signal) => {
    const [cluster] = deps.store.view().clusters.all();
    if (cluster?.spec.rebootWindow === undefined && cluster?.maintenance?.reboot === undefined) return;
    const missing = await update((run) => {
      const { tx } = run;
      const nodes: NormalizedNode[] = [];
      const predictionOf = (node: NormalizedNode): Prediction | undefined => {
        if (latest?.inputs === inputsOf(tx, node.id)) {
          latest.usedAtMs ??= tx.atMs;
          if (tx.atMs - latest.usedAtMs < PREDICTION_AGE_MAX_MS) return latest.prediction;
        }
        nodes.push(node);
        return undefined;
      };
      const maintenance = maintenanceOf(tx);
      if (maintenance?.reboot !== undefined && isMaintenanceActive(maintenance))
        advanceReboot({ ...deps, ...run, predictionOf });
      else if (rebootingNodeId(tx) === "") startScheduled(tx, deps);
      else releaseNode(tx);
      if (latest?.usedAtMs === undefined) latest = undefined;
      return nodes;
    });
    for (const node of missing)
      latest = { inputs: inputsOf(deps.store.view(), node.id), prediction: await predictReboot(deps, node, signal) };
  };
}

function inputsOf(tx: ReadTx, nodeId: string): string {
  const nodes = tx.nodes.all().map(({ id, spec, status }) => [id, spec, status.state]);
  const serviceIds = new Set(tx.tasks.byNode(nodeId).flatMap((task) => (isServing(task) ? task.serviceId : [])));
  const tasks = [...serviceIds].flatMap((id) => tx.tasks.byService(id).filter(isServing));
  return JSON.stringify([nodeId, nodes, tasks.map(({ id }) => id).sort()]);
}
