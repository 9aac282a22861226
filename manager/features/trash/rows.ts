// Groups the items of the trash into the rows that users see, and finds the rows that a user means.

import { sum } from "../../../proto/base/arrays.ts";
import type { UnixMs } from "../../../proto/base/clock.ts";
import { invalid, notFound } from "../../../proto/base/errors.ts";
import { shortList, truncate } from "../../../proto/base/text.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import type { TrashRow } from "../../../proto/gen/trash-control.ts";
import { Remover_Role as Role } from "../../../proto/gen/trashed-volumes.ts";
import { type NormalizedTrashItem, shortTrashId, trashPeriodOf } from "../../../proto/model/trash.ts";
import { type VolumeItem, isVolumeItem, kindOf, newestFirst } from "../../mechanisms/trash/items.ts";
import { hostOf } from "../../mechanisms/volumes/copies.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { isBackupsItem } from "../../mechanisms/trash/backups.ts";

/** One item, or the copies of a volume that one command removed. The first, a current copy if any, gives it its ID. */
export type Row = readonly [NormalizedTrashItem, ...NormalizedTrashItem[]];

/** Newest first. */
export function rowsOf(items: readonly NormalizedTrashItem[]): readonly Row[] {
  const groups = Map.groupBy(newestFirst(items), (item) => {
    const removalId = removalIdOf(item);
    return removalId ? [removalId, item.name, item.stack, kindOf(item), item.isPurging].join("\0") : item.id;
  });
  return [...groups.values()].flatMap((group): Row[] => {
    const [first, ...rest] = group.toReversed().sort((a, b) => roleOf(a) - roleOf(b));
    return first === undefined ? [] : [[first, ...rest]];
  });
}

export function roleOf(item: NormalizedTrashItem): Role {
  return (isVolumeItem(item) ? item.content.value.remover?.role : undefined) ?? Role.CURRENT;
}

export function removalIdOf(item: NormalizedTrashItem): string {
  return (isVolumeItem(item) ? item.content.value.remover?.removalId : undefined) ?? "";
}

export function isReachable(view: ReadTx, { content }: VolumeItem): boolean {
  return view.nodes.get(content.value.nodeId)?.status.state === NodeStatus_State.READY;
}

/** The row with this ID, else all of this name or stack, else the one with this ID prefix. Throws NotFound. */
export function rowsMatching(rows: readonly Row[], ref: string): readonly Row[] {
  if (ref === "") throw invalid('a name or ID from "tsswarm trash ls" is required');
  const exact = rows.filter(([{ id }]) => id === ref);
  const named = rows.filter(([{ name, stack }]) => name === ref || stack === ref);
  if (exact.length + named.length > 0) return exact.length > 0 ? exact : named;
  const found = rows.filter(([{ id }]) => id.startsWith(ref));
  const ids = found.map(([{ id }]) => shortTrashId(id));
  if (found.length > 1) throw invalid(`${ref} is ambiguous: use one of the IDs ${shortList(ids, 5)}`);
  if (found.length === 0) throw notFound(`${truncate(ref, 80)} is not in the trash: "tsswarm trash ls" lists what is`);
  return found;
}

export function expiryOf(view: ReadTx, { countedAtMs, countedMs, meta }: NormalizedTrashItem): UnixMs {
  return (countedAtMs || meta.createdAtMs) + trashPeriodOf(view.clusters.all()[0]?.spec) - countedMs;
}

export function describeRow(view: ReadTx, row: Row): TrashRow {
  const [first] = row;
  const { author, id, isPurging, name, removedAtMs, stack } = first;
  const volumes = row.filter(isVolumeItem);
  const sizes = volumes.flatMap(({ content }) => content.value.sizeBytes ?? []);
  const hosts = (items: readonly VolumeItem[]): string[] => items.map(({ content }) => hostOf(view, content.value));
  const errors = row.flatMap((item) => view.volumeJobs.byOwner(item.id)).map(({ status }) => status.error);
  return {
    id,
    name,
    stack,
    author,
    isPurging,
    removedAtMs,
    kind: kindOf(first),
    sizeBytes: sizes.length === 0 ? undefined : sum(sizes),
    expiresAtMs: Math.min(...row.map((item) => expiryOf(view, item))),
    nodes: hosts(volumes),
    unreachableNodes: hosts(volumes.filter((item) => !isReachable(view, item))),
    itemIds: row.map((item) => item.id),
    error: errors.find((error) => error !== "") ?? (isBackupsItem(first) ? first.content.value.error : ""),
  };
}
