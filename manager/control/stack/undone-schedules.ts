// Warns of the backup schedules that the rollback of a deployment ends.

import { DeploymentState, type NormalizedDeployment, stepTitle } from "../../../proto/model/service/stack.ts";
import { isUpdateInProgress } from "../../../proto/model/service/update-plan.ts";
import { backupSchedulesOf } from "../../../proto/model/volume/backup-schedule.ts";
import { scheduleWarnings } from "../../../proto/model/volume/schedule-warnings.ts";
import { liveService } from "../../store/lookups.ts";
import type { ReadTx } from "../../store/tx.ts";
import { rollbackWarnings } from "../backups/schedule.ts";
import { stepsOf } from "./deployments.ts";

const WARNINGS_MAX = 100;

export function undoneSchedules(view: ReadTx, { id, state }: NormalizedDeployment): readonly string[] {
  const isRollback = state === DeploymentState.ROLLING_BACK || state === DeploymentState.ROLLED_BACK;
  if (!isRollback && state !== DeploymentState.FAILED) return [];
  const warnings = stepsOf(view, id).flatMap((step) => {
    // In a stack that is left partly deployed, a service can roll back by itself.
    const service = isRollback ? undefined : liveService(view, step.objectId);
    const after = backupSchedulesOf((isRollback ? step.specBefore : service?.spec) ?? {});
    const later = service !== undefined && isUpdateInProgress(service.updateStatus) ? rollbackWarnings(service) : [];
    const ended = scheduleWarnings({ before: backupSchedulesOf(step), after });
    return [...ended, ...later].map((text) => `${stepTitle(step)}: ${text}`);
  });
  return warnings.length <= WARNINGS_MAX
    ? warnings
    : [...warnings.slice(0, WARNINGS_MAX), 'more schedules change: see "tsswarm volume backups --schedules"'];
}
