// Purges volumes before their time when their node is about to run out of disk space, oldest first and only after the
// alert. Invariant: nothing that a deployer does purges data that only the trash has.

import { sum } from "../../../proto/base/arrays.ts";
import { shortList } from "../../../proto/base/text.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import { Remover_Role as Role, TrashPressure } from "../../../proto/gen/trashed-volumes.ts";
import { restoreHoldOf } from "../../../proto/model/restore.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { type VolumeItem, isVolumeItem, newestFirst, restoreFrom } from "./items.ts";

/** The time for the alert to be delivered. */
const NOTICE_MS = 5_000;
/** For one report. The node reports again while it lacks space. */
const PURGES_MAX = 50;
const NAMES_MAX = 5;

/** `excessBytes` is the space that the node must free, or 0. */
export function relievePressure(tx: WriteTx, nodeId: string, excessBytes: number): void {
  const node = tx.nodes.get(nodeId);
  if (node === undefined) return;
  const pressure = node.trashPressure ?? TrashPressure.create();
  const store = (change: Partial<TrashPressure>): void =>
    tx.nodes.rewrite({ ...node, trashPressure: { ...pressure, ...change } });
  const items = tx.trashItems.byNode(nodeId).filter(isVolumeItem);
  const isShort = excessBytes > 0 && items.length > 0;
  if (isShort !== pressure.sinceMs > 0) store({ sinceMs: isShort ? tx.atMs : 0 });
  else if (isShort && Math.abs(tx.atMs - pressure.sinceMs) >= NOTICE_MS && restoreHoldOf(tx) === undefined) {
    const freeing = sum(items.filter(({ isPurging }) => isPurging).map(sizeOf));
    const purged = enoughOf(expendableOn(tx, nodeId), excessBytes - freeing);
    for (const item of purged) tx.trashItems.update({ ...item, isPurging: true, isPurgedEarly: true });
    const names = purged.map(({ name }) => name);
    if (purged.length > 0) store({ purgedAtMs: tx.atMs, purged: shortList(names, NAMES_MAX) });
  }
}

/**
 * The items that may go early, in that order. If a deployer removed one, or may be the one who fills the disk, it goes
 * only if its home remains. A backup is no such copy, because it lacks the later writes.
 */
export function expendableOn(view: ReadTx, nodeId: string): readonly VolumeItem[] {
  const isShared = view.nodes.get(nodeId)?.usedByDeployer === true;
  const items = view.trashItems.byNode(nodeId).filter(isVolumeItem);
  const isGuarded = ({ content }: VolumeItem): boolean => isShared || content.value.remover?.isDeployer === true;
  return newestFirst(items)
    .toReversed()
    .filter((item) => !item.isPurging && item.content.value.sizeBytes !== 0 && restoreFrom(view, item) === undefined)
    .filter((item) => !isGuarded(item) || hasHomeElsewhere(view, item));
}

/** Whether it is a replica whose home is in the trash of another node that is up. */
function hasHomeElsewhere(view: ReadTx, { content: { value }, name }: VolumeItem): boolean {
  const { remover } = value;
  if (remover?.role !== Role.REPLICA || remover.removalId === "") return false;
  return view.trashItems
    .byName(name)
    .filter(isVolumeItem)
    .some(
      ({ content: { value: other }, isPurging }) =>
        !isPurging &&
        other.cause === value.cause &&
        other.remover?.removalId === remover.removalId &&
        other.remover.role === Role.CURRENT &&
        view.nodes.get(other.nodeId)?.status.state === NodeStatus_State.READY,
    );
}

function enoughOf(items: readonly VolumeItem[], bytes: number): readonly VolumeItem[] {
  const chosen: VolumeItem[] = [];
  let missingBytes = bytes;
  for (const item of items.slice(0, PURGES_MAX)) {
    if (missingBytes <= 0) break;
    chosen.push(item);
    missingBytes -= sizeOf(item);
  }
  return chosen;
}

/** One that is not measured yet may be enough by itself. */
function sizeOf({ content }: VolumeItem): number {
  return content.value.sizeBytes ?? Infinity;
}
