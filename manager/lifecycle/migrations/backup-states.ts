// Gives the backup states of 0.3.0 their schedules.

import { nextBackupAtMs } from "../../../proto/model/volume/backup-schedule.ts";
import { withDueTimes } from "../../mechanisms/volumes/backups/runs.ts";
import { allSchedules } from "../../mechanisms/volumes/backups/schedules.ts";
import type { Migration } from "./migration.ts";

/**
 * A backup state of 0.3.0 has one due time for all its schedules. Each schedule gets its first run at or after that
 * time, so that a backup that was already due is not skipped.
 */
export const BACKUP_SCHEDULES: Migration = {
  name: "backup schedules",
  level: 5,
  when: "at once",
  changes: {
    backupState: (state, view) => {
      if (state.schedules.length > 0 || state.dueAtMs === 0) return state;
      const schedules = allSchedules(view)
        .filter(({ schedule }) => schedule.volume === state.volume && schedule.destination === state.destinationName)
        .map((each) => ({ ...each, dueAtMs: nextBackupAtMs(each.schedule, state.dueAtMs - 1) }));
      return schedules.length === 0 ? state : withDueTimes(state, schedules);
    },
  },
};
