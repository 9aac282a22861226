// Converts the `test` of a volume's backup, and chooses the service that gets it.

import { type BackupSchedule, RestoreTestSpec } from "../../../../proto/gen/backup-specs.ts";
import type { ServiceSpec } from "../../../../proto/gen/specs.ts";
import { errorAt, locationOf } from "../location.ts";
import { durationMs } from "../text/duration.ts";
import type { VolumeBackup } from "../types.ts";
import { type StackScope, createMessage, fullName } from "./scope.ts";

/** `writers` are the services that get the backup's schedule. The result names one of them. */
export function testOf(
  backup: VolumeBackup,
  writers: readonly string[],
  scope: StackScope,
): RestoreTestSpec | undefined {
  const { test } = backup;
  if (test === undefined || writers.length === 0) return undefined;
  const { command = [], schedule: cron, service, timeout } = test;
  const at = locationOf(backup, "test");
  const [chosen, ...others] = writers.filter((name) => service === undefined || name === fullName(scope, service));
  if (chosen === undefined)
    throw errorAt(
      at,
      `service ${service} cannot run the test: it does not write to the volume, or another runs the pre_command`,
    );
  if (others.length > 0 && command.length > 0)
    throw errorAt(at, 'several services write to the volume: name the one whose image runs the test in "service"');
  return createMessage(RestoreTestSpec, {
    cron,

    command,
    timeoutMs: durationMs(timeout),
    service: chosen,
  });
}

/** Only the chosen service keeps the test. It has the backup's time zone. */
export function withOwnTest({ test, ...schedule }: BackupSchedule, { name }: ServiceSpec): BackupSchedule {
  return test?.service === name
    ? { ...schedule, test: { ...test, service: "", timeZone: schedule.timeZone ?? "" } }
    : schedule;
}
