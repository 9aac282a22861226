// Brings back the releases of a restored stack. That waits until the deploy has succeeded, so a failed one leaves the
// item as it was.

import { equalValues } from "../../../../proto/base/equal.ts";
import type { FileReference } from "../../../../proto/gen/specs.ts";
import type { StackVersion } from "../../../../proto/gen/stack-versions.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { FILE_KIND_NAMES, type FileKindName, versionId } from "../../../../proto/model/secrets/files.ts";
import { originOf, retainedOf, runningOf } from "../../../../proto/model/service/releases.ts";
import { Outcome } from "../../../../proto/model/service/stack-versions.ts";
import { Action, StepKind } from "../../../../proto/model/service/stack.ts";
import { mapReferences } from "../../../mechanisms/secret-store/references.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { contentsOf } from "../../services/trash/contents.ts";
import { nextPlace, releasesOf } from "../releases/history.ts";
import { type Turn, write } from "../rollout/turn.ts";

/** The restore's release follows the removed ones, and repeats the last, so that a rollback goes to the one before. */
export function placeAfter(
  view: ReadTx,
  { removed, stack }: { readonly removed: ReadTx; readonly stack: string },
): Pick<StackVersion, "number" | "restores"> {
  const running = runningOf(releasesOf(removed, stack));
  return {
    number: Math.max(nextPlace(view, stack, 0).number, nextPlace(removed, stack, 0).number),
    restores: running?.outcome === Outcome.COMPLETE ? originOf(running) : undefined,
  };
}

/**
 * Continues where a full transaction left off. Releases come before their revisions, and those before the earlier
 * contents of secrets, because each is deleted unless the one before refers to it.
 */
export function completeRestore(turn: Turn): void {
  const { deployment, tx } = turn;
  const { stack, trashItemId = "" } = deployment;
  const item = tx.trashItems.get(trashItemId);
  if (item === undefined) return;
  const removed = contentsOf(tx, item);
  const releases = releasesOf(removed, stack).map((release) => ({
    ...release,
    releasedAtMs: release.releasedAtMs ?? release.meta.createdAtMs,
    outcome: release.outcome === Outcome.DEPLOYING ? Outcome.CANCELLED : release.outcome,
  }));
  // A release counts as part of this deploy until it has its revisions.
  const staged = { outcome: Outcome.DEPLOYING, deploymentId: deployment.id };
  for (const release of retainedOf(releases))
    if (tx.stackVersions.byStack(stack).every((other) => fitsBeside(release, other)))
      write(turn, () => tx.stackVersions.create({ ...release, ...staged }));
  const successors = successorsOf(turn, removed);
  for (const revision of removed.revisions.all()) {
    const spec = withNewIds(tx, revision.spec, { removed, successors });
    const stored = tx.revisions.get(revision.id);
    if (tx.stackVersions.byRevision(revision.id).length > 0 && !equalValues(stored?.spec, spec))
      write(turn, () => tx.revisions[stored === undefined ? "create" : "update"]({ ...revision, spec }));
  }
  for (const content of removed.fileVersions.all()) {
    const fileId = successors.get(content.fileId) ?? "";
    const id = versionId({ id: fileId, version: content.number });
    if (fileId !== "" && tx.fileVersions.get(id) === undefined)
      write(turn, () => tx.fileVersions.create({ ...content, id, fileId }));
  }
  for (const release of releases)
    if (tx.stackVersions.get(release.id)?.deploymentId === deployment.id)
      write(turn, () => tx.stackVersions.update(release));
  if (!item.isPurging) write(turn, () => tx.trashItems.update({ ...item, isPurging: true }));
}

/** Releases outlast a stack's services if its secrets or networks do, and may then be these or another stack's. */
function fitsBeside({ number, sequence }: StackVersion, other: StackVersion): boolean {
  return number !== other.number && number < other.number === sequence < other.sequence;
}

/** The new IDs of the secrets and configs that the restore has created, which have the same version numbers. */
function successorsOf({ steps }: Turn, removed: ReadTx): ReadonlyMap<string, string> {
  const created = steps().filter(({ action }) => action === Action.CREATE);
  return new Map(
    FILE_KIND_NAMES.flatMap((noun) =>
      created
        .filter(({ kind }) => kind === (noun === "secret" ? StepKind.SECRET : StepKind.CONFIG))
        .flatMap(({ name, objectId }) => removed[`${noun}s`].byName(name).map(({ id }) => [id, objectId] as const)),
    ),
  );
}

function withNewIds(
  view: ReadTx,
  spec: NormalizedServiceSpec,
  { removed, successors }: { readonly removed: ReadTx; readonly successors: ReadonlyMap<string, string> },
): NormalizedServiceSpec {
  const networks = spec.task.networks.map((attachment) => {
    const [network] = view.networks.byName(removed.networks.get(attachment.target)?.spec.name ?? "");
    return { ...attachment, target: network?.id ?? attachment.target };
  });
  const renewed = (reference: FileReference, noun: FileKindName): FileReference => {
    const id = successors.get(reference.id);
    if (id !== undefined) return { ...reference, id };
    // A file that the restore found in its place has the removed one's current content, and none of the earlier.
    const [found] = view[`${noun}s`].byName(reference.name);
    const isCurrent = removed[`${noun}s`].get(reference.id)?.current === reference.version;
    const isOther = found !== undefined && found.id !== reference.id;
    return isCurrent && isOther ? { ...reference, id: found.id, version: found.current } : reference;
  };
  return mapReferences({ ...spec, task: { ...spec.task, networks } }, renewed);
}
