// The part of the scheduler's volume filter that holds under both volume policies: no task goes to a copy that must not
// be mounted, and none starts elsewhere because its home is such a copy.

import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { mountSourceForSlot, storageKindOf } from "../../../../proto/model/volume/storage.ts";
import type { Obstacle } from "../../../../proto/model/volume/wait.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { explainBlocked } from "../remedies/remedies.ts";
import type { Requirement } from "../requirements.ts";
import type { VolumeTask } from "../uses.ts";
import { awaitsOperation } from "./blocked.ts";

/** Returns the reason if the task must wait because every copy of one of its volumes is blocked. */
export function blockedRequirement(tx: ReadTx, requirements: readonly Requirement[]): Obstacle | undefined {
  return requirements
    .map(({ copies }) => copies.map((copy) => obstacleAt(tx, copy)))
    .find((reasons) => !reasons.includes(undefined))?.[0];
}

/** Maps each node with a blocked copy of a volume of the task, except those named, to the reason. No home is needed. */
export function blockedNodes(
  tx: ReadTx,
  task: VolumeTask,
  except: readonly string[] = [],
): ReadonlyMap<string, Obstacle> {
  const copies = task.spec.container.mounts
    .filter((mount) => storageKindOf(mount) === "local")
    .map((mount) => mountSourceForSlot(mount, task))
    .flatMap((name) => (except.includes(name) ? [] : tx.volumes.byName(name)));
  return new Map(
    copies.flatMap((copy) => {
      const reason = obstacleAt(tx, copy);
      return reason === undefined ? [] : [[copy.nodeId, reason] as const];
    }),
  );
}

function obstacleAt(tx: ReadTx, copy: NormalizedVolumeCopy): Obstacle | undefined {
  const reason = explainBlocked(tx, copy);
  return reason === undefined ? undefined : { reason, isLasting: !awaitsOperation(tx, copy) };
}
