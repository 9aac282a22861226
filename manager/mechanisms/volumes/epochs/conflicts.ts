// Finds the copies that were written without this state's knowledge, because the state was restored from an earlier
// backup. Such a copy is in conflict with the home until it becomes the home, is removed, or an operator chooses one.

import { shortList } from "../../../../proto/base/text.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import { VolumeDisk_State } from "../../../../proto/gen/volumes.ts";
import { isDown, nodeName } from "../../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { meetsPlacement } from "../../../../proto/model/service/placement.ts";
import { diskStateOf, epochOf } from "../../../../proto/model/volume/epoch.ts";
import { StateRestoreGate } from "../../placement/state-restore-gate.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { copyOn, hostOf, isHome } from "../copies.ts";
import { returnedAfterRestore } from "../recovery/survivors.ts";
import { servicesOn } from "../replicas/desired.ts";
import { homedMounts } from "../uses.ts";

const NAMED_MAX = 3;

/**
 * Says why no home can be trusted yet. After a restore of the cluster's state, the nodes must first report their
 * volumes. Nodes that are down are ignored here, because the restore's hold waits for those.
 */
export function awaitedReports(tx: ReadTx): string | undefined {
  const awaited = tx.nodes.byVolumeState("unreported").filter((node) => !isDown(node));
  if (awaited.length === 0) return undefined;
  return `the restore is waiting for a volume report from ${shortList(awaited.map(nodeName).sort(), NAMED_MAX)}`;
}

/** Says why no home may be replaced yet: a restored state may lack the current copy, or the task that writes to it. */
export function whyWritersUnknown(tx: ReadTx): string | undefined {
  return awaitedReports(tx) ?? StateRestoreGate.of(tx)?.awaitedNodes;
}

/** Whether the node joined after the epoch was assigned. If so, another cluster may have assigned it. */
export function joinedAfter({ meta }: NormalizedNode, epoch: number): boolean {
  return meta.createdAtMs >= (epoch + 1) * 1_000;
}

/** Compares a reported copy with its stored record, and returns the record to store. */
export function withConflict(tx: ReadTx, node: NormalizedNode, copy: NormalizedVolumeCopy): NormalizedVolumeCopy {
  if (isHome(copy) || copy.shared || !copy.hasData || diskStateOf(copy) !== VolumeDisk_State.ACTIVE) return copy;
  const known = copyOn(tx, node, copy.name);
  const epoch = epochOf(copy);
  const homes = tx.volumes.byName(copy.name).filter(isHome);
  if (epoch > epochOf(known)) {
    const isNewer = homes.some((home) => epochOf(home) < epoch && home.meta.createdAtMs < (epoch + 1) * 1_000);
    const isUnforeseen = node.volumesUnreported || (isNewer && joinedAfter(node, epoch));
    return isUnforeseen ? { ...copy, stale: false, inConflict: homes.length > 0 } : copy;
  }
  if (!node.volumesUnreported || known.retirement !== undefined) return copy;
  if (known.reported && (known.hasData || known.stale)) return copy;
  const couldHaveMoved = (home: NormalizedVolumeCopy): boolean =>
    known.stale ||
    servicesOn(tx, home).every(
      (each) => homedMounts(each).length > 0 && meetsPlacement(node, each.spec.task.placement),
    );
  return homes.some(couldHaveMoved) ? { ...copy, stale: false, inConflict: true } : copy;
}

/** The copies that may be newer than the home. */
export function rivalsOf(tx: ReadTx, home: NormalizedVolumeCopy): readonly NormalizedVolumeCopy[] {
  return conflictsOf(tx, home.name).filter(
    (copy) =>
      !copy.stale && (epochOf(copy) === 0 || epochOf(copy) > epochOf(home)) && !returnedAfterRestore(tx, copy, home),
  );
}

export function conflictsOf(tx: ReadTx, name: string): readonly NormalizedVolumeCopy[] {
  return tx.volumes.byName(name).filter(({ inConflict }) => inConflict);
}

/** Says which copies may have changes that the home lacks, or returns undefined. */
export function conflictText(tx: ReadTx, home: NormalizedVolumeCopy): WarningText | undefined {
  const hosts = conflictsOf(tx, home.name).flatMap((copy) => (copy.id === home.id ? [] : [hostOf(tx, copy)]));
  if (hosts.length === 0) return undefined;
  return asWarning(
    "copies-diverged",
    `volume ${home.name} on ${shortList(hosts.sort(), NAMED_MAX)} may have changes that its home on ${hostOf(tx, home)} lacks`,
  );
}
