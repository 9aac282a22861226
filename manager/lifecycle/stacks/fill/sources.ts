// Chooses what a copy of another stack's volume is made from.

import { assert } from "../../../../proto/base/assert.ts";
import type { UnixMs } from "../../../../proto/base/clock.ts";
import { preconditionError } from "../../../../proto/base/errors.ts";
import type { ListedBackup } from "../../../../proto/gen/backup-control.ts";
import { FillSource, FillSource_Kind as Kind } from "../../../../proto/gen/data-fills.ts";
import type { RestoreSource } from "../../../../proto/gen/volume-jobs.ts";
import { DATA_FROM } from "../../../../proto/model/features.ts";
import { levelOfVersion } from "../../../../proto/model/levels.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { volumeReplicasOf } from "../../../../proto/model/volume/replica-health.ts";
import { isLost } from "../../../mechanisms/volumes/backups/restores.ts";
import { currentCopies } from "../../../mechanisms/volumes/backups/source.ts";
import { hostOf } from "../../../mechanisms/volumes/copies.ts";
import { whyBlocked } from "../../../mechanisms/volumes/epochs/blocked.ts";
import { predatesOrigin } from "../../../mechanisms/volumes/origin.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";

/** Resolves with undefined if the stack has no backup of the volume. */
export type NewestBackup = (
  of: Readonly<Record<"stack" | "volume", string>>,
  signal: AbortSignal,
) => Promise<ListedBackup | undefined>;

interface SourceRequest extends Readonly<Record<"stack" | "volume", string>> {
  readonly now: UnixMs;
  /** An image declared the volume, so the user may not know of it, and a missing backup is no error. */
  readonly isAnonymous: boolean;
  readonly newestBackup: NewestBackup | undefined;
  /** Called if a backup is chosen. */
  readonly onBackup: (backup: ListedBackup) => void;
}

/** Returns undefined for a volume that has never been created, or is anonymous and has no backup. Throws FailedPrecondition, naming the fix. */
export async function chooseSource(
  view: ReadTx,
  request: SourceRequest,
  signal: AbortSignal,
): Promise<FillSource | undefined> {
  const { newestBackup, now, stack, volume } = request;
  const [home, other] = currentCopies(view, volume);
  if (other !== undefined)
    throw preconditionError(`several nodes each have their own volume ${volume}, so there is no single one to copy`);
  const capacityBytes = home?.disk?.capacityBytes ?? 0;
  const live = home === undefined || capacityBytes === 0 ? undefined : liveSource(view, home, now);
  if (live !== undefined) return live;
  assert(newestBackup !== undefined, "a deploy with --data-from can list backups");
  const backup = await newestBackup({ stack, volume }, signal);
  if (backup !== undefined) {
    const { createdAtMs: atMs, destination, id } = backup;
    request.onBackup(backup);
    return FillSource.create({ kind: Kind.BACKUP, atMs, destination, id });
  }
  if (home === undefined || request.isAnonymous) return undefined;
  throw preconditionError(
    capacityBytes > 0
      ? `volume ${volume} has no replica or backup to copy, and node ${hostOf(view, home)} cannot send it: bring that node back or upgrade it`
      : `volume ${volume} has no backup, and no size that would allow a snapshot: run "tsswarm volume backup ${volume}", or give it driver_opts.size in the files of stack ${stack}`,
  );
}

/** Undefined for a backup. */
export function restoreSourceOf(
  source: FillSource,
  of: Readonly<Record<"stack" | "volume", string>>,
): RestoreSource | undefined {
  const { id, kind, nodeId } = source;
  const value = { ...of, id, isOfReplica: kind === Kind.REPLICA || undefined };
  return kind === Kind.BACKUP ? undefined : { nodeId, data: { $case: "snapshot", value } };
}

function liveSource(view: ReadTx, home: NormalizedVolumeCopy, now: UnixMs): FillSource | undefined {
  const canSend = ({ missing, nodeId }: NormalizedVolumeCopy): boolean =>
    !missing &&
    !isLost(view, nodeId) &&
    levelOfVersion(view.nodes.get(nodeId)?.description.engineVersion ?? "") >= DATA_FROM.level;
  if (canSend(home) && whyBlocked(view, home) === undefined)
    return FillSource.create({ kind: Kind.SNAPSHOT, atMs: now, nodeId: home.nodeId });
  const [newest] = volumeReplicasOf(home, view.volumes.byName(home.name))
    .filter((copy) => canSend(copy) && !predatesOrigin(copy, home))
    .map(({ disk, nodeId }) => FillSource.create({ kind: Kind.REPLICA, atMs: disk?.replicatedAtMs ?? 0, nodeId }))
    .filter(({ atMs }) => atMs > 0)
    .sort((a, b) => b.atMs - a.atMs);
  return newest;
}
