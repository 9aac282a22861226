// Chooses the backup that a restore uses. It never guesses between the series of different data.

import { invalid, notFound, preconditionError } from "../../../proto/base/errors.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import type { ListedBackup, RestoreVolumeRequest } from "../../../proto/gen/backup-control.ts";
import { describeBackup, shortBackupId } from "../../../proto/model/volume/backup-health.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { lastBackupOf } from "../../mechanisms/volumes/backups/last-backup.ts";
import { currentCopies } from "../../mechanisms/volumes/backups/source.ts";
import { isMadeFrom, isRestored, originOf, isLater } from "../../mechanisms/volumes/origin.ts";
import type { NewestBackup } from "../../lifecycle/stacks/fill/sources.ts";
import { findBackups } from "./list.ts";
import type { BackupDeps } from "./types.ts";
import { isBackupsItem } from "../../mechanisms/trash/backups.ts";
import { checkNotTrashed } from "./repository/trash.ts";

const CHOICES_MAX = 9;

export interface BackupQuery extends Pick<RestoreVolumeRequest, "backupRef" | "destination" | "volume"> {
  /** If the volume has several series, take the one that the cluster's state was using. */
  readonly followsState?: boolean;
}

export interface ChosenBackup {
  readonly kind: "chosen";
  readonly backup: ListedBackup;
  readonly warnings: readonly WarningText[];
}

/** `choices` has the newest backup of each series, newest first. */
export type BackupChoice = ChosenBackup | { readonly kind: "ambiguous"; readonly choices: readonly ListedBackup[] };

/** Throws NotFound if there is no backup. With `followsState` or a `backupRef`, the result is never ambiguous. */
export async function chooseBackup(deps: BackupDeps, query: BackupQuery, signal: AbortSignal): Promise<BackupChoice> {
  const { backupRef, destination, volume } = query;
  const { backups, errors } = await findBackups(deps, { volume, destination }, signal);
  const view = deps.store.view();
  if (backupRef !== "" && !backups.some(({ id }) => id.startsWith(backupRef))) {
    const stackOf = deps.backupAccess?.stacksOf(view);
    const items = view.trashItems.byName(volume).filter(isBackupsItem);
    checkNotTrashed(
      items.filter(({ stack }) => stackOf === undefined || stackOf(volume, stack) === stack),
      backupRef,
    );
  }
  const [error] = errors;
  // The newest backup may be in the destination that cannot be read.
  if (error !== undefined && (backupRef === "" || backups.length === 0))
    throw preconditionError(backups.length === 0 ? error : `${error}; choose another with --from`);
  return backupRef === "" ? newestBackup(view, backups, query) : named(backups, query);
}

/** For `--data-from`, whose grant replaces the checks of the caller's access to backups. */
export function newestBackupFinder(deps: BackupDeps): NewestBackup {
  return async ({ stack, volume }, signal) => {
    if (deps.store.view().backupDestinations.count() === 0) return undefined;
    const selects = (backup: { readonly stack: string }): boolean => backup.stack === stack;
    const { backups, errors } = await findBackups(deps, { volume, destination: "", selects }, signal);
    // The newest backup may be in the destination that cannot be read.
    if (errors[0] !== undefined) throw preconditionError(errors[0]);
    if (backups.length === 0) return undefined;
    return requireChosen(newestBackup(deps.store.view(), backups, { volume, followsState: true })).backup;
  };
}

/** For a caller who cannot be asked. Throws FailedPrecondition with the choices. */
export function requireChosen(choice: BackupChoice): ChosenBackup {
  if (choice.kind === "chosen") return choice;
  const { choices } = choice;
  throw preconditionError(
    `volume ${choices[0]?.volume} has several series of backups, which hold different data: choose one with --backup. The newest of each are ${choices.map(describeBackup).join(", ")}`,
  );
}

/** `all` are the volume's backups, newest first. */
export function newestBackup(
  view: ReadTx,
  all: readonly ListedBackup[],
  { followsState, volume }: Pick<BackupQuery, "followsState" | "volume">,
): BackupChoice {
  const list = `see "tsswarm volume backups ${volume}"`;
  const clusterId = view.clusters.all()[0]?.id;
  const filled = all.some(({ isEmpty }) => !isEmpty) ? all.filter(({ isEmpty }) => !isEmpty) : all;
  const copies = currentCopies(view, volume);
  const origins = [...copies.map(originOf), ...view.backupStates.byVolume(volume).map(({ origin }) => origin)];
  const series = seriesOf(filled, origins);
  const ours = [...series].filter(([, [first]]) => first?.clusterId === clusterId);
  const having = (id: string | undefined): readonly ListedBackup[] | undefined =>
    series.values().find((backups) => backups.some((each) => each.id === id));
  // If the newest series began with a restore, whoever restored the volume has already chosen between the series that
  // existed then, so it is the only candidate.
  const [first, ...others] = isRestored(ours[0]?.[0] ?? "") ? ours.slice(0, 1) : [...series];
  if (first === undefined) throw notFound(`volume ${volume} has no backups: "tsswarm volume backups" lists them all`);
  if (others.length > 0 && followsState !== true) {
    const choices = [...series.values()].flatMap((each) => each.find(({ isDamaged }) => !isDamaged) ?? each[0] ?? []);
    return { kind: "ambiguous", choices: choices.slice(0, CHOICES_MAX) };
  }
  const used =
    [...series].find(([origin]) => origins.includes(origin))?.[1] ??
    having(copies[0]?.restoredFrom) ??
    having(lastBackupOf(view, volume)?.snapshotId) ??
    (ours[0] ?? first)[1];
  // The volume may have been restored after the state was saved. The series that this began is then the one in use.
  const later = ours.find(([origin]) => isRestored(origin) && origins.every((each) => isLater(origin, { than: each })));
  const chosen = followsState === true ? (later?.[1] ?? used) : first[1];
  const backup = chosen.find(({ isDamaged }) => !isDamaged);
  if (backup === undefined)
    throw preconditionError(`the backups of volume ${volume} are damaged: ${list}, and try one with --backup`);
  const reasons = all.slice(0, all.indexOf(backup)).map(({ isDamaged, isEmpty }) => {
    if (isDamaged) return "damaged";
    return isEmpty ? "of an empty volume" : "of another series";
  });
  const warnings = [...new Set(reasons)].map((reason) =>
    asWarning("backup-damaged", `newer backups are ${reason} and were skipped: ${list}`),
  );
  return { kind: "chosen", backup, warnings };
}

/** Groups by origin. A cluster's legacy backups stay together, with the data that the newest of them was made from. */
function seriesOf(
  backups: readonly ListedBackup[],
  current: readonly string[],
): ReadonlyMap<string, readonly ListedBackup[]> {
  const origins = [...new Set([...current, ...backups.map(({ series }) => series)])];
  const keyOf = ({ clusterId, isOwn, stack }: ListedBackup): string => `${clusterId}/${stack}/${isOwn}`;
  const legacy = new Map<string, string>();
  return Map.groupBy(backups, (backup) => {
    if (backup.series !== "") return backup.series;
    const key = keyOf(backup);
    const origin = legacy.get(key) ?? origins.find((each) => isMadeFrom(each, backup)) ?? key;
    legacy.set(key, origin);
    return origin;
  });
}

function named(all: readonly ListedBackup[], { backupRef, volume }: BackupQuery): ChosenBackup {
  const [backup, ...others] = all.filter(({ id }) => id.startsWith(backupRef));
  const ref = shortBackupId(backupRef);
  if (backup === undefined)
    throw notFound(`volume ${volume} has no backup ${ref}: "tsswarm volume backups ${volume}" lists them`);
  if (others.some(({ id }) => id !== backup.id)) throw invalid(`backup ${ref} is ambiguous: give more of its ID`);
  const warnings = backup.isDamaged
    ? [asWarning("backup-damaged", `backup ${ref} is damaged, so the restore may fail`)]
    : [];
  return { kind: "chosen", backup, warnings };
}
