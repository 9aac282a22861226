// What viewers see of volume moves, jobs and backups. Errors are masked, because they can name a volume's files.

import type { BackupState } from "../../../proto/gen/backups.ts";
import type * as Jobs from "../../../proto/gen/volume-jobs.ts";
import type { VolumeMove } from "../../../proto/gen/volume-moves.ts";
import { type Mask, maskOf } from "./mask.ts";
import { meta } from "./objects.ts";
import { progressText } from "./text.ts";

export const volumeMove: Mask<VolumeMove> = maskOf<VolumeMove>()(
  [
    ...(["id", "volumes", "services", "sourceNodeId", "sourceHostname", "targetNodeId", "targetHostname"] as const),
    ...(["phase", "phaseAtMs"] as const),
  ],
  { meta, error: progressText },
);

export const volumeJob: Mask<Jobs.VolumeJob> = maskOf<Jobs.VolumeJob>()(
  ["id", "volume", "nodeId", "peerNodeId", "ownerId"],
  {
    meta,
    work: (work) => (work?.$case === "restore" ? { ...work, value: { ...work.value, options: {}, labels: {} } } : work),
    status: maskOf<Jobs.VolumeJobStatus>()(["state", "doneBytes", "totalBytes", "changedAtMs", "snapshotId"], {
      error: progressText,
      warnings: () => [],
    }),
  },
);

export const backupState: Mask<BackupState> = maskOf<BackupState>()(
  [
    ...(["id", "volume", "destinationId", "destinationName", "dueAtMs", "startedAtMs", "succeededAtMs"] as const),
    ...(["snapshotId", "sizeBytes", "failedAtMs"] as const),
  ],
  { meta, error: progressText, cleanupError: progressText, warnings: () => [] },
);
