// Gives the backup schedules of the top-level volumes to the services that write to them.

import { BackupRetention, type BackupSchedule } from "../../../../proto/gen/backup-specs.ts";
import { Mount_Type, type ServiceSpec } from "../../../../proto/gen/specs.ts";
import { normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { effectiveRetention, unschedulableReason } from "../../../../proto/model/volume/backup-schedule.ts";
import { errorAt, locationOf } from "../location.ts";
import { type StackScope, createMessage, fullName } from "./scope.ts";

/** Throws InvalidArgument for a volume that none of its services can back up. */
export function withBackups<T extends { readonly spec: ServiceSpec }>(services: readonly T[], scope: StackScope): T[] {
  const schedules = schedulesOf(
    services.map(({ spec }) => spec),
    scope,
  );
  return services.map((service) => {
    const own = schedules.filter(({ volume }) => reasonOf(service.spec, volume) === undefined);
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
    if (reasons.length === 0) scope.notes.add(at, `volume ${key} is not backed up: no service mounts it`);
    else if (!reasons.includes(undefined)) throw errorAt(at, `volume ${key} cannot be backed up: ${reasons[0]}`);
    return written.map(({ destination = "", keep = {}, schedule = "", schedule_time_zone: timeZone }) => ({
      volume,
      destination,
      cron: schedule,
      timeZone: timeZone || undefined,
      keep: effectiveRetention(createMessage(BackupRetention, keep)),
    }));
  });
}

function mounts({ task }: ServiceSpec, volume: string): boolean {
  return task?.container?.mounts.some(({ source, type }) => type === Mount_Type.VOLUME && source === volume) === true;
}

function reasonOf(spec: ServiceSpec, volume: string): string | undefined {
  return unschedulableReason(normalizeServiceSpec(spec), volume);
}
