// The alert conditions of backups, their destinations and restore tests.

import type { AlertCheck } from "../../mechanisms/registration/alert-check.ts";
import {
  backupSeriesLeft,
  backupScheduleEnded,
  backupDamaged,
  backupFailed,
  backupOverdue,
  restoreTestFailed,
} from "../../../proto/model/monitoring/volume-conditions.ts";
import { overdueAtMs } from "../../../proto/model/volume/backup-health.ts";

export const alerts: readonly AlertCheck[] = [
  { event: "backup-series", objectType: "backup", find: (view, id) => backupSeriesLeft(view.backupStates.get(id)) },
  {
    event: "backup-unscheduled",
    objectType: "backup",
    find: (view, id) => backupScheduleEnded(view.backupStates.get(id)),
  },
  {
    event: "backup-damaged",
    objectType: "destination",
    find: (view, id) => backupDamaged(view.backupDestinations.get(id)),
  },
  {
    event: "backup-failed",
    objectType: "backup",
    find: (view, id) => backupFailed(view.backupStates.get(id)),
  },
  {
    event: "backup-overdue",
    objectType: "backup",
    find: (view, id, now) => backupOverdue(view.backupStates.get(id), now),
    nextAtMs: (view, id, now) => {
      const state = view.backupStates.get(id);
      const atMs = (state && overdueAtMs(state)) ?? 0;
      return atMs > now ? atMs : undefined;
    },
  },
  {
    event: "restore-test-failed",
    objectType: "volume",
    find: (view, name) => restoreTestFailed(view.restoreTests.byVolume(name)),
  },
];
