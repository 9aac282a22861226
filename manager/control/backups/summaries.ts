// Lists when each volume was last backed up and tested. It reads no repository.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { SwarmError } from "../../../proto/base/errors.ts";
import type { ListBackupsRequest } from "../../../proto/gen/backup-control.ts";
import { BackupSummary, type ListBackupSummariesResponse } from "../../../proto/gen/restore-tests.ts";
import { backupSummaries } from "../../../proto/model/volume/backup-summary.ts";
import { checkVolumeName } from "../../../proto/model/volume/volume.ts";
import { paginate } from "../../../proto/rpc/pages.ts";
import type { ReadTx } from "../../store/tx.ts";
import { findDestinations } from "./find.ts";

export function* listBackupSummaries(
  view: ReadTx,
  { destination, volume }: ListBackupsRequest,
  now: UnixMs,
): Generator<ListBackupSummariesResponse> {
  if (destination !== "") findDestinations(view, destination);
  if (volume !== undefined) checkVolumeName(volume);
  const isListed = (each: { readonly destinationName: string }): boolean =>
    ["", each.destinationName].includes(destination);
  const records = {
    copies: view.volumes.all(),
    states: view.backupStates.all().filter(isListed),
    tests: view.restoreTests.all().filter(isListed),
  };
  const all = backupSummaries(records, now).filter((summary) => volume === undefined || summary.volume === volume);
  if (volume !== undefined && all.length === 0)
    throw new SwarmError(
      "NotFound",
      `no node has a local volume ${volume}: "tsswarm volume ls --cluster" lists the volumes`,
    );
  for (const summaries of paginate<BackupSummary>(all, BackupSummary)) yield { summaries };
}
