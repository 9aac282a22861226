// Validates the command and the schedule of a restore test.

import { printDuration } from "../../../proto/base/units.ts";
import type { BackupSchedule, RestoreTestSpec } from "../../../proto/gen/backup-specs.ts";
import { nextBackupAtMs } from "../../../proto/model/volume/backup-schedule.ts";
import { TEST_TIMEOUT_MS_MAX } from "../../../proto/model/volume/restore-test.ts";
import { type Field, checkText, fieldError } from "./fields.ts";

const COMMAND_LENGTH_MAX = 8_192;
const NAME_MAX = 255;

export function checkTestCommand({ path, value: { command, service, timeoutMs } }: Field<RestoreTestSpec>): void {
  checkText({ path: `${path}.command`, value: command.join(" ") }, COMMAND_LENGTH_MAX);
  checkText({ path: `${path}.service`, value: service }, NAME_MAX);
  if (command[0] === "") throw fieldError(`${path}.command`, "the test's command must begin with a program");
  if (timeoutMs < 0 || timeoutMs > TEST_TIMEOUT_MS_MAX)
    throw fieldError(
      `${path}.timeoutMs`,
      `the test's timeout must be positive and at most ${printDuration(TEST_TIMEOUT_MS_MAX)}`,
    );
  if (command.length === 0 && (timeoutMs !== 0 || service !== ""))
    throw fieldError(`${path}.command`, "a test's timeout and service apply to its command: add one");
}

export function checkTestSchedule(test: Field<RestoreTestSpec>): void {
  checkTestCommand(test);
  nextBackupAtMs(test.value, 0);
}

export function checkServiceTests({ path, value: schedules }: Field<readonly BackupSchedule[]>): void {
  const seen = new Set<string>();
  for (const [index, { destination, test, volume }] of schedules.entries()) {
    if (test === undefined) continue;
    const at = `${path}[${index}].test`;
    checkTestSchedule({ path: at, value: test });
    if (test.service !== "") throw fieldError(at, "a service's test runs in its own image, and cannot name a service");
    const subject = `volume ${volume} in ${destination}`;
    if (seen.has(subject)) throw fieldError(at, `the backups of ${subject} have two tests: keep one`);
    seen.add(subject);
  }
}
