// The parts of a deploy's request that concern the trash. A restore is a deploy, and so has all of its checks.

import { SwarmError, invalid, notFound } from "../../../../proto/base/errors.ts";
import type { TrashItem } from "../../../../proto/gen/trash.ts";
import type { DeployOptions, StackSpec } from "../../../../proto/gen/stacks.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { FILE_KIND_NAMES } from "../../../../proto/model/secrets/files.ts";
import { Action, type NormalizedDeployment, StepKind } from "../../../../proto/model/service/stack.ts";
import { currentVersion, hasSameContent } from "../../../mechanisms/secret-store/stored.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { belongsTo } from "../../services/ownership/stack-members.ts";
import { contentsOf, trashedStackOf } from "../../services/trash/contents.ts";
import type { Remover } from "../../services/trash/copies.ts";
import { checkRoomForCopies } from "../../services/trash/room.ts";
import { servicesIn } from "../../services/trash/stack-objects.ts";
import type { Draft } from "../plan/draft.ts";
import { projectOf, putProject, settingsOf } from "../project/record.ts";
import { proposeSettings } from "../project/settings.ts";
import { putVariables } from "../variables/record.ts";
import { withRemovedVariables } from "./variables.ts";
import { shortTrashId } from "../../../../proto/model/trash.ts";

type Target = Readonly<Record<"stack" | "trashItemId", string>>;

/** Throws NotFound, or AlreadyExists if the restore would overwrite something. */
export function restorableItem(view: ReadTx, { stack, trashItemId }: Target): TrashItem {
  const item = view.trashItems.get(trashItemId);
  if (item?.stack !== stack || item.isPurging || trashedStackOf(item)?.part !== "")
    throw notFound(`stack ${stack} is no longer in the trash: see "tsswarm trash ls"`);
  const taken = (what: string, command: string): SwarmError =>
    new SwarmError(
      "AlreadyExists",
      `${what}, so nothing was restored: move it to the trash with "tsswarm ${command}", and then run "tsswarm trash restore ${shortTrashId(item.id)}"`,
    );
  if (servicesIn(view, stack).length > 0) throw taken(`another stack ${stack} exists`, `stack rm ${stack}`);
  const removed = contentsOf(view, item);
  for (const noun of FILE_KIND_NAMES)
    for (const file of removed[`${noun}s`].all()) {
      const { name } = file.spec;
      const [found] = view[`${noun}s`].byName(name);
      const data = currentVersion(removed, file)?.data ?? new Uint8Array(0);
      // Only the stack's own content is compared, so that the answer reveals nothing of another's.
      if (found === undefined || (belongsTo(found.spec, stack) && hasSameContent(view, found, { ...file, data })))
        continue;
      throw taken(`another ${noun} ${name} exists`, `${noun} rm ${name}`);
    }
  withRemovedVariables(view, { removed, stack });
  return item;
}

/** A restore takes the item out of the trash, so it must deploy all of it. */
export function checkRestore(
  view: ReadTx,
  sent: StackSpec,
  { dataFrom, expiresMs = 0, redeploy, variables }: DeployOptions,
): void {
  if (redeploy?.trashItemId === undefined) return;
  const removed = contentsOf(view, restorableItem(view, { stack: sent.name, trashItemId: redeploy.trashItemId }));
  const hasServices = removed.services
    .all()
    .every(({ spec }) => sent.services.some((each) => each.spec?.name === spec.name));
  const hasFiles = FILE_KIND_NAMES.every((noun) =>
    removed[`${noun}s`]
      .all()
      .every(({ spec }) =>
        sent[`${noun}s`].some(
          (each) => each.name === spec.name && each.keepsContent === true && each.version === undefined,
        ),
      ),
  );
  if (
    !hasServices ||
    !hasFiles ||
    redeploy.isRollback ||
    expiresMs !== 0 ||
    (dataFrom ?? variables?.variables) !== undefined
  )
    throw invalid(`a restore of stack ${sent.name} must deploy it as it was exported`);
}

/** Throws if the item is gone, or if any other deploy adds objects while the trash is full. */
export function checkTrash(
  view: ReadTx,
  { draft, isPreview, user }: Pick<Remover, "user"> & { readonly draft: Draft; readonly isPreview: boolean },
): void {
  const { redeploy, stack, steps } = draft;
  // A secret's earlier content goes to the trash later. An admin can always replace one that has leaked.
  const isAdding = steps.some(
    ({ step: { action, kind } }) =>
      action === Action.CREATE || (user !== undefined && kind === StepKind.SECRET && action === Action.UPDATE),
  );
  if (redeploy?.trashItemId !== undefined) restorableItem(view, { stack, trashItemId: redeploy.trashItemId });
  else if (!isPreview && redeploy?.isRollback !== true && isAdding) checkRoomForCopies(view, { stack, user });
}

/** Restores the variables, the project and the settings. The rollback of the deploy undoes them like any others. */
export function acceptRestore(
  tx: WriteTx,
  {
    deployment: { id, stack, trashItemId },
    specs,
    user,
  }: Pick<Remover, "user"> & {
    readonly deployment: NormalizedDeployment;
    readonly specs: readonly NormalizedServiceSpec[];
  },
): void {
  if (trashItemId === undefined) return;
  const removed = contentsOf(tx, restorableItem(tx, { stack, trashItemId }));
  const variables = withRemovedVariables(tx, { removed, stack });
  if (variables !== undefined) putVariables(tx, { stack, user, variables, revision: id, deploymentId: id });
  const identity = projectOf(removed, stack);
  if (identity !== undefined)
    putProject(tx, { id: `${id}-project`, stack, identity, deploymentId: id, identityBefore: projectOf(tx, stack) });
  proposeSettings(tx, { id, stack, specs, settings: settingsOf(removed, stack) });
}
