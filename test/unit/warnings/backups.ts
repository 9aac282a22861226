// The warnings about backups, restores and recovery.

import type { WarningTable } from "./table.ts";

export const BACKUPS: WarningTable = {
  harmless: {
    "backup-images": "It lists what the backup holds or what retention spares.",
    "backup-empty": "The backup is a true copy of the volume.",
    "other-schedule": "Both schedules stay as their owners set them.",
    "volume-grown": "The restore keeps every file.",
    "recovery-progress": "It reports a restore or a rehearsal that the user began.",
    "user-suspended": "Access stays off until an admin confirms it.",
  },
  limit: {
    "backup-damaged": "The repository has lost data, and a restore either uses an intact backup or fails.",
    "backup-lacks-image": "No reachable node has the image, so the command exits with 1.",
    "backup-lacks-files": "A manager cannot back up files that it does not have, so `system backup` exits with 1.",
    "backup-lacks-metadata":
      "The installed restic cannot store these attributes, and the files' contents are complete.",
    "backup-will-fail": "A new schedule that could never work is rejected, and each failed run raises an alert.",
    "destination-directory":
      "Only the user can mount the same storage on every node, and a backup fails on a node without the repository.",
    "keep-passphrase": "A cluster that is lost cannot hand out its passphrase.",
    "recovery-lacks": "What no backup holds cannot be restored, and the plan says so before the user confirms it.",
    "restore-encryption-off": "If every node is lost, nothing records that encryption was turned on after the backup.",
    "restore-lacks": "What the backup does not hold cannot be restored, and tasks that need it wait.",
    "restore-open-routes": "If every router is lost, nothing records protection that was added after the backup.",
    "restore-silent-nodes": "A node that does not report cannot be told to stop its tasks.",
  },
  requested: {
    "backup-of-stale-copy": "The user named the node whose copy is backed up.",
    "schedule-ends":
      "The user removed the schedule or its service, its backups are kept, and a deploy, update, rollback or removal asks first if the data stays in use.",
    "recovery-plan": "The user confirms the plan before the recovery begins.",
  },
  leak: {
    "destination-plain-http": "The network path can tamper with requests, though not read the backups.",
    "repository-key-stays": "Former nodes can still open the repository.",
  },
};
