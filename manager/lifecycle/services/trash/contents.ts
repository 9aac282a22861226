// Presents the copies of an item as a state of their own, so that the rules about live stacks can read a removed one.

import type { TrashItem } from "../../../../proto/gen/trash.ts";
import type { TrashedStack } from "../../../../proto/gen/trashed-stacks.ts";
import type { Kind, Objects } from "../../../persistence/store/kinds.ts";
import { Tables } from "../../../persistence/store/tables.ts";
import { originalOf } from "../../../persistence/store/trashed-objects.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";

/** The large fields, which rarely differ between two removals of a stack. */
export const PAYLOADS: { readonly [K in Kind]?: keyof Objects[K] } = {
  fileVersion: "data",
  stackVersion: "source",
  stackEnvironment: "values",
};

const states = new WeakMap<TrashItem, ReadTx>();

export function trashedStackOf(item: TrashItem | undefined): TrashedStack | undefined {
  return item?.content?.$case === "deployed" ? item.content.value : undefined;
}

/** The stack that a deploy restores. Undefined for any other deploy. */
export function removedStack(
  view: ReadTx,
  deploy: { readonly trashItemId?: string | undefined } | undefined,
): ReadTx | undefined {
  const item = view.trashItems.get(deploy?.trashItemId ?? "");
  return item && contentsOf(view, item);
}

export function contentsOf(view: ReadTx, item: TrashItem): ReadTx {
  return states.getOrInsertComputed(item, () => {
    const tables = new Tables();
    const put = <K extends Kind>(kind: K, object: Objects[K]): void => void tables.rows[kind].put(object.id, object);
    const setId = trashedStackOf(item)?.setId;
    for (const copy of setId === undefined ? [] : view.trashedObjects.bySet(setId)) {
      const { kind, object } = originalOf(copy);
      const [field, payload] = [PAYLOADS[kind], view.trashedObjects.get(copy.payloadId)];
      put(kind, field === undefined || payload === undefined ? object : { ...object, [field]: payload.data });
    }
    return { ...tables.reads, version: 0 };
  });
}
