// Finds the volumes that a restore in place must take along, and their snapshots of the same instant. A database whose
// data and log are from different times is corrupt.

import { type SwarmError, isSwarmError, preconditionError, rewrap } from "../../../../proto/base/errors.ts";
import type { Mount } from "../../../../proto/gen/specs.ts";
import { isTemplate } from "../../../../proto/model/task/template.ts";
import { isNamedAnonymous } from "../../../../proto/model/volume/anonymous.ts";
import { sizedOptionsOf } from "../../../../proto/model/volume/sized.ts";
import { dataMountsOf, dataNameOf, storageKindOf } from "../../../../proto/model/volume/storage.ts";
import { isDatabaseServer } from "../../../lifecycle/services/second-writer.ts";
import { REWOUND_VOLUMES_MAX } from "../../../lifecycle/stacks/data/begin-rewind.ts";
import { currentCopies } from "../../../mechanisms/volumes/backups/source.ts";
import { type VolumeOwner, ownersOf } from "../../../mechanisms/volumes/backups/users.ts";
import { nextTaskOf } from "../../../mechanisms/volumes/uses.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { type PointDeps, type RestorePoint, describePoint, isShortlyBefore, snapshotPointsOf } from "./choose.ts";
import { noSharedSnapshotText, sharedSnapshotId } from "./instant.ts";
import { type Selection, selectedCopy } from "./snapshots.ts";

interface Request extends Selection {
  /** What the volume would return to by itself. */
  readonly point: RestorePoint;
  /** The user named that snapshot, so no other will do. */
  readonly isNamed: boolean;
}

/** The volume's own point comes first. Throws FailedPrecondition unless all have a snapshot of about that time. */
export async function pointsTogether(
  deps: PointDeps,
  request: Request,
  signal: AbortSignal,
): Promise<readonly RestorePoint[]> {
  const { isNamed, point, volume } = request;
  const view = deps.store.view();
  const names = volumesWrittenWith(view, volume);
  if (names.length === 1) return [point];
  try {
    if (names.length > REWOUND_VOLUMES_MAX)
      throw preconditionError(`more than ${REWOUND_VOLUMES_MAX} volumes are written together`);
    const nodeId = request.nodeId ?? selectedCopy(view, request)?.nodeId;
    const found = await Promise.all(names.map((name) => snapshotPointsOf(deps, { volume: name, nodeId }, signal)));
    const untilMs = point.backup.createdAtMs;
    const [own = [], ...others] = found.map(({ snapshots }) => snapshots);
    const earlier = own
      .filter(({ snapshot }) => (isNamed ? snapshot.id === point.backup.id : snapshot.createdAtMs <= untilMs))
      .sort((a, b) => b.snapshot.createdAtMs - a.snapshot.createdAtMs);
    const lists = [earlier, ...others];
    const id = sharedSnapshotId(lists.map((list) => list.map(({ snapshot }) => snapshot)));
    const points = lists.flatMap((list) => list.find(({ snapshot }) => snapshot.id === id) ?? []);
    const [shared] = points;
    // Going much further back would lose writes that the user expects to keep.
    if (shared !== undefined && isShortlyBefore(shared, { at: untilMs, nowMs: deps.clock.now() })) return points;
    throw noInstant(names, { shared, unreached: found.flatMap(({ unreached }) => unreached) });
  } catch (error) {
    if (!isSwarmError(error, "FailedPrecondition", "PermissionDenied")) throw error;
    throw rewrap(error, `${error.message}; if ${volume} need not match the other volumes, add --alone`);
  }
}

function noInstant(
  names: readonly string[],
  { shared, unreached }: { readonly shared: RestorePoint | undefined; readonly unreached: readonly string[] },
): SwarmError {
  const reach = unreached.length === 0 ? "" : ` within reach (${[...new Set(unreached)].join("; ")})`;
  const nearest = shared && `: the nearest is ${describePoint(shared)}, which --at ${shared.backup.id} restores`;
  return preconditionError(
    `nothing was changed, because ${noSharedSnapshotText(names, "that time")}${reach}${nearest ?? ""}`,
  );
}

/** The volume, and then those that its services write to, and theirs in turn. */
export function volumesWrittenWith(view: ReadTx, volume: string): readonly string[] {
  const names = new Set([volume]);
  for (const name of names) {
    if (names.size > REWOUND_VOLUMES_MAX) break;
    for (const owner of ownersOf(view, name)) {
      const matching = matchingVolumes(view, owner);
      if (matching.includes(name)) for (const each of matching) names.add(each);
    }
  }
  return [...names];
}

/**
 * Those with a size are snapshotted together. A plain one rarely has to match them, unless a database server writes to
 * it. A slot's own volumes do not count with those that all slots share.
 */
function matchingVolumes(view: ReadTx, { mount: own, service, slot }: VolumeOwner): readonly string[] {
  const { spec } = service;
  const mayBeDatabase = (mount: Mount): boolean =>
    isDatabaseServer(spec) && mount.volumeSeed === undefined && !isNamedAnonymous(mount);
  return dataMountsOf(spec.task.container.mounts)
    .filter((mount) => storageKindOf(mount) === "local" && isTemplate(mount.source) === isTemplate(own.source))
    .flatMap((mount) => {
      const name = dataNameOf(mount, nextTaskOf(service, slot));
      const copies = currentCopies(view, name);
      const isSized = copies.some(({ disk }) => disk?.capacityBytes) || sizedOptionsOf(mount) !== undefined;
      return (isSized || mayBeDatabase(mount)) && (mount === own || copies.length > 0) ? name : [];
    });
}
