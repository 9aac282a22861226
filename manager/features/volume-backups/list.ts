// Lists the backups in the destinations' repositories, and the state of the schedules.

import { errorText, isSwarmError } from "../../../proto/base/errors.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import {
  type ListBackupStatesResponse,
  type ListBackupsRequest,
  type ListBackupsResponse,
  ListedBackup,
} from "../../../proto/gen/backup-control.ts";
import { BackupState } from "../../../proto/gen/backups.ts";
import type { NormalizedBackupDestination } from "../../../proto/model/volume/objects.ts";
import type { StoredBackup } from "../../../proto/model/volume/repository.ts";
import { checkVolumeName } from "../../../proto/model/volume/volume.ts";
import { paginate, yieldBetweenPages } from "../../../proto/rpc/pages.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { listedSeries, parseSeriesTag } from "../../mechanisms/volumes/backups/series.ts";
import { findDestinations, repositoriesOf, repositoryOf } from "../../mechanisms/volumes/backups/find-destination.ts";
import type { BackupDeps } from "./types.ts";
import { trashedBackupIds } from "../../mechanisms/trash/backups.ts";
import { shortBackupId } from "../../../proto/model/volume/backup-health.ts";

/** No schedule will remove a backup that is in the trash, or was restored from it. */
const UNSCHEDULED: Partial<ListedBackup> = { schedules: [], isManual: true };

export function* listBackupStates(view: ReadTx, request: ListBackupsRequest): Generator<ListBackupStatesResponse> {
  const { destination, volume } = request;
  const all = (volume === undefined ? view.backupStates.all() : view.backupStates.byVolume(volume))
    .filter(({ destinationName }) => destination === "" || destinationName === destination)
    .sort((a, b) => a.volume.localeCompare(b.volume) || a.destinationName.localeCompare(b.destinationName));
  // A schedule can name a destination that does not exist.
  if (destination !== "" && all.length === 0) findDestinations(view, destination);
  for (const states of paginate(all, BackupState)) yield { states };
}

export async function* listBackups(
  deps: BackupDeps,
  request: ListBackupsRequest,
  signal: AbortSignal,
): AsyncGenerator<ListBackupsResponse> {
  const { backups: all, ...notes } = await findBackups(deps, request, signal);
  yield { backups: [], ...notes };
  for await (const backups of yieldBetweenPages(paginate(all, ListedBackup), { clock: deps.clock, signal }))
    yield { backups, warnings: [], errors: [] };
}

interface BackupQuery extends ListBackupsRequest {
  readonly selects?: (backup: StoredBackup) => boolean;
  /** Which of those in the trash to return: none by default, or "last" for those of a volume that has no others. */
  readonly trashed?: "all" | "last";
}

/** Returns the backups that the caller may see. A destination that cannot be read does not hide the others. */
export async function findBackups(
  deps: Omit<BackupDeps, "termState">,
  query: BackupQuery,
  signal: AbortSignal,
): Promise<ListBackupsResponse> {
  const { destination, volume } = query;
  const { backupAccess } = deps;
  const view = deps.store.view();
  if (volume !== undefined) backupAccess?.requireVolume(view, volume);
  if (volume !== undefined && volume !== "") checkVolumeName(volume);
  const listings = await Promise.all(
    findDestinations(view, destination).map((each) => read(deps, each, { ...query, signal })),
  );
  const stackOf = backupAccess?.stacksOf(view);
  return {
    backups: listings
      .flatMap(({ backups }) => backups)
      .filter((backup) => stackOf === undefined || stackOf(backup.volume, backup.stack) === backup.stack)
      .sort((a, b) => b.createdAtMs - a.createdAtMs),
    warnings: listings.flatMap(({ warnings }) => warnings),
    errors: listings.flatMap(({ errors }) => errors),
  };
}

async function read(
  deps: Omit<BackupDeps, "termState">,
  destination: NormalizedBackupDestination,
  { selects = () => true, signal, trashed, volume }: BackupQuery & { readonly signal: AbortSignal },
): Promise<ListBackupsResponse> {
  const { name } = destination;
  try {
    const repository = repositoryOf(destination);
    const { backups, isTruncated } = await repositoriesOf(deps).list(repository, volume, signal);
    const view = deps.store.view();
    const inTrash = trashedBackupIds(view, destination.id);
    const covered = new Set(backups.filter(({ id }) => !inTrash.has(id)).map((each) => each.volume));
    const isReturned = (each: StoredBackup): boolean =>
      !inTrash.has(each.id) || trashed === "all" || (trashed === "last" && !covered.has(each.volume));
    return {
      backups: backups
        .filter((each) => selects(each) && isReturned(each))
        .map((backup) => ({ ...listed(view, backup, destination), ...(inTrash.has(backup.id) && UNSCHEDULED) })),
      warnings: isTruncated
        ? [asWarning("list-truncated", `only the newest ${backups.length} backups in ${name} are listed`)]
        : [],
      errors: [],
    };
  } catch (error) {
    signal.throwIfAborted();
    if (!isSwarmError(error)) throw error;
    return { backups: [], warnings: [], errors: [`cannot read destination ${name}: ${errorText(error)}`] };
  }
}

function listed(view: ReadTx, backup: StoredBackup, destination: NormalizedBackupDestination): ListedBackup {
  const { capacityBytes, clusterId, createdAtMs, entries, id, kind, node, series, sizeBytes, stack, volume } = backup;
  const { scheduleIds } = parseSeriesTag(series);
  const state = view.backupStates.byVolume(volume).find(({ destinationId }) => destinationId === destination.id);
  const schedules = state?.schedules.filter((each) => scheduleIds.includes(each.id)) ?? [];
  return {
    id,
    stack,
    node,
    clusterId,
    createdAtMs,
    sizeBytes,
    capacityBytes,
    volume,
    destination: destination.name,
    ...listedSeries(series, repositoryOf(destination)),
    schedules: schedules.flatMap(({ schedule }) => schedule?.cron ?? []),
    isDamaged: backup.isDamaged === true,
    isEmpty: kind === "volume" && entries === 0,
    ...(state?.restoredIds.includes(shortBackupId(id)) === true && UNSCHEDULED),
  };
}
