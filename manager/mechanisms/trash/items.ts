// Reads and creates the records of the trash.

import { type SwarmError, exhausted } from "../../../proto/base/errors.ts";
import { type VolumeRestore, VolumeRestore_Phase as Phase } from "../../../proto/gen/backups.ts";
import { TrashItem } from "../../../proto/gen/trash.ts";
import {
  Remover_Role as Role,
  type TrashedVolume,
  TrashedVolume_Cause as Cause,
} from "../../../proto/gen/trashed-volumes.ts";
import { currentAmong } from "../../../proto/model/volume/current.ts";
import type { NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import { isVolumeReplica } from "../../../proto/model/volume/replica-health.ts";
import { withMeta } from "../../../proto/model/service/stack.ts";
import { type NormalizedTrashItem, TRASH_KINDS, type TrashKind } from "../../../proto/model/trash.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";

/** The limit for a stack is lower, so that one deployer cannot keep the others from removing anything. */
const ITEMS_MAX = { stack: 1_000, cluster: 20_000 };

export type VolumeItem = NormalizedTrashItem & {
  readonly content: { readonly $case: "volume"; readonly value: TrashedVolume };
};

export function isVolumeItem(item: NormalizedTrashItem): item is VolumeItem {
  return item.content?.$case === "volume";
}

export function kindOf({ content }: NormalizedTrashItem): TrashKind {
  if (content?.$case === "deployed") return TRASH_KINDS.find((kind) => kind === content.value.part) ?? "stack";
  if (content?.$case !== "volume") return "backups";
  return content.value.cause === Cause.REPLACED ? "replaced" : "volume";
}

/**
 * `copies` are from before the first was removed. A replica may be purged early, so one that holds more than an earlier
 * state of its home counts as stale.
 */
export function roleAmong(copies: readonly NormalizedVolumeCopy[], copy: NormalizedVolumeCopy): Role {
  const { disk, id, name } = copy;
  const current = currentAmong(copies.filter((each) => each.name === name));
  if (!isVolumeReplica(copy)) return current.some((each) => each.id === id) ? Role.CURRENT : Role.STALE;
  const hasMore = disk?.kept === undefined || Object.keys(disk.kept.ids).length > 0 || disk.diverged;
  return hasMore ? Role.STALE : Role.REPLICA;
}

export function newestFirst<Item extends NormalizedTrashItem>(items: readonly Item[]): readonly Item[] {
  return items.toSorted((a, b) => b.removedAtMs - a.removedAtMs || (a.id < b.id ? -1 : 1));
}

/** Records something that this transaction removes. */
export function addToTrash(tx: WriteTx, item: Pick<TrashItem, "content" | "id" | "name" | "stack">): void {
  tx.trashItems.create(withMeta({ ...TrashItem.create(), ...item, removedAtMs: tx.atMs, author: tx.author }));
}

/** Call it before a request adds to the trash. A full trash rejects the request, because nothing may go early. */
export function checkTrashRoom(view: ReadTx, stack: string): void {
  const isStackFull = stack !== "" && view.trashItems.byStack(stack).length >= ITEMS_MAX.stack;
  if (!isStackFull && view.trashItems.count() < ITEMS_MAX.cluster) return;
  throw trashFull(isStackFull ? `${ITEMS_MAX.stack} items of stack ${stack}` : `${ITEMS_MAX.cluster} items`);
}

/** For a request that may make nodes add volumes. Other items do not count, so that they cannot block a deploy. */
export function checkVolumeRoom(view: ReadTx, stack: string): void {
  if (view.trashItems.byStack(stack).filter(isVolumeItem).length >= ITEMS_MAX.stack)
    throw trashFull(`${ITEMS_MAX.stack} volumes of stack ${stack}`);
}

function trashFull(held: string): SwarmError {
  return exhausted(
    `the trash is full, with ${held}: wait until some expire, or have an admin run "tsswarm trash purge"`,
  );
}

/** The restore in progress that reads the item. */
export function restoreFrom(view: ReadTx, { content: { value } }: VolumeItem): VolumeRestore | undefined {
  return view.volumeRestores
    .all()
    .find(
      ({ phase, source }) =>
        phase < Phase.COMPLETE && source?.nodeId === value.nodeId && source.data?.value === value.entryId,
    );
}
