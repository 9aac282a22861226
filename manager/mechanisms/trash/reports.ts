// Stores a node's report of its trash. A node is not trusted: it can change only its own items, and only so many.

import { createHash } from "node:crypto";
import { equalValues } from "../../../proto/base/equal.ts";
import { invalid } from "../../../proto/base/errors.ts";
import { TrashItem } from "../../../proto/gen/trash.ts";
import { type ReportTrashRequest, type TrashEntry, TrashedVolume } from "../../../proto/gen/trashed-volumes.ts";
import { TRASH } from "../../../proto/model/features.ts";
import { ID_LENGTH, isId } from "../../../proto/model/ids.ts";
import { nodeNameOf } from "../../../proto/model/node.ts";
import { withMeta } from "../../../proto/model/service/stack.ts";
import { isVolumeName } from "../../../proto/model/volume/volume.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";
import { type VolumeItem, isVolumeItem } from "./items.ts";
import { relievePressure } from "./pressure.ts";

const PAGE_MAX = 100;
/** It leaves room for the writes of `relievePressure`. */
const CHANGES_MAX = 120;
/** Further entries stay on the node, and are recorded by a later report, once there is room. */
const NODE_ITEMS_MAX = 5_000;
const TEXT_LENGTH_MAX = 255;

/** "partly" means that the transaction is full, so the same request must be stored again in another. */
export type ReportOutcome = "stored" | "partly" | "unsupported";

export function storeTrashReport(tx: WriteTx, nodeId: string, request: ReportTrashRequest): ReportOutcome {
  const { after, entries, through } = request;
  if (entries.length > PAGE_MAX) throw invalid(`a report can have at most ${PAGE_MAX} entries of the trash`);
  if (!tx.allows(TRASH)) return "unsupported";
  // One bad entry must not hide the others.
  const reported = new Map(entries.filter(isValid).map((entry) => [entry.id, entry]));
  const stored = new Map(
    tx.trashItems
      .byNode(nodeId)
      .filter(isVolumeItem)
      .map((item) => [item.content.value.entryId, item]),
  );
  for (const [id, item] of stored) {
    if (reported.has(id) || id <= after || (through !== "" && id > through)) continue;
    // The node may have merged it into another entry, so only the purge job can tell that its data is gone.
    if (item.isPurging) continue;
    if (!tx.fits(CHANGES_MAX, [item])) return "partly";
    tx.trashItems.remove(item.id);
    stored.delete(id);
  }
  let room = NODE_ITEMS_MAX - stored.size;
  for (const entry of reported.values()) {
    const old = stored.get(entry.id);
    const item = old === undefined ? newItem(tx, nodeId, entry) : remeasured(old, entry);
    if (old === undefined ? room <= 0 : equalValues(old, item)) continue;
    if (!tx.fits(CHANGES_MAX, [item])) return "partly";
    if (old === undefined) {
      tx.trashItems.create(item);
      room -= 1;
    } else tx.trashItems.update(item);
  }
  if (through === "") relievePressure(tx, nodeId, request.excessBytes);
  return "stored";
}

export function trashItemId({ entryId, nodeId }: Pick<TrashedVolume, "entryId" | "nodeId">): string {
  const digest = createHash("sha256").update(`trash\0${nodeId}\0${entryId}`).digest("hex");
  return BigInt(`0x${digest}`).toString(36).padStart(ID_LENGTH, "0").slice(-ID_LENGTH);
}

function isValid({ id, name }: TrashEntry): boolean {
  return isId(id) && name.length <= TEXT_LENGTH_MAX && isVolumeName(name);
}

/** The period starts with the record, whatever the entry's age, so a wrong clock on a node cannot shorten it. */
function newItem(tx: WriteTx, nodeId: string, entry: TrashEntry): VolumeItem {
  const { ageMs, id: entryId, name, stack, volume = TrashedVolume.create() } = entry;
  const remover = volume.remover && {
    ...volume.remover,
    author: cleaned(volume.remover.author),
    removalId: cleaned(volume.remover.removalId),
  };
  const value: TrashedVolume = {
    ...volume,
    nodeId,
    entryId,
    remover,
    hostname: nodeNameOf(tx.nodes, nodeId),
    supersededBy: "",
    sizeBytes: sizeOf(entry),
    capacityBytes: Math.max(0, volume.capacityBytes),
  };
  const item = TrashItem.create({
    id: trashItemId(value),
    name,
    stack: cleaned(stack),
    removedAtMs: Math.max(0, tx.atMs - Math.max(0, ageMs)),
    author: remover?.author ?? "",
  });
  return { ...withMeta(item), content: { $case: "volume", value } };
}

function remeasured(item: VolumeItem, entry: TrashEntry): VolumeItem {
  const sizeBytes = sizeOf(entry);
  return sizeBytes === undefined
    ? item
    : { ...item, content: { $case: "volume", value: { ...item.content.value, sizeBytes } } };
}

function sizeOf({ volume }: TrashEntry): number | undefined {
  return volume?.sizeBytes === undefined ? undefined : Math.max(0, volume.sizeBytes);
}

/** The text is printed in terminals. */
function cleaned(text: string): string {
  return text.slice(0, TEXT_LENGTH_MAX).replaceAll(/\p{Cc}/gu, "?");
}
