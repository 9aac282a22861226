// Handles an active copy with an epoch that this state never assigned, as after a restore of the cluster's state: the
// homes of older copies move to it.

import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import { VolumeDisk_State } from "../../../../proto/gen/volumes.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { restoreHoldOf } from "../../../../proto/model/restore.ts";
import { meetsPlacement } from "../../../../proto/model/service/placement.ts";
import { diskStateOf, epochOf, lineageOf } from "../../../../proto/model/volume/epoch.ts";
import { liveServiceNamed } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { isHome, withHome } from "../copies.ts";
import { hasLeft } from "../rejoined.ts";
import { whyBlocked } from "./blocked.ts";
import { joinedAfter } from "./conflicts.ts";
import { copyChangeOf } from "../operations/sources.ts";

const { DOWN } = NodeStatus_State;

/** Returns the records to write, or none. */
export function followHighestEpoch(tx: ReadTx, name: string): readonly NormalizedVolumeCopy[] {
  const copies = tx.volumes.byName(name);
  const candidates = copies.filter((copy) => isActive(copy) && tx.nodes.get(copy.nodeId) !== undefined);
  for (const winner of candidates.toSorted((a, b) => epochOf(b) - epochOf(a))) {
    if (whyBlocked(tx, winner) !== undefined) continue;
    const losers = copies.filter((home) => isHome(home) && home.id !== winner.id && yieldsTo(tx, { home, winner }));
    // The winner is marked as expected only once it is a home. An older home may have yet to report its lineage, and
    // one of another lineage yields only to an unexpected epoch.
    if (losers.length === 0 && !(isHome(winner) && isUnexpected(winner))) continue;
    const services = losers.flatMap(({ homeOf }) => homeOf);
    return withHome(tx, { ...asExpected(winner), hasData: true }, services).map((copy) =>
      copy.id === winner.id ? copy : overtaken(tx, { home: copy, winner }),
    );
  }
  return [];
}

/**
 * Returns the records to write in a restored state. An epoch that the backup already knew, such as that of a forgotten
 * home whose disk came back, is no sign of a later move.
 */
export function withKnownEpochs(view: ReadTx): readonly NormalizedVolumeCopy[] {
  return view.volumes
    .all()
    .filter((copy) => isActive(copy) && isUnexpected(copy) && !isHome(copy))
    .map(asExpected);
}

/** A home that tasks could use until now may have new writes. It is retired as diverged, which preserves them. */
function overtaken(
  tx: ReadTx,
  { home, winner }: Record<"home" | "winner", NormalizedVolumeCopy>,
): NormalizedVolumeCopy {
  const left = { ...home, activation: undefined };
  const isKnown = !hasLeft(tx, home) && tx.nodes.get(home.nodeId)?.volumesUnreported === false;
  const wasUsable = isKnown && home.hasData && !home.missing && diskStateOf(home) === VolumeDisk_State.ACTIVE;
  if (!wasUsable || !winner.inConflict) return left;
  const retirement = { lineage: lineageOf(left) || lineageOf(winner), epoch: epochOf(winner), diverged: true };
  return { ...left, retirement, inConflict: true };
}

function asExpected(copy: NormalizedVolumeCopy): NormalizedVolumeCopy {
  return {
    ...copy,
    activationAuthor: undefined,
    activation: { lineage: lineageOf(copy), epoch: epochOf(copy), stagedId: "", overwrite: false },
  };
}

function isActive(copy: NormalizedVolumeCopy): boolean {
  return epochOf(copy) > 0 && !copy.missing && diskStateOf(copy) === VolumeDisk_State.ACTIVE;
}

/** Whether the disk has a higher epoch than this state has assigned to the copy. */
function isUnexpected({ activation, disk }: NormalizedVolumeCopy): boolean {
  return (disk?.epoch ?? 0) > (activation?.epoch ?? 0);
}

/** A home outside the winner's lineage may be an unrelated volume, so it yields only on other evidence. */
function yieldsTo(tx: ReadTx, { home, winner }: Record<"home" | "winner", NormalizedVolumeCopy>): boolean {
  // A former home that has become a replica has the epoch of the copy that it follows.
  const isBehind = epochOf(home) < epochOf(winner);
  if (lineageOf(home) === lineageOf(winner)) return isBehind || diskStateOf(home) === VolumeDisk_State.REPLICA;
  if (!isBehind || isHome(winner) || !isUnexpected(winner)) return false;
  if (diskStateOf(home) === VolumeDisk_State.SEALED) return copyChangeOf(tx, home.name)?.kind !== "move";
  const node = tx.nodes.get(winner.nodeId);
  const isLost = home.missing || (tx.nodes.get(home.nodeId)?.status.state ?? DOWN) === DOWN;
  const isOutlived = isLost && home.meta.updatedAtMs < (epochOf(winner) + 1) * 1_000;
  if (node === undefined) return false;
  const isOwnDecision = winner.inConflict && !joinedAfter(node, epochOf(winner));
  if (restoreHoldOf(tx) === undefined && !isOutlived && !isOwnDecision) return false;
  return home.homeOf
    .flatMap((name) => liveServiceNamed(tx, name) ?? [])
    .every(({ spec }) => meetsPlacement(node, spec.task.placement));
}
