// Collects the schedules of destinations and services, and gives each the ID under which its backups are counted.

import type { BackupSchedule } from "../../../../proto/gen/backup-specs.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import {
  type NormalizedScheduleState,
  backupSchedulesOf,
  effectiveRetention,
  timesKey,
} from "../../../../proto/model/volume/backup-schedule.ts";
import { isPerSlot, mountSourceForSlot } from "../../../../proto/model/volume/storage.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { isForeignTo } from "../admission.ts";
import { shortHash } from "../origin.ts";
import { nextTaskOf } from "../uses.ts";
import { slotOfVolume } from "./users.ts";

export type OwnedSchedule = Omit<NormalizedScheduleState, "dueAtMs">;

export function allSchedules(tx: ReadTx): readonly OwnedSchedule[] {
  const stored = tx.backupDestinations.all().flatMap(({ schedules }) => schedules);
  return [
    ...stored.map((schedule) => owned(schedule, { service: "", stack: "" })),
    ...tx.services.all().flatMap((service) => (service.pendingDelete ? [] : schedulesOf(tx, service))),
  ];
}

/** A per-slot volume is scheduled once it has a home, and for as long as it has one. */
function schedulesOf(tx: ReadTx, service: NormalizedService): readonly OwnedSchedule[] {
  const { name, task } = service.spec;
  return backupSchedulesOf(service.spec).flatMap((schedule) => {
    const mount = task.container.mounts.find(({ source }) => source === schedule.volume);
    if (mount === undefined) return [];
    const volumes = isPerSlot(mount)
      ? tx.volumes
          .all()
          .filter((copy) => copy.homeOf.includes(name) && slotOfVolume(service, mount, copy.name) !== undefined)
          .map((copy) => copy.name)
      : [mountSourceForSlot(mount, nextTaskOf(service, 1))];
    return volumes
      .filter((volume) => !isForeignTo(tx, service, volume))
      .map((volume) => owned({ ...schedule, volume }, { service: name, stack: mount.volumeStack ?? "" }));
  });
}

export function isServiceSchedule(id: string): boolean {
  return id.startsWith("s");
}

/**
 * The ID depends on the schedule's times, because "last 8" of a weekly schedule must not count the backups of an hourly
 * one. The hash is short, so a deployer could find a service name that collides with an admin's schedule. The prefix
 * keeps the two kinds apart.
 */
function owned(schedule: BackupSchedule, owner: Pick<OwnedSchedule, "service" | "stack">): OwnedSchedule {
  const id = (owner.service === "" ? "a" : "s") + shortHash(`${owner.service} ${timesKey(schedule)}`);
  return { ...owner, id, schedule: { ...schedule, keep: effectiveRetention(schedule.keep) } };
}
