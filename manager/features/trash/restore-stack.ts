// The trash's part in restoring a stack: it checks the item and restores the volumes. The client then deploys the stack
// (manager/lifecycle/stacks/trash/), so no task can start on a volume whose restore has failed.

import { invalid } from "../../../proto/base/errors.ts";
import type { RestoreTrashRequest, RestoreTrashResponse } from "../../../proto/gen/trash-control.ts";
import { newId } from "../../../proto/model/ids.ts";
import type { NormalizedTrashItem } from "../../../proto/model/trash.ts";
import { ownsStack } from "../../../proto/model/users/permissions.ts";
import { trashedStackOf } from "../../lifecycle/services/trash/contents.ts";
import { restorableItem } from "../../lifecycle/stacks/trash/deploy.ts";
import { restoreFile, restoreVariables } from "../../lifecycle/stacks/trash/parts.ts";
import { hasVolume } from "../../lifecycle/stacks/trash/service.ts";
import { kindOf } from "../../mechanisms/trash/items.ts";
import { checkStart } from "../../operations/blockers.ts";
import { subject } from "../../operations/source.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { beginTrashedVolumes } from "./restore-volumes.ts";
import { type Row, rowsOf } from "./rows.ts";
import type { TrashDeps } from "./types.ts";

export async function restoreStack(
  deps: TrashDeps,
  item: NormalizedTrashItem,
  { beginsStack = false, target }: RestoreTrashRequest,
): Promise<Partial<RestoreTrashResponse>> {
  const { deployer: user, guardedStore = deps.store, operations, random, store } = deps;
  const { id: trashItemId, name, stack } = item;
  const kind = kindOf(item);
  if (target !== "" && target !== name)
    throw invalid(`${kind} ${name} can only be restored under its own name: leave out --as`);
  const checkIdle = (view: ReadTx): void =>
    checkStart(operations, view, { kind: "deploy", subject: subject("stack", stack) });
  checkIdle(store.view());
  if (kind === "secret" || kind === "config") await restoreFile(guardedStore, item, kind);
  else if (kind === "variables")
    await guardedStore.update((tx) => {
      checkIdle(tx);
      restoreVariables(tx, item, { user, revision: newId(random) });
    });
  if (kind !== "stack") return {};
  return store.update((tx) => {
    restorableItem(tx, { stack, trashItemId });
    const rows = volumesOf(deps, tx, item);
    const isLost = (volume: string): boolean => !hasVolume(tx, volume) && !rows.some(([each]) => each.name === volume);
    const lostVolumes = trashedStackOf(item)?.volumes.filter(isLost) ?? [];
    return { lostVolumes, ...(beginsStack && beginTrashedVolumes(deps, tx, { rows })) };
  });
}

/** For each volume, the first removal after the stack's. A later stack of that name may have used the volume meanwhile. */
function volumesOf({ deployer }: TrashDeps, view: ReadTx, item: NormalizedTrashItem): readonly Row[] {
  const mounted = trashedStackOf(item)?.volumes ?? [];
  const later = view.trashItems
    .all()
    .filter(({ removedAtMs, stack }) => removedAtMs >= item.removedAtMs && (!deployer || ownsStack(deployer, stack)));
  const successors = later.filter(
    (each) => each.id !== item.id && each.stack === item.stack && kindOf(each) === "stack",
  );
  const untilMs = Math.min(...successors.map(({ removedAtMs }) => removedAtMs));
  const volumes = later
    .filter((each) => kindOf(each) === "volume" && !each.isPurging)
    .filter(
      ({ name, removedAtMs, stack }) =>
        (stack === item.stack && removedAtMs < untilMs) || (mounted.includes(name) && !hasVolume(view, name)),
    );
  return [...Map.groupBy(rowsOf(volumes), ([{ name }]) => name).values()].flatMap((rows) => rows.slice(-1));
}
