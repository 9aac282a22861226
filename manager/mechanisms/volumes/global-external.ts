// Checks that every node of a global service has the external volumes that it mounts by name alone. Such a task cannot
// go to another node, and its own would create an empty local volume instead. Read-only.

import { shortList } from "../../../proto/base/text.ts";
import { type Mount, Mount_Type } from "../../../proto/gen/specs.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedService } from "../../../proto/model/objects.ts";
import { isGlobal } from "../../../proto/model/service/mode.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import type { Obstacle } from "../../../proto/model/volume/wait.ts";
import { declaredMount } from "../../../proto/model/volume/storage.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { copyId } from "./copies.ts";
import { existingCopies } from "./existing.ts";
import { externalCopiesFor } from "./external.ts";
import { type VolumeTask, nextTaskOf } from "./uses.ts";

const NODES_NAMED_MAX = 5;

/** Explains which of the nodes would not give the mount the volume that it names. Undefined if all would. */
export function whyUnreached(
  tx: ReadTx,
  { mount, service }: { readonly mount: Mount; readonly service: NormalizedService },
  nodes: readonly NormalizedNode[],
): string | undefined {
  const { source, target, type } = mount;
  if (nodes.length === 0 || !isGlobal(service.spec) || type !== Mount_Type.VOLUME || source === "") return undefined;
  const served = externalCopiesFor(tx, { service, task: nextTaskOf(service, 0) }, source);
  const existing = existingCopies(tx, source);
  if (served.length === 0 && (existing.length === 0 || !isDeclaredExternal(service, mount))) return undefined;
  // A node of 0.4.0 does not say where a shared volume is.
  const unknown = existing.filter(({ driver, fileExport, shared }) => shared && (driver ?? fileExport) === undefined);
  const reached = new Set((served.length > 0 ? [...served, ...unknown] : existing).map(({ nodeId }) => nodeId));
  const lacking = nodes.filter(({ id }) => !reached.has(id)).map(nodeName);
  if (lacking.length === 0) return undefined;
  const declare =
    STACK_LABEL in service.spec.labels
      ? `list ${target} under x-tsswarm.per_node_volumes`
      : "add per-node to the mount's options";
  return `external volume ${source} is not on ${shortList(lacking.sort(), NODES_NAMED_MAX)}, where the task would get a local one instead: create it there, or add a constraint; for separate copies, ${declare}`;
}

/**
 * Returns why a global task must wait for an external volume. A node that already has a volume of that name creates no
 * new one, so a task that has been using a local volume there is not held back.
 */
export function unreachedVolume(
  tx: ReadTx,
  service: NormalizedService,
  task: VolumeTask & { readonly nodeId: string },
): Obstacle | undefined {
  const node = isGlobal(service.spec) ? tx.nodes.get(task.nodeId) : undefined;
  if (node === undefined) return undefined;
  const [reason] = task.spec.container.mounts
    .filter(({ source }) => tx.volumes.get(copyId({ name: source, nodeId: node.id })) === undefined)
    .flatMap((mount) => whyUnreached(tx, { service, mount: declaredMount(service.spec, mount) }, [node]) ?? []);
  return reason === undefined ? undefined : { reason, isLasting: true };
}

/**
 * Whether a stack file declared the volume as `external`. Every other volume of a stack gets the stack's label, also
 * from Docker, so a mount without labels, options or a driver must be external.
 */
function isDeclaredExternal({ spec }: NormalizedService, mount: Mount): boolean {
  const { volumeDriver, volumeLabels, volumeOptions, volumePerNode, volumeStack } = mount;
  const isOnlyNamed = volumeDriver === "" && Object.keys({ ...volumeLabels, ...volumeOptions }).length === 0;
  return STACK_LABEL in spec.labels && isOnlyNamed && volumePerNode !== true && volumeStack === undefined;
}
