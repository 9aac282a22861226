// Confines a deployer's backups, restores and tests to the volumes of their stacks. A record may lack the
// label, so each job also names the stack that the node must find on the volume.

import type { RestoreTestRun } from "../../../proto/gen/restore-tests.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { requirePermission } from "../../../proto/model/users/calls.ts";
import { needsOfUser } from "../../../proto/model/users/needs.ts";
import { denied, ownsStack, requireStack } from "../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import { isFromTrash } from "../../../proto/model/volume/restore-source.ts";
import { shortBackupId } from "../../../proto/model/volume/backup-health.ts";
import { backupHandlers } from "../../features/volume-backups/handlers.ts";
import type { BackupAccess, BackupDeps } from "../../features/volume-backups/types.ts";
import type { ClusterControl } from "../../mechanisms/calls/cluster-control.ts";
import { liveServiceNamed } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { abandonedCopy, isLost, jobOf } from "../../mechanisms/volumes/backups/restores.ts";
import { isByDeployer } from "../../mechanisms/volumes/backups/series.ts";
import { currentCopies } from "../../mechanisms/volumes/backups/source.ts";
import { hostOf } from "../../mechanisms/volumes/copies.ts";
import type { NodeQueryDeps } from "../../mechanisms/calls/query-nodes.ts";
import type { TestPlan } from "../../mechanisms/volumes/restore-tests/plan.ts";
import { checkTaskAccess } from "./changes.ts";
import { checkLimitSettings } from "./limits.ts";
import { StackNames } from "../../lifecycle/users/stack-names.ts";
import { admitBackup } from "./quotas/backups.ts";
import { restoreOptions } from "./quotas/volumes.ts";
import { Review, stackOf } from "./review.ts";

const OWN_METHODS = [
  "cancelRestoreTest",
  "cancelVolumeRestore",
  "compareDirectory",
  "dismissBackupAlerts",
  "listBackupDestinations",
  "listBackups",
  "listDirectoryVolumes",
  "listVolumeHistory",
  "maintainBackupDestination",
  "replaceVolume",
  "restoreVolume",
  "restoreVolumeAt",
  "restoreVolumes",
  "startBackup",
  "startRestoreTest",
  "watchBackup",
] as const;

type OwnHandlers = Pick<ClusterControl, (typeof OWN_METHODS)[number]>;

/** `deps.store` is unguarded, because these handlers check the user in each transaction. */
export function ownBackups(deps: BackupDeps & NodeQueryDeps, user: NormalizedUser): OwnHandlers {
  const handlers = backupHandlers({ ...deps, backupAccess: accessOf(deps, user) });
  return Object.fromEntries(OWN_METHODS.map((name) => [name, handlers[name]])) as OwnHandlers;
}

export function accessOf(deps: BackupDeps, user: NormalizedUser): BackupAccess {
  const requireVolume = (view: ReadTx, volume: string, label?: string): string => {
    const reported = view.volumes.byName(volume).find((copy) => ownsStack(user, copy.stack))?.stack;
    const stack = new StackNames(view, user).stackOf(volume, reported ?? label);
    // Another stack's volume is rejected here already. The node would reject the job too, but that failure would count
    // against the owner's backups.
    const copies = currentCopies(view, volume);
    const isForeign =
      copies.length > 0 && copies.every((copy) => copy.stack !== undefined && !ownsStack(user, copy.stack));
    if (stack !== undefined && !isForeign) return stack;
    const subject = volume === "" ? "the cluster's state" : "a volume outside their stacks";
    throw denied(user, `has no access to the backups of ${subject}: that requires the admin role`);
  };
  return {
    limits: needsOfUser(user),
    restoreOptions: (view, restore, mount) =>
      user.spec.limits.volumeBytes === undefined ? undefined : restoreOptions(new Review(view, user), restore, mount),
    admitBackup: (signal) => admitBackup(deps, user, signal),
    stacksOf: (view) => {
      const names = new StackNames(view, user);
      return (volume, label) => names.stackOf(volume, label);
    },
    requireVolume,
    requireCancel: (view, restore) => {
      if (currentCopies(view, restore.volume).length > 0) return;
      // Until the volume exists, only the labels in its download job show which stack it is for.
      const work = jobOf(view, restore, "restore")?.work;
      if (work?.$case === "restore" && ownsStack(user, work.value.labels[STACK_LABEL])) return;
      throw denied(
        user,
        `may not cancel the restore of volume ${restore.volume}, which is not theirs or is already being installed: wait, or ask an admin`,
      );
    },
    requireTest: (view, plan) => checkTest(new Review(view, user), plan),
    requireHousekeeping: ({ action }) => {
      if (action !== undefined && action.$case !== "remove")
        requirePermission(user, ["admin", `volume destination ${action.$case}`, "backups"]);
    },
    requireRemoval: (backup) => {
      if (backup.isOwn && ownsStack(user, backup.stack) && isByDeployer(backup)) return;
      throw denied(
        user,
        `may remove only the backups of their volumes that a deployer started or scheduled: removing ${shortBackupId(backup.id)} requires the admin role`,
      );
    },
    requireTestRun: (run) => checkTestRun(user, run),
    requireRestore: (view, restore) => {
      const { services, stack, volume } = restore;
      if (requireVolume(view, volume, stack) !== stack)
        throw denied(
          user,
          `may not restore a backup of stack ${stack} into another stack: that requires the admin role`,
        );
      const isOwn = (name: string): boolean => {
        const service = liveServiceNamed(view, name);
        return service === undefined ? name.startsWith(`${stack}_`) : service.spec.labels[STACK_LABEL] === stack;
      };
      const other = services.find((name) => !isOwn(name));
      if (other !== undefined)
        throw denied(
          user,
          `may not restore volume ${volume}, which service ${other} uses: that requires the admin role`,
        );
      // A restore onto another node gives up the current copy. Only the restore's own node checks labels, so nobody
      // would check that this copy is the user's. A volume in the trash has no choice of node, so the reports decide.
      const abandoned = abandonedCopy(view, restore);
      const isSwap =
        isFromTrash(restore) &&
        currentCopies(view, volume).every((copy) => copy.stack === stack && !isLost(view, copy.nodeId));
      if (abandoned !== undefined && !isSwap)
        throw denied(
          user,
          `may not restore volume ${volume} away from ${hostOf(view, abandoned)}, which has its data: that requires the admin role`,
        );
    },
  };
}

/** A command starts a container like the service's, so the service must be one that the user could have started. */
function checkTest(review: Review, { job, owner }: TestPlan): void {
  if (owner === undefined) return;
  const { spec } = owner.service;
  requireStack(review.user, stackOf(spec));
  checkTaskAccess(review, spec);
  checkLimitSettings(review, spec.task);
  review.finish(`test volume ${job.volume}`);
}

function checkTestRun(user: NormalizedUser, run: RestoreTestRun | undefined): void {
  if (!ownsStack(user, run?.stack)) throw denied(user, "has no access to this test: that requires the admin role");
}
