// Finds services that mount the same volume name but run on different nodes, and so get separate copies, although no
// mount has the option `per-node`. Read-only.

import type { Mount } from "../../../proto/gen/specs.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { replicasOf } from "../../../proto/model/service/mode.ts";
import { meetsPlacement } from "../../../proto/model/service/placement.ts";
import { isHostPath } from "../../../proto/model/volume/host-path.ts";
import { isPerSlot } from "../../../proto/model/volume/storage.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { requirementsOf } from "./requirements.ts";
import { type VolumeTask, mountsNamed, nextTaskOf, sharersOf, usesOf } from "./uses.ts";

/** Maximum slots checked per service. */
const SLOTS_MAX = 20;

export interface Separation {
  readonly name: string;
  readonly mount: Mount;
  readonly other: NormalizedService;
  readonly isWrittenByBoth: boolean;
}

export function separationsOf(view: ReadTx, service: NormalizedService): readonly Separation[] {
  const { spec } = service;
  const length = spec.task.container.mounts.some(isPerSlot) ? Math.min(SLOTS_MAX, replicasOf(spec) || 1) : 1;
  return Array.from({ length }, (_, index) => inSlot(view, service, nextTaskOf(service, index + 1))).flat();
}

function inSlot(view: ReadTx, service: NormalizedService, task: VolumeTask): readonly Separation[] {
  return usesOf(service, task).flatMap((use) => {
    const { name } = use;
    // Services that are pinned to different nodes mean to have their own directory at a host path.
    if (isHostPath(name) || view.volumes.byName(name).some(({ shared }) => shared)) return [];
    return sharersOf(view, task, [use]).flatMap((other) => {
      const otherTask = nextTaskOf(other, task.slot);
      const sides = [mountsNamed(service, task, name), mountsNamed(other, otherTask, name)];
      const [mount] = sides.flat();
      if (mount === undefined || sides.flat().some(({ volumePerNode }) => volumePerNode === true)) return [];
      const ours = nodesFor(view, { service, task }, name);
      const theirs = nodesFor(view, { service: other, task: otherTask }, name);
      if (ours.size === 0 || theirs.size === 0 || [...ours].some((id) => theirs.has(id))) return [];
      return { name, mount, other, isWrittenByBoth: sides.every((mounts) => mounts.some(({ readOnly }) => !readOnly)) };
    });
  });
}

/** Returns the IDs of the nodes on which the task could use the volume. */
function nodesFor(
  view: ReadTx,
  { service, task }: { readonly service: NormalizedService; readonly task: VolumeTask },
  name: string,
): ReadonlySet<string> {
  const copies = requirementsOf(view, service, task).find((each) => each.name === name)?.copies;
  if (copies !== undefined) return new Set(copies.map(({ nodeId }) => nodeId));
  return new Set(
    view.nodes.all().flatMap((node) => (meetsPlacement(node, service.spec.task.placement) ? node.id : [])),
  );
}
