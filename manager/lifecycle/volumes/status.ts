// The status of a copy in `volume ls --cluster`.

import { VolumeMove_Phase } from "../../../proto/gen/volume-moves.ts";
import { VolumeDisk_State } from "../../../proto/gen/volumes.ts";
import { isDown } from "../../../proto/model/node.ts";
import type { NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import { awaitsActivation, diskStateOf } from "../../../proto/model/volume/epoch.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { isHome } from "../../mechanisms/volumes/copies.ts";
import { isOutdated } from "../../mechanisms/volumes/epochs/blocked.ts";
import { rejoinedCopyOf } from "../../mechanisms/volumes/rejoined.ts";

export const STATUSES = [
  "home",
  "stale",
  "missing",
  "node down",
  "node removed",
  "shared",
  "local",
  "replica",
  "moving",
  "activating",
  "locked",
  "diverged",
] as const;

/** `homed` holds the names of the volumes that have a home on some node. */
export function statusOf(
  view: ReadTx,
  copy: NormalizedVolumeCopy,
  homed: ReadonlySet<string>,
): (typeof STATUSES)[number] {
  const node = view.nodes.get(copy.nodeId);
  if (node === undefined) return "node removed";
  if (copy.missing) return "missing";
  if (isDown(node)) return "node down";
  if (copy.shared) return "shared";
  if (awaitsActivation(copy)) return "activating";
  const isMoving = view.volumeMoves
    .bySource(node.id)
    .some(({ phase, volumes }) => phase < VolumeMove_Phase.STARTING && volumes.includes(copy.name));
  if (isMoving) return "moving";
  const state = diskStateOf(copy);
  if (state === VolumeDisk_State.REPLICA) return "replica";
  if (copy.inConflict) return "diverged";
  if (state === VolumeDisk_State.RETIRED) return copy.disk?.diverged === true ? "diverged" : "stale";
  if (isOutdated(view, copy)) return "stale";
  if (state === VolumeDisk_State.SEALED) return "locked";
  if (isHome(copy)) return "home";
  const isRejoined = (): boolean =>
    view.volumes.byName(copy.name).some((home) => isHome(home) && rejoinedCopyOf(view, home) === copy);
  return copy.stale || (copy.hasData && homed.has(copy.name) && !isRejoined()) ? "stale" : "local";
}
