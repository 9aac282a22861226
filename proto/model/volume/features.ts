// The stored features of volume moves, replicas and backups. proto/model/features.ts lists them with the others.

import { Mount_Type } from "../../gen/specs.ts";
import type { Feature } from "../feature-finder.ts";

/** Every node reports it, so it must not be what prevents a downgrade. A volume or a destination raises the level. */
export const VOLUME_SUPPORT: Feature = {
  level: 3,
  what: "a node's support for volumes",
  fields: ["Node.description.volumeSupport?"],
  otherwise: "leave out",
};

export const VOLUME_JOBS: Feature = {
  level: 3,
  what: "moving, replicating or restoring a volume",
  fields: ["VolumeJob", "VolumeMove", "VolumeRestore", "Node.spec.drainMovesVolumes?"],
  otherwise: "refuse",
};

/** An older leader would copy them into one directory. Nothing is stored. */
export const GROUP_MOVES: Feature = {
  level: 4,
  what: "moving several volumes together",
  fields: [],
  otherwise: "leave out at first",
};

/** An older manager drops it, and retires the target's copy as diverged. */
const UNDONE_MOVES: Feature = {
  level: 4,
  what: "recording an undone move",
  fields: ["Volume.undoneEpoch?"],
  otherwise: "store",
};

/** An older manager drops it, and the leader derives it again for the volumes that are in use. */
export const VOLUME_PLACEMENT: Feature = {
  level: 4,
  what: "the placement of a volume",
  fields: ["Volume.needs", "VolumeRestore.needs"],
  otherwise: "store",
};

/** It lasts only as long as a restore, and is used only once every manager supports it. */
export const GUARDED_RESTORES: Feature = {
  level: 4,
  what: "reserving a volume for a restore",
  fields: ["VolumeJob.work.reserve"],
  otherwise: "store",
};

const RESTORE_OPTIONS: Feature = {
  level: 4,
  what: "volume restore with --stop, --all or --stack",
  fields: ["VolumeRestore.stop", "VolumeRestore.groupId"],
  otherwise: "refuse",
};

/** An older leader drops them, and goes by epochs alone. */
const VOLUME_CONFLICTS: Feature = {
  level: 4,
  what: "comparing volumes with a restored state",
  fields: ["Node.volumesUnreported", "Volume.inConflict"],
  otherwise: "store",
};

/** An older leader drops them, and the next one records them again. */
const IMAGE_NAMES: Feature = {
  level: 4,
  what: "recording a manager's image names",
  fields: ["Node.imageTags"],
  otherwise: "store",
};

export const BACKUPS: Feature = {
  level: 3,
  what: "a backup destination or schedule",
  fields: ["BackupDestination", "BackupState", "ServiceSpec.backups?"],
  otherwise: "refuse",
};

/** An older manager drops them. The next leader derives them again, or begins a new series. */
const BACKUP_SERIES: Feature = {
  level: 4,
  what: "a series of backups",
  fields: [
    "BackupState.schedules",
    "BackupState.run?",
    "BackupState.origin",
    "BackupState.earlier?",
    "BackupState.needsListing",
    "BackupState.legacyScheduleIds",
    "BackupState.endedAtMs",
    "BackupState.isNeglected",
    "Volume.origin?",
    "Volume.restoredFrom?",
    "Volume.createdAtMs?",
    "BackupState.missingImages",
    "BackupState.isErrorPrivate?",
    "BackupState.endedSilently?",
    "DeploymentStep.backups?",
  ],
  otherwise: "store",
};

const BACKUP_TIME_ZONE: Feature = {
  level: 4,
  what: "a time zone for backups",
  fields: ["BackupDestination.schedules.timeZone?", "ServiceSpec.backups.schedules.timeZone?"],
  otherwise: "refuse",
};

/** An older manager drops them, and later checks find the damage again. */
const CHECK_RESULTS: Feature = {
  level: 4,
  what: "the result of a repository's check",
  fields: [
    "BackupDestination.repository.damage?",
    "BackupDestination.checkedAtMs?",
    "BackupDestination.checkError?",
    "BackupDestination.checkRound?",
    "VolumeJob.status.repositoryTrouble?",
  ],
  otherwise: "store",
};

const CHECK_SCHEDULE: Feature = {
  level: 4,
  what: "a schedule for checking a destination",
  fields: ["BackupDestination.checkSchedule?"],
  otherwise: "refuse",
};

/** An older node would make the backup without it. */
export const PRE_COMMAND: Feature = {
  level: 4,
  what: "a pre-backup command",
  fields: [
    "BackupDestination.schedules.preCommand?",
    "ServiceSpec.backups.schedules.preCommand?",
    "VolumeJob.work.backup.preCommand?",
  ],
  otherwise: "refuse",
};

export const RESTORE_TESTS: Feature = {
  level: 4,
  what: "a restore test",
  fields: [
    "RestoreTest",
    "VolumeJob.work.restoreTest",
    "ServiceSpec.backups.schedules.test?",
    "BackupDestination.schedules.test?",
  ],
  otherwise: "refuse",
};

/** Older nodes fail the job. */
export const VOLUME_REMOVAL: Feature = {
  level: 4,
  what: "removing a volume from another node",
  fields: ["VolumeJob.work.remove"],
  otherwise: "refuse",
};

export const SFTP: Feature = {
  level: 4,
  what: "an SFTP destination",
  fields: ["BackupDestination.repository.ssh?"],
  otherwise: "refuse",
};

const PLUGINS: Feature = {
  level: 3,
  what: "a volume plugin",
  fields: [],
  word: { list: "TaskSpec.container.mounts.volumeDriver", pattern: /^(?!(?:local)?$)/ },
  otherwise: "refuse",
  onNodes: true,
};

/** An older manager drops it, and the node reports it again. */
export const VOLUME_STACK_LABEL: Feature = {
  level: 4,
  what: "the stack and directory of a volume",
  fields: ["Volume.stack?", "Volume.directory?"],
  otherwise: "store",
};

const SINGLE_COPY: Feature = {
  level: 4,
  what: "a volume with a single copy",
  fields: ["TaskSpec.container.mounts.volumeSingleCopy?", "ServiceSpec.task.container.mounts.volumeSingleCopy?"],
  otherwise: "refuse",
};

const PER_NODE: Feature = {
  level: 5,
  what: "the mount option per-node",
  fields: ["TaskSpec.container.mounts.volumePerNode?", "ServiceSpec.task.container.mounts.volumePerNode?"],
  otherwise: "refuse",
};

/** Older managers would reject every later update of the service. */
const BIND_SHARING: Feature = {
  level: 5,
  what: "multi-writer or single-copy on a bind mount",
  fields: [],
  isUsedBy: ({ task }) =>
    task?.container?.mounts.some(
      (mount) => mount.type === Mount_Type.BIND && (mount.volumeShared === true || mount.volumeSingleCopy === true),
    ) === true,
  otherwise: "refuse",
};

export const DIRECTORY_VOLUMES: Feature = {
  level: 4,
  what: "a volume for a project's directory",
  fields: [
    "TaskSpec.container.mounts.volumeSeed?",
    "TaskSpec.container.mounts.volumeCreateSubpath?",
    "ServiceSpec.task.container.mounts.volumeSeed?",
    "ServiceSpec.task.container.mounts.volumeCreateSubpath?",
    "VolumeJob.work.restore.seed?",
  ],
  otherwise: "refuse",
  onNodes: true,
};

const FAILOVER_MOUNTS: Feature = {
  level: 4,
  what: "the volume option failover-max-loss",
  fields: [],
  word: { list: "TaskSpec.container.mounts.volumeOptions.failover-max-loss", pattern: /^/ },
  otherwise: "refuse",
  onNodes: true,
};

const AUTOMATIC_FAILOVER: Feature = {
  level: 4,
  what: "automatic failover",
  fields: [
    "Volume.protection?",
    "Volume.lostWrites?",
    "Volume.activation.awaitsLease?",
    "VolumeJob.armed?",
    "VolumeJob.work.lease",
    "VolumeJob.work.activate.awaitsLease?",
  ],
  otherwise: "refuse",
};

/** An older manager drops them, and the node reports them again. */
const KEPT_SNAPSHOTS: Feature = {
  level: 4,
  what: "a volume's kept snapshots",
  fields: ["Volume.disk.kept?"],
  otherwise: "store",
};

export const VOLUME_CONVERSION: Feature = {
  level: 5,
  what: "converting a plain volume",
  fields: [
    "VolumeJob.work.convert",
    "TaskSpec.container.mounts.volumeStaysPlain?",
    "ServiceSpec.task.container.mounts.volumeStaysPlain?",
  ],
  otherwise: "refuse",
};

export const VOLUME_FEATURES: readonly Feature[] = [
  VOLUME_CONVERSION,
  FAILOVER_MOUNTS,
  AUTOMATIC_FAILOVER,
  KEPT_SNAPSHOTS,
  DIRECTORY_VOLUMES,
  SINGLE_COPY,
  PER_NODE,
  BIND_SHARING,
  VOLUME_SUPPORT,
  PLUGINS,
  RESTORE_TESTS,
  SFTP,
  VOLUME_REMOVAL,
  VOLUME_JOBS,
  GROUP_MOVES,
  UNDONE_MOVES,
  GUARDED_RESTORES,
  RESTORE_OPTIONS,
  VOLUME_PLACEMENT,
  VOLUME_STACK_LABEL,
  VOLUME_CONFLICTS,
  IMAGE_NAMES,
  BACKUPS,
  CHECK_RESULTS,
  CHECK_SCHEDULE,
  BACKUP_SERIES,
  BACKUP_TIME_ZONE,
  PRE_COMMAND,
];
