// Confines a deployer's backup schedules to the volumes of their stacks.

import { equalValues } from "../../../proto/base/equal.ts";
import type { BackupSchedules } from "../../../proto/gen/backup-specs.ts";
import { isGranted } from "../../../proto/model/users/grants.ts";
import { backupSchedulesOf } from "../../../proto/model/volume/backup-schedule.ts";
import { withServiceName } from "../../lifecycle/users/stack-names.ts";
import type { ServiceScope } from "./rules.ts";

/** A deployer can keep any schedule that an admin set. */
export function checkBackupSchedules({ schedules }: BackupSchedules, { before, review, spec }: ServiceScope): void {
  for (const schedule of schedules) {
    if (backupSchedulesOf(before ?? {}).some((had) => equalValues(had, schedule))) continue;
    const name = withServiceName({ text: schedule.volume, service: spec.name });
    // A granted volume is rejected too. Its mount names no stack, so the node would not check whose label the volume
    // has.
    const isLent = isGranted(review.user, { kind: "volume", value: schedule.volume });
    if (isLent || review.names.stackOf(name) === undefined)
      review.adminOnly(`scheduling backups of volume ${schedule.volume}, which is not a volume of the stack,`);
  }
}
