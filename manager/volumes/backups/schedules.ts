// Merges the schedules of destinations and services into one for each volume and destination.

import type { BackupRetention, BackupSchedule } from "../../../proto/gen/backup-specs.ts";
import type { BackupState } from "../../../proto/gen/backups.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { backupSchedulesOf, effectiveRetention, retentionOf } from "../../../proto/model/volume/backup-schedule.ts";
import { isPerSlot, mountSourceForSlot } from "../../../proto/model/volume/storage.ts";
import type { ReadTx } from "../../store/tx.ts";
import { nextTaskOf } from "../uses.ts";
import { slotOfVolume } from "./users.ts";

export type MergedSchedule = Pick<BackupState, "crons" | "destinationName" | "keep" | "services" | "stack" | "volume">;

interface Source extends BackupSchedule {
  readonly service?: string;
  readonly stack?: string | undefined;
}

export function scheduleKey({ destinationName, volume }: Pick<BackupState, "destinationName" | "volume">): string {
  return `${destinationName}/${volume}`;
}

/** By `scheduleKey`. */
export function mergedSchedules(tx: ReadTx): ReadonlyMap<string, MergedSchedule> {
  const sources: readonly Source[] = [
    ...tx.backupDestinations.all().flatMap(({ schedules }) => schedules),
    ...tx.services.all().flatMap((service) => (service.pendingDelete ? [] : sourcesOf(tx, service))),
  ];
  const groups = Map.groupBy(sources, ({ destination, volume }) =>
    scheduleKey({ destinationName: destination, volume }),
  );
  return new Map([...groups].map(([key, group]) => [key, merged(group)]));
}

/** A per-slot volume is scheduled once it has a home, and for as long as it has one. */
function sourcesOf(tx: ReadTx, service: NormalizedService): readonly Source[] {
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
    return volumes.map((volume) => ({ ...schedule, volume, service: name, stack: mount.volumeStack }));
  });
}

function merged(sources: readonly Source[]): MergedSchedule {
  const distinct = (values: readonly string[]): string[] => [...new Set(values)].sort();
  return {
    volume: sources[0]?.volume ?? "",
    destinationName: sources[0]?.destination ?? "",
    crons: distinct(sources.map(({ cron }) => cron)),
    services: distinct(sources.flatMap(({ service }) => service ?? [])),
    // An admin's schedule has no stack, and sorts first.
    stack: distinct(sources.map(({ stack = "" }) => stack))[0] ?? "",
    keep: widest(sources.map(({ keep }) => effectiveRetention(keep))),
  };
}

/** Keeps what any of the schedules keeps, so that nobody's retention removes a backup that another wants. */
function widest(keeps: readonly (BackupRetention | undefined)[]): BackupRetention | undefined {
  if (keeps.includes(undefined)) return undefined;
  return retentionOf((rule) => Math.max(...keeps.map((keep) => keep?.[rule] ?? 0)));
}
