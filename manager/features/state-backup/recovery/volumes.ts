// Decides which volumes a recovery restores, and from which backups.

import { isSwarmError, preconditionError } from "../../../../proto/base/errors.ts";
import { shortList } from "../../../../proto/base/text.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import type { ListedBackup } from "../../../../proto/gen/backup-control.ts";
import { RecoveredVolume, RecoveredVolume_State as State, RecoveryBackup } from "../../../../proto/gen/recovery.ts";
import type { Mount } from "../../../../proto/gen/specs.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { isAwaited, recoveryOf } from "../../../../proto/model/recovery.ts";
import { shortBackupId } from "../../../../proto/model/volume/backup-health.ts";
import { isOnHost } from "../../../../proto/model/volume/host-path.ts";
import { newestBackup, requireChosen } from "../../volume-backups/choose.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { currentCopies } from "../../../mechanisms/volumes/backups/source.ts";
import { ownersOf } from "../../../mechanisms/volumes/backups/users.ts";
import { hostOf, isHome, isHomeInUse } from "../../../mechanisms/volumes/copies.ts";
import { isRestored } from "../../../mechanisms/volumes/origin.ts";
import { mayMount } from "../../../mechanisms/volumes/recovery/gate.ts";
import { becomes } from "../../../mechanisms/volumes/recovery/step.ts";
import { affectsPlacement, nextTaskOf } from "../../../mechanisms/volumes/uses.ts";
import type { FetchedState } from "../from-repository.ts";

/** A recovery's volumes are all stored in the cluster's object, so their number is limited. */
export const VOLUMES_MAX = 1_000;
const NAMES_MAX = 10;

interface Found {
  readonly state: Pick<FetchedState, "clusterId" | "createdAtMs">;
  /** Those of all destinations, newest first. */
  readonly backups: readonly ListedBackup[];
}

interface LostVolume {
  /** As in RecoveredVolume. */
  readonly hostname: string;
  readonly copy: NormalizedVolumeCopy | undefined;
  readonly backups: readonly ListedBackup[];
}

/** `view` is the backup's state. */
export function volumesToRecover(
  view: ReadTx,
  { backups, state }: Found,
): { readonly volumes: readonly RecoveredVolume[]; readonly warnings: readonly WarningText[] } {
  const own = backups.filter(({ clusterId, volume }) => clusterId === state.clusterId && volume !== "");
  const byName = Map.groupBy(own, ({ volume }) => volume);
  const volumes: RecoveredVolume[] = [];
  const warnings: WarningText[] = [];
  const [unsaved, removed]: [string[], string[]] = [[], []];
  for (const name of [...new Set([...view.volumes.all().map((copy) => copy.name), ...byName.keys()])].sort())
    for (const lost of lostVolumesOf(view, name, byName.get(name) ?? [])) {
      const { copy, hostname } = lost;
      const [newest] = lost.backups;
      const title = hostname === "" ? name : `${name} (${hostname})`;
      const volume = RecoveredVolume.create({ name, hostname, services: copy?.hasData === true ? copy.homeOf : [] });
      if (newest === undefined) {
        if (copy?.hasData !== true) continue;
        if (isHomeInUse(view, copy)) volumes.push(becomes(volume, State.FAILED, "no backup of it was found"));
        else unsaved.push(title);
      } else if (copy === undefined && newest.createdAtMs < state.createdAtMs && !isNeeded(view, volume))
        removed.push(title);
      else volumes.push(withBackup(view, volume, { backups: lost.backups, warnings }));
    }
  if (volumes.length > VOLUMES_MAX)
    throw preconditionError(
      `a recovery restores at most ${VOLUMES_MAX} volumes, and the backup has ${volumes.length}: use "tsswarm system restore --from"`,
    );
  if (unsaved.length > 0)
    warnings.push(
      asWarning(
        "recovery-lacks",
        `these volumes have no backup, and no task will wait for them: ${shortList(unsaved, NAMES_MAX)}`,
      ),
    );
  if (removed.length > 0)
    warnings.push(
      asWarning(
        "recovery-plan",
        `these volumes had been removed, so their backups are not restored: ${shortList(removed, NAMES_MAX)}`,
      ),
    );
  return { volumes, warnings };
}

/** A name stands for one volume, or for one on each node. */
function lostVolumesOf(view: ReadTx, name: string, backups: readonly ListedBackup[]): readonly LostVolume[] {
  const copies = currentCopies(view, name);
  if (copies.some((copy) => copy.shared || isOnHost(copy))) return [];
  if (copies.length <= 1 && (copies.some(isHome) || perNodeMountsOf(view, name).length === 0))
    return [{ hostname: "", copy: copies[0], backups }];
  const hosts = new Set([...copies.map((copy) => hostOf(view, copy)), ...backups.map(({ node }) => node)]);
  return [...hosts].sort().map((hostname) => ({
    hostname,
    copy: copies.find((copy) => hostOf(view, copy) === hostname),
    backups: backups.filter(({ node }) => node === hostname),
  }));
}

export function perNodeMountsOf(view: ReadTx, name: string): readonly Mount[] {
  return view.services
    .all()
    .flatMap((service) =>
      service.spec.task.container.mounts.filter(
        (mount) => !affectsPlacement(service.spec, mount) && mayMount(nextTaskOf(service, 1), mount, name),
      ),
    );
}

/**
 * Whether a volume that has no copy in the backup's state is needed anyway: a service uses it, or the backup is from
 * the middle of another recovery that still waited for it.
 */
function isNeeded(view: ReadTx, { hostname, name }: RecoveredVolume): boolean {
  const earlier = recoveryOf(view)?.volumes.filter(isAwaited) ?? [];
  if (earlier.some((each) => each.name === name && each.hostname === hostname)) return true;
  return hostname === "" && ownersOf(view, name).length > 0;
}

/** Adds to `warnings`. */
function withBackup(
  view: ReadTx,
  volume: RecoveredVolume,
  { backups, warnings }: { readonly backups: readonly ListedBackup[]; readonly warnings: WarningText[] },
): RecoveredVolume {
  try {
    const query = { volume: volume.name, followsState: true };
    const chosen = requireChosen(newestBackup(view, backups, query));
    const earlierId = earlierBackupId(view, chosen.backup);
    if (earlierId !== undefined && (volume.hostname === "" || backups.some(({ id }) => id === earlierId)))
      return becomes(volume, State.FAILED, choiceText(volume, { earlierId, newerId: chosen.backup.id }));
    warnings.push(...chosen.warnings);
    return { ...volume, backup: RecoveryBackup.create<RecoveryBackup>(chosen.backup) };
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    return becomes(volume, State.FAILED, error.message);
  }
}

/** The last backup of the data that the volume had before that of `chosen`, unless someone has accepted the change. */
function earlierBackupId(view: ReadTx, chosen: ListedBackup): string | undefined {
  const { id, series, volume } = chosen;
  if (isRestored(series)) return undefined;
  return view.backupStates
    .byVolume(volume)
    .flatMap(({ earlier }) => earlier ?? [])
    .find(({ origin, snapshotId }) => snapshotId !== id && (origin === "" || origin !== series))?.snapshotId;
}

function choiceText(
  { hostname, name }: RecoveredVolume,
  { earlierId, newerId }: Readonly<Record<"earlierId" | "newerId", string>>,
): string {
  const node = hostname === "" ? "" : ` --node ${hostname}`;
  const restore = (id: string): string => `"tsswarm volume restore ${name} --backup ${shortBackupId(id)}${node}"`;
  return `it had started empty or with other data, so you must choose: once its node has joined, run ${restore(earlierId)} for the earlier data, or ${restore(newerId)} for the newer`;
}
