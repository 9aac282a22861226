// Moves all copies of a volume to the trash, one job at a time. Each node checks the label and its containers again.

import { withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { isSwarmError, notFound, preconditionError } from "../../../proto/base/errors.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import type { Random } from "../../../proto/base/random.ts";
import { because } from "../../../proto/base/reason.ts";
import { shortList } from "../../../proto/base/text.ts";
import type { RemoveResponse } from "../../../proto/gen/control.ts";
import { newId } from "../../../proto/model/ids.ts";
import { levelOfVersion } from "../../../proto/model/levels.ts";
import type { NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import { isPrimary } from "../../../proto/model/volume/replica-health.ts";
import { checkVolumeName } from "../../../proto/model/volume/volume.ts";
import { restoreHoldOf } from "../../../proto/model/restore.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { isLost } from "../../mechanisms/volumes/backups/restores.ts";
import { hostOf } from "../../mechanisms/volumes/copies.ts";
import { REMOVAL_MS, createJob, hasFailed, removeJobsOf } from "../../mechanisms/volumes/jobs.ts";
import { type VolumeSelection, stackCopies, usersIn } from "../stacks/volumes.ts";
import { copyChangeOf } from "../../mechanisms/volumes/operations/sources.ts";
import { blockedError } from "../../operations/blockers.ts";
import { checkTrashRoom, roleAmong } from "../../mechanisms/trash/items.ts";
import { requireTrash } from "../../mechanisms/trash/nodes.ts";
import { expiryOf, skipsTrash } from "../services/ownership/stack-expiry.ts";

/** A removed task's container, or a transfer to a replica, holds the volume for a short time. */
const FAILURES_MAX = 10;
const RETRY_MS = 500;
const ANY_OWNER_LEVEL = 5;

interface RemovalDeps {
  readonly store: Store;
  readonly clock: Clock;
  readonly random: Random;
}

interface Removal extends VolumeSelection {
  readonly removalId: string;
  /** The copies at its start. */
  readonly before: readonly NormalizedVolumeCopy[];
}

export async function removeStackVolume(
  deps: RemovalDeps,
  selection: VolumeSelection,
  signal: AbortSignal,
): Promise<RemoveResponse> {
  const { clock, store } = deps;
  const { name } = selection;
  checkVolumeName(name);
  const isLeft = (): boolean => stackCopies(store.view(), selection).length > 0;
  if (!isLeft()) throw notFound(`get ${name}: no such volume`);
  const removal = { ...selection, removalId: newId(deps.random), before: stackCopies(store.view(), selection) };
  for (let failures = 0; isLeft();) {
    const error = await withDeadline({ clock, ms: REMOVAL_MS, what: "the removal", parent: signal }, (limited) =>
      removeNextCopy(deps, removal, limited),
    ).catch((cause: unknown) => {
      if (!isSwarmError(cause, "DeadlineExceeded")) throw cause;
      throw preconditionError(
        `a node did not confirm the removal of volume ${name}: check with "tsswarm volume ls --cluster"`,
      );
    });
    if (error === undefined) continue;
    failures += 1;
    if (failures === FAILURES_MAX) throw preconditionError(error);
    await clock.sleep(RETRY_MS, signal);
  }
  return { id: name };
}

/** Returns the node's error, or undefined once it has reported that the copy is gone. */
async function removeNextCopy(
  { random, store }: RemovalDeps,
  selection: Removal,
  signal: AbortSignal,
): Promise<string | undefined> {
  const id = newId(random);
  const copy = await store.update((tx) => {
    const copies = stackCopies(tx, selection);
    // The home is deleted first, because while it exists, a deleted replica would be created again.
    const next = copies.find(isPrimary) ?? copies[0];
    if (next === undefined) return undefined;
    const { createdAtMs, name, nodeId, stack = "" } = next;
    checkRemovable(tx, selection, copies);
    const isDeployer = selection.ownedIn !== undefined;
    const isExempt = (each: NormalizedVolumeCopy): boolean => skipsTrash(expiryOf(tx, each.stack ?? ""), each);
    for (const each of isDeployer ? copies : []) if (!isExempt(each)) requireTrash(tx, each);
    if (!isExempt(next)) checkTrashRoom(tx, stack);
    createJob(tx, {
      id,
      ownerId: id,
      nodeId,
      volume: name,
      remover: {
        author: tx.author,
        isDeployer,
        removalId: selection.removalId,
        role: roleAmong(selection.before, next),
      },
      work: {
        $case: "remove",
        value: { stack, createdAtMs, waits: false, ...(isExempt(next) && { skipsTrash: true }) },
      },
    });
    return next;
  });
  if (copy === undefined) return undefined;
  const changed = new Notifier();
  const unsubscribe = store.subscribe(() => changed.raise());
  try {
    while (stackCopies(store.view(), selection).some((each) => each.id === copy.id)) {
      const job = store.view().volumeJobs.get(id);
      if (job !== undefined && hasFailed(job)) return `node ${copy.hostname}: ${job.status.error}`;
      await changed.wait(signal);
    }
    return undefined;
  } finally {
    unsubscribe();
    await store.update((tx) => removeJobsOf(tx, id));
  }
}

function checkRemovable(
  view: ReadTx,
  { anyOwner, name }: VolumeSelection,
  copies: readonly NormalizedVolumeCopy[],
): void {
  const users = usersIn(view)(copies);
  if (users.length > 0)
    throw preconditionError(
      `remove ${name}: volume is in use by service ${shortList(users, 5)}: remove the service or its mount first`,
      because("volume-in-use"),
    );
  const change = copyChangeOf(view, name);
  if (change !== undefined) throw blockedError(change);
  if (restoreHoldOf(view) !== undefined)
    throw preconditionError(`remove ${name}: the cluster's state was restored: try again when an admin has applied it`);
  for (const copy of copies) {
    const host = hostOf(view, copy);
    if (isLost(view, copy.nodeId))
      throw preconditionError(
        `remove ${name}: node ${host} has a copy and is down: try again when it is back or removed`,
      );
    if (copy.stack !== undefined && copy.stack !== "") continue;
    // The copy has no known stack, so the job would make the node delete it without checking its owner. Only an admin
    // may request that, and a node of 0.4.0 rejects it.
    if (
      levelOfVersion(view.nodes.get(copy.nodeId)?.description.engineVersion ?? "") < ANY_OWNER_LEVEL &&
      anyOwner === true
    )
      throw preconditionError(
        `remove ${name}: upgrade node ${host} first, or run "tsswarm volume rm ${name}" there with its own CLI`,
      );
    if (anyOwner !== true)
      throw preconditionError(
        `remove ${name}: node ${host} has not reported which stack its copy belongs to: try again`,
      );
  }
}
