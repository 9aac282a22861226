// Confines a deployer's backups, restores and schedules to the volumes of their stacks. The managers know only a
// volume's name, so each job also names the stack that the node must find in the volume's label.

import { equalValues } from "../../../proto/base/equal.ts";
import type { BackupSchedules } from "../../../proto/gen/backup-specs.ts";
import { NodeNeeds } from "../../../proto/gen/volumes.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { isGranted } from "../../../proto/model/users/grants.ts";
import { denied } from "../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import { backupSchedulesOf } from "../../../proto/model/volume/backup-schedule.ts";
import { backupHandlers } from "../../control/backups/handlers.ts";
import type { BackupAccess, BackupDeps } from "../../control/backups/types.ts";
import type { ClusterControl } from "../../control/cluster-control.ts";
import { liveServiceNamed } from "../../store/lookups.ts";
import type { ReadTx } from "../../store/tx.ts";
import { abandonedCopy } from "../../volumes/backups/restores.ts";
import { hostOf } from "../../volumes/copies.ts";
import { NOT_ON_MANAGERS } from "./limits.ts";
import { StackNames, withServiceName } from "./names.ts";
import { checkTest, checkTestRun } from "./restore-tests.ts";
import { Review } from "./review.ts";
import type { ServiceScope } from "./rules.ts";

type OwnMethod =
  | "cancelVolumeRestore"
  | "dismissBackupAlerts"
  | "listBackups"
  | "restoreVolume"
  | "restoreVolumes"
  | "startBackup"
  | "watchBackup"
  | "startRestoreTest"
  | "cancelRestoreTest";

/** `deps.store` is unguarded, because these handlers check the user in each transaction. */
export function ownBackups(deps: BackupDeps, user: NormalizedUser): Pick<ClusterControl, OwnMethod> {
  const handlers = backupHandlers({ ...deps, backupAccess: accessOf(user) });
  const {
    cancelVolumeRestore,
    dismissBackupAlerts,
    listBackups,
    restoreVolume,
    restoreVolumes,
    startBackup,
    watchBackup,
  } = handlers;
  const { cancelRestoreTest, startRestoreTest } = handlers;
  return {
    cancelVolumeRestore,
    dismissBackupAlerts,
    listBackups,
    restoreVolume,
    restoreVolumes,
    startBackup,
    watchBackup,
    cancelRestoreTest,
    startRestoreTest,
  };
}

/** A deployer can keep any schedule that an admin set. */
export function checkBackupSchedules({ schedules }: BackupSchedules, { before, review, spec }: ServiceScope): void {
  for (const schedule of schedules) {
    if (backupSchedulesOf(before ?? {}).some((had) => equalValues(had, schedule))) continue;
    const name = withServiceName({ text: schedule.volume, service: spec.name });
    // The mount of a granted volume names no stack, so the node would not check its label.
    const isLent = isGranted(review.user, { kind: "volume", value: schedule.volume });
    if (isLent || stackOfName(review.user, review.names, name) === undefined)
      review.adminOnly(`scheduling backups of volume ${schedule.volume}, which is not a volume of the stack,`);
  }
}

function stackOfName({ spec }: NormalizedUser, names: StackNames, name: string): string | undefined {
  return spec.stacks.toSorted().findLast((stack) => names.problem({ name, stack }) === undefined);
}

function accessOf(user: NormalizedUser): BackupAccess {
  const requireVolume = (view: ReadTx, volume: string): string => {
    const stack = stackOfName(user, new StackNames(view, user), volume);
    if (stack !== undefined) return stack;
    const subject = volume === "" ? "the cluster's state" : "a volume outside their stacks";
    throw denied(user, `has no access to the backups of ${subject}: that requires the admin role`);
  };
  const { excludeManagers, requireUserns } = user.spec.limits;
  const constraints = excludeManagers ? [NOT_ON_MANAGERS] : [];
  return {
    limits: { ...NodeNeeds.create(), constraints, userNamespaces: requireUserns },
    stacksOf: (view) => {
      const names = new StackNames(view, user);
      return (volume) => stackOfName(user, names, volume);
    },
    requireVolume,
    requireTest: (view, plan) => checkTest(new Review(view, user), plan),
    requireTestRun: (run) => checkTestRun(user, run),
    requireRestore: (view, restore) => {
      const { services, stack, volume } = restore;
      if (requireVolume(view, volume) !== stack)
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
      // Only the restore's own node checks the label of the copy that is replaced.
      const abandoned = abandonedCopy(view, restore);
      if (abandoned !== undefined)
        throw denied(
          user,
          `may not restore volume ${volume} away from ${hostOf(view, abandoned)}, which has its data: that requires the admin role`,
        );
    },
  };
}
