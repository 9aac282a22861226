// `trash restore`: chooses the items that a name or ID means, and passes them to the restore of their kind.

import { invalid, preconditionError } from "../../../proto/base/errors.ts";
import { type RestoreTrashRequest, RestoreTrashResponse } from "../../../proto/gen/trash-control.ts";
import type { TrashKind } from "../../../proto/model/trash.ts";
import { ownsStack } from "../../../proto/model/users/permissions.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { kindOf } from "../../mechanisms/trash/items.ts";
import { restoreStack } from "./restore-stack.ts";
import { beginTrashedVolumes, newestPerVolume } from "./restore-volumes.ts";
import { type Row, describeRow, rowsMatching, rowsOf } from "./rows.ts";
import { rowsTogether } from "./together.ts";
import type { TrashDeps } from "./types.ts";
import { restoreBackups } from "../volume-backups/repository/trash.ts";

export async function restoreTrash(
  deps: TrashDeps,
  request: RestoreTrashRequest,
  context: CallContext,
): Promise<RestoreTrashResponse> {
  const { deployer, store } = deps;
  const view = store.view();
  const own = view.trashItems.all().filter(({ stack }) => deployer === undefined || ownsStack(deployer, stack));
  const all = rowsOf(own);
  const chosen = choose(rowsMatching(all, request.ref), request);
  const [first] = chosen;
  const isInPlace = chosen.length === 1 && request.overwrite && ["", first?.[0].name].includes(request.target);
  const rows = first !== undefined && isInPlace && request.alone !== true ? rowsTogether(view, first, all) : chosen;
  const target = isInPlace ? "" : request.target;
  const described = rows.map((row) => describeRow(view, row));
  const begun = await begin(deps, { ...request, rows, target }, context);
  return { ...RestoreTrashResponse.create(), ...begun, rows: described };
}

/** The rows are of one kind. They were read before the transaction, which must check that they can still be restored. */
function begin(
  deps: TrashDeps,
  request: RestoreTrashRequest & { readonly rows: readonly Row[] },
  _context: CallContext,
): Promise<Partial<RestoreTrashResponse>> {
  const item = request.rows[0]?.[0];
  switch (item?.content?.$case) {
    case "deployed":
      return restoreStack(deps, item, request);
    case "volume":
      return deps.store.update((tx) => beginTrashedVolumes(deps, tx, request));
    case "backups": {
      const itemIds = request.rows.flat().map(({ id }) => id);
      return deps.store.update((tx) => restoreBackups(tx, { ...request, itemIds })).then(() => ({}));
    }
    case undefined:
      throw preconditionError(`this manager cannot restore ${request.ref}`);
  }
}

/** `matching` are newest first. */
function choose(matching: readonly Row[], { onlyVolume, ref, target }: RestoreTrashRequest): readonly Row[] {
  const restorable = matching.filter(([{ isPurging }]) => !isPurging);
  if (restorable.length === 0) throw preconditionError(`${ref} is being purged, and can no longer be restored`);
  const rows = restorable.filter(([{ content }]) => !onlyVolume || content?.$case === "volume");
  if (rows.length === 0) throw invalid(`${ref} is not a volume: restore it with "tsswarm trash restore ${ref}"`);
  const of = (kind: TrashKind, field: "name" | "stack"): readonly Row[] =>
    rows.filter(([item]) => kindOf(item) === kind && item[field] === ref);
  const chosen =
    [
      of("stack", "name").slice(0, 1),
      of("volume", "name").slice(0, 1),
      of("backups", "name"),
      of("replaced", "name").slice(0, 1),
      newestPerVolume(of("volume", "stack")),
      of("backups", "stack"),
    ].find((each) => each.length > 0) ?? rows.slice(0, 1);
  if (target !== "" && chosen.length > 1 && chosen[0]?.[0].content?.$case === "volume")
    throw invalid(`stack ${ref} has several volumes in the trash, so one name is not enough: restore each by its name`);
  return chosen;
}
