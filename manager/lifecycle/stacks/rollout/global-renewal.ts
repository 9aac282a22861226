// Finds the nodes on which a global service's anonymous volumes cannot be renewed. Only a task that the deployment
// starts renews a volume.

import type { Mount } from "../../../../proto/gen/specs.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedService, NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { meetsPlacement } from "../../../../proto/model/service/placement.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import { followsImage } from "../../../../proto/model/volume/anonymous.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { nodesFor } from "./service-progress.ts";

/** The nodes on which a global service would continue with the data that it has in these mounts. */
export function homesOf(
  view: ReadTx,
  { task }: NormalizedServiceSpec,
  mounts: readonly Mount[],
): readonly NormalizedNode[] {
  const isOn = ({ id }: NormalizedNode, { source }: Mount): boolean =>
    view.volumes.byName(source.replace("{{.Task.Slot}}", id)).some(({ nodeId }) => nodeId === id);
  return view.nodes
    .all()
    .filter((node) => meetsPlacement(node, task.placement) && mounts.some((mount) => isOn(node, mount)));
}

/** The nodes that have such a volume, and get no new task now. */
export function missedHomes(view: ReadTx, spec: NormalizedServiceSpec): readonly NormalizedNode[] {
  const nodes = nodesFor(view, { spec });
  return homesOf(view, spec, spec.task.container.mounts.filter(followsImage)).filter(({ id }) => !nodes.has(id));
}

/** Explains why the renewal is incomplete although all tasks run. Nodes may have dropped out since the plan. */
export function whyNotRenewed(view: ReadTx, { id, spec }: NormalizedService): string | undefined {
  if (nodesFor(view, { spec }).size === 0) return "no node can run it, so its anonymous volumes cannot be renewed";
  const renewed = view.tasks
    .byService(id)
    .filter((task) => task.spec.volumeRenewal === spec.task.volumeRenewal && task.status.state === TaskState.RUNNING);
  const missed = missedHomes(view, spec).find((node) => !renewed.some(({ nodeId }) => nodeId === node.id));
  return missed && `node ${nodeName(missed)} cannot run it, so its anonymous volumes there cannot be renewed`;
}
