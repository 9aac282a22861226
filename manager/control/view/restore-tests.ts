// What viewers see of restore tests. A command can hold a password, and its output can hold the volume's data.

import type * as Tests from "../../../proto/gen/restore-tests.ts";
import { ownsStack } from "../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import { type Mask, each, hiddenText, maskOf } from "./mask.ts";
import { meta } from "./objects.ts";
import { restoreTestSpec } from "./specs.ts";

const maskedRun = maskOf<Tests.RestoreTestRun>()(
  ["id", "snapshotId", "hostname", "isAsScheduled", "stack", "endedAtMs", "isCancelled", "author"],
  { error: hiddenText, warnings: () => [] },
);

export function restoreTest(user: NormalizedUser): Mask<Tests.RestoreTest> {
  const run: Mask<Tests.RestoreTestRun> = (value) => (ownsStack(user, value.stack) ? value : maskedRun(value));
  return maskOf<Tests.RestoreTest>()(["id", "volume", "destinationName", "scheduledBy", "dueAtMs"], {
    meta,
    schedule: restoreTestSpec,
    running: run,
    ended: run,
    passed: run,
    failed: run,
  });
}

export function listedBackupSummaries({
  user,
}: {
  readonly user: NormalizedUser;
}): Mask<Tests.ListBackupSummariesResponse> {
  const summary = maskOf<Tests.BackupSummary>()(["volume", "backedUpAtMs", "testedAtMs", "status"], {
    tests: each(restoreTest(user)),
  });
  return maskOf<Tests.ListBackupSummariesResponse>()([], { summaries: each(summary) });
}
