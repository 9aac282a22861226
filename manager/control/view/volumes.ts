// What viewers see of volume moves, jobs and backups. Errors are masked, because they can name a volume's files.

import type { BackupRetention } from "../../../proto/gen/backup-specs.ts";
import type {
  BackupPurpose,
  BackupRun,
  BackupState,
  EarlierSeries,
  MissingImage,
  ScheduleState,
  VolumeRestore,
} from "../../../proto/gen/backups.ts";
import type * as Jobs from "../../../proto/gen/volume-jobs.ts";
import type { VolumeMove } from "../../../proto/gen/volume-moves.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { ownsStack } from "../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import { KEEP_RULES } from "../../../proto/model/volume/backup-schedule.ts";
import { owningStack } from "../../features/events/owning-stack.ts";
import { liveServiceNamed } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { forDeployer } from "../../mechanisms/volumes/backups/runs.ts";
import { type Mask, each, maskOf, hiddenText } from "./mask.ts";
import { meta } from "./objects.ts";
import { backupSchedule } from "./specs.ts";
import { reasonMask } from "./text.ts";

export const volumeMove: Mask<VolumeMove> = maskOf<VolumeMove>()(
  [
    ...(["id", "volumes", "services", "sourceNodeId", "sourceHostname", "targetNodeId", "targetHostname"] as const),
    ...(["phase", "phaseAtMs", "drain", "triedNodeIds", "startedAtMs", "stoppedAtMs", "committed"] as const),
    ...(["epochs", "jobIds", "rounds", "retries", "author", "holdsTasks"] as const),
  ],
  { meta, error: hiddenText, waiting: hiddenText, why: reasonMask },
);

export const volumeJob: Mask<Jobs.VolumeJob> = maskOf<Jobs.VolumeJob>()(
  ["id", "volume", "nodeId", "peerNodeId", "ownerId", "armed"],
  {
    meta,
    remover: () => undefined,
    work: (work) => {
      if (work.$case === "backup") return { ...work, value: { ...work.value, preCommand: undefined } };
      if (work.$case === "scrub") return { ...work, value: { ...work.value, commands: [] } };
      if (work.$case === "restoreTest") return { ...work, value: { ...work.value, options: {}, command: undefined } };
      return work.$case === "restore"
        ? { ...work, value: { ...work.value, options: {}, labels: {}, seed: undefined } }
        : work;
    },
    status: maskOf<Jobs.VolumeJobStatus>()(
      ["state", "doneBytes", "totalBytes", "changedAtMs", "snapshotId", "repositoryTrouble", "isBehind"],
      {
        error: hiddenText,
        why: reasonMask,
        warnings: () => [],
      },
    ),
  },
);

export const backupState: Mask<BackupState> = maskOf<BackupState>()(
  [
    ...(["id", "volume", "destinationId", "destinationName", "dueAtMs", "startedAtMs", "succeededAtMs"] as const),
    ...([
      "snapshotId",
      "sizeBytes",
      "failedAtMs",
      "needsCleanup",
      "crons",
      "services",
      "stack",
      "runs",
      "failures",
      "endedSilently",
      "shortenedAtMs",
      "restoredIds",
    ] as const),
    ...(["origin", "needsListing", "legacyScheduleIds", "endedAtMs", "isNeglected", "isErrorPrivate"] as const),
  ],
  {
    meta,
    error: hiddenText,
    cleanupError: hiddenText,
    missingImages: each(maskOf<MissingImage>()(["digest", "name", "backupId"], {})),
    warnings: () => [],
    keep: maskOf<BackupRetention>()(KEEP_RULES, {}),
    schedules: each(
      maskOf<ScheduleState>()(["id", "service", "stack", "dueAtMs", "sinceMs"], { schedule: backupSchedule }),
    ),
    endedSchedules: () => [],
    run: maskOf<BackupPurpose>()(["origin", "scheduleIds"], {}),
    earlier: maskOf<EarlierSeries>()(["origin", "snapshotId", "createdAtMs"], {}),
    manual: maskOf<BackupRun>()(["nodeId", "stack", "author"], {}),
  },
);

export const volumeRestore: Mask<VolumeRestore> = maskOf<VolumeRestore>()(
  [
    ...(["id", "volume", "nodeId", "hostname", "destinationName", "snapshotId", "overwrite", "services"] as const),
    ...(["phase", "phaseAtMs", "epoch", "stop", "groupId", "isCancelled", "author", "byDeployer"] as const),
    "deploymentId",
  ],
  { meta, error: hiddenText, warnings: () => [], needs: () => [], source: () => undefined },
);

/** A deployer sees the errors of their own services' and volumes' backups. */
export function visibleBackupState(
  state: BackupState,
  { user, view }: { readonly user: NormalizedUser; readonly view: ReadTx },
): BackupState {
  const stacks = [
    owningStack(view, { $case: "backupState", value: state }),
    ...state.services.map((name) => liveServiceNamed(view, name)?.spec.labels[STACK_LABEL]),
  ];
  const masked = backupState(state);
  return stacks.some((stack) => ownsStack(user, stack))
    ? { ...forDeployer(state), schedules: masked.schedules }
    : masked;
}
