// Gives the backup schedules of the top-level volumes to the services that write to them.

import { parseDuration } from "../../../../proto/base/units.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import {
  BackupRetention,
  type BackupSchedule,
  type PreCommand,
  RestoreTestSpec,
} from "../../../../proto/gen/backup-specs.ts";
import { Mount_Type, type ServiceSpec } from "../../../../proto/gen/specs.ts";
import { normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { effectiveRetention, unschedulableReason } from "../../../../proto/model/volume/backup-schedule.ts";
import { type SourceLocation, errorAt, locationOf } from "../location.ts";
import { durationMs } from "../text/duration.ts";
import type { VolumeBackup } from "../types.ts";
import { type StackScope, createMessage, fullName } from "./scope.ts";

/** The services that could run a command for a backup. */
interface Choice {
  readonly at: SourceLocation | undefined;
  readonly scope: StackScope;
  readonly writers: readonly string[];
}

/** Throws InvalidArgument for a volume that none of its services can back up. */
export function withBackups<T extends { readonly spec: ServiceSpec }>(services: readonly T[], scope: StackScope): T[] {
  const schedules = schedulesOf(
    services.map(({ spec }) => spec),
    scope,
  );
  return services.map((service) => {
    const own = schedules
      .filter(({ volume }) => reasonOf(service.spec, volume) === undefined)
      .filter(({ preCommand }) => preCommand === undefined || preCommand.service === service.spec.name)
      .map((each) => withOwnTest(each, service.spec));
    return own.length === 0 ? service : { ...service, spec: { ...service.spec, backups: { schedules: own } } };
  });
}

function schedulesOf(specs: readonly ServiceSpec[], scope: StackScope): readonly BackupSchedule[] {
  return Object.entries(scope.model.volumes ?? {}).flatMap(([key, declared]) => {
    const written = declared["x-tsswarm"]?.backup ?? [];
    if (written.length === 0) return [];
    const volume = fullName(scope, key, declared);
    const at = locationOf(declared, "x-tsswarm");
    const reasons = specs.filter((spec) => mounts(spec, volume)).map((spec) => reasonOf(spec, volume));
    if (reasons.length === 0)
      scope.notes.add(at, asWarning("unused-declaration", `volume ${key} is not backed up: no service mounts it`));
    else if (!reasons.includes(undefined)) throw errorAt(at, `volume ${key} cannot be backed up: ${reasons[0]}`);
    const writers = specs.filter((spec) => reasonOf(spec, volume) === undefined).map(({ name }) => name);
    return written.map((backup) => {
      const { destination = "", keep = {}, schedule = "", schedule_time_zone: timeZone } = backup;
      const preCommand = preCommandOf(backup, { at, scope, writers });
      return {
        volume,
        destination,
        cron: schedule,
        timeZone: timeZone || undefined,
        preCommand,
        keep: effectiveRetention(createMessage(BackupRetention, keep)),
        test: testOf(backup, {
          at: locationOf(backup, "test"),
          scope,
          writers: preCommand === undefined ? writers : [preCommand.service],
        }),
      };
    });
  });
}

function preCommandOf(backup: VolumeBackup, choice: Choice): PreCommand | undefined {
  const { pre_command: args, pre_command_service: name, pre_command_timeout: timeout = "0s" } = backup;
  if (args === undefined || choice.writers.length === 0) return undefined;
  return {
    args,
    service: chooseService(choice, { key: "pre_command_service", name }),
    timeoutMs: parseDuration(timeout),
  };
}

function testOf({ test }: VolumeBackup, choice: Choice): RestoreTestSpec | undefined {
  if (test === undefined || choice.writers.length === 0) return undefined;
  const { command = [], schedule: cron, service: name, timeout } = test;
  const isAny = name === undefined && command.length === 0;
  const service = isAny ? choice.writers[0] : chooseService(choice, { key: "test.service", name });
  return createMessage(RestoreTestSpec, { cron, command, timeoutMs: durationMs(timeout), service });
}

function chooseService(
  { at, scope, writers }: Choice,
  { key, name }: { readonly key: string; readonly name: string | undefined },
): string {
  const [service, other] = writers.filter((each) => name === undefined || each === fullName(scope, name));
  if (service === undefined)
    throw errorAt(at, `${key}: ${name} is not a service that writes to the volume, or another runs the pre_command`);
  if (other !== undefined) throw errorAt(at, `several services write to the volume: choose one with ${key}`);
  return service;
}

/** Only the chosen service keeps the test. It has the backup's time zone. */
function withOwnTest({ test, ...schedule }: BackupSchedule, { name }: ServiceSpec): BackupSchedule {
  return test?.service === name
    ? { ...schedule, test: { ...test, service: "", timeZone: schedule.timeZone ?? "" } }
    : schedule;
}

function mounts({ task }: ServiceSpec, volume: string): boolean {
  return task?.container?.mounts.some(({ source, type }) => type === Mount_Type.VOLUME && source === volume) === true;
}

function reasonOf(spec: ServiceSpec, volume: string): string | undefined {
  return unschedulableReason(normalizeServiceSpec(spec), volume);
}
