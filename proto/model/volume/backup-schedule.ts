// The rules of a backup schedule that the managers and the front ends share: when it is due, what it keeps, and which
// volumes of a service can have one.

import type { UnixMs } from "../../base/clock.ts";
import { invalid } from "../../base/errors.ts";
import type { BackupRetention, BackupSchedule } from "../../gen/backup-specs.ts";
import type { BackupState, ScheduleState } from "../../gen/backups.ts";
import { type Mount, Mount_Type, type ServiceSpec } from "../../gen/specs.ts";
import { parseCron } from "../../parse/cron.ts";
import type { NormalizedServiceSpec } from "../objects.ts";
import { nextRun, zoneOffset } from "../service/cron-next.ts";
import { isGlobal, isJob } from "../service/mode.ts";
import { printTestSchedule } from "./restore-test.ts";
import { isPerNode, isPerSlot, isSingleCopy, isSingleReplica, storageKindOf } from "./storage.ts";

export const KEEP_RULES = ["last", "hourly", "daily", "weekly", "monthly", "yearly"] as const;
export type KeepRule = (typeof KEEP_RULES)[number];
export const KEEP_MAX = 10_000;

export function backupSchedulesOf({ backups }: Pick<ServiceSpec, "backups">): readonly BackupSchedule[] {
  return backups?.schedules ?? [];
}

export type NormalizedScheduleState = ScheduleState & { readonly schedule: BackupSchedule };

export function schedulesIn({ schedules }: Pick<BackupState, "schedules">): readonly NormalizedScheduleState[] {
  return schedules.filter((each): each is NormalizedScheduleState => each.schedule !== undefined);
}

export type BackupTimes = Pick<BackupSchedule, "cron" | "timeZone">;

/** A schedule stays the same one, with the same backups, for as long as this does. */
export function timesKey({ cron, timeZone }: BackupTimes): string {
  return [...cron.trim().split(/\s+/), timeZone || "UTC"].join(" ");
}

/** The first run after `after`. Throws InvalidArgument. */
export function nextBackupAtMs({ cron, timeZone = "" }: BackupTimes, after: UnixMs): UnixMs {
  const next = nextRun(parseCron(cron), { offset: zoneOffset(timeZone), after });
  if (next === undefined) throw invalid(`invalid schedule "${cron}": it matches no date`);
  return next;
}

export function retentionOf(countOf: (rule: KeepRule) => number): BackupRetention {
  return Object.fromEntries(KEEP_RULES.map((rule) => [rule, countOf(rule)])) as Record<KeepRule, number>;
}

/** A retention without any rule keeps every backup, like an absent one. */
export function effectiveRetention(keep: BackupRetention | undefined): BackupRetention | undefined {
  return KEEP_RULES.some((rule) => (keep?.[rule] ?? 0) > 0) ? keep : undefined;
}

/** For example "7 daily, 4 weekly", or "all". */
export function printRetention(keep: BackupRetention | undefined): string {
  const rules = KEEP_RULES.filter((rule) => (keep?.[rule] ?? 0) > 0);
  const texts = rules.map((rule) => (rule === "last" ? `last ${keep?.last}` : `${keep?.[rule]} ${rule}`));
  return texts.length === 0 ? "all" : texts.join(", ");
}

/** The distinct schedules and what each keeps, in the same order. Both are empty without a schedule. */
export function printSchedules(state: BackupState): Readonly<Record<"keep" | "times", string>> {
  const all = schedulesIn(state).map(({ schedule }) => schedule);
  if (all.length === 0)
    return { times: state.crons.join(", "), keep: state.crons.length === 0 ? "" : printRetention(state.keep) };
  const distinct = [...new Map(all.map((each) => [printBackupSchedule(each), each])).values()];
  return {
    times: distinct.map(({ cron, timeZone }) => (timeZone ? `${cron} (${timeZone})` : cron)).join(", "),
    keep: distinct.map(({ keep }) => printRetention(keep)).join("; "),
  };
}

export function printBackupSchedule({
  cron,
  destination,
  keep,
  preCommand,
  test,
  timeZone,
  volume,
}: BackupSchedule): string {
  const after = preCommand === undefined ? "" : `, after ${JSON.stringify(preCommand.args)}`;
  const tested = test === undefined ? "" : `, tested ${printTestSchedule(test)}`;
  return `${volume} to ${destination} at "${cron}"${timeZone ? ` (${timeZone})` : ""}, keeping ${printRetention(keep)}${after}${tested}`;
}

/** Says why the service cannot schedule backups of the volume with this mount source. Undefined if it can. */
export function unschedulableReason(spec: NormalizedServiceSpec, source: string): string | undefined {
  const mounts = spec.task.container.mounts.filter((each) => each.type === Mount_Type.VOLUME && each.source === source);
  const mount = mounts.find(({ readOnly }) => !readOnly) ?? mounts[0];
  return mount === undefined ? "the service does not mount it" : mountReason(spec, mount);
}

/** Only a volume with a home has one copy that is known to hold the service's data. */
function mountReason(spec: NormalizedServiceSpec, mount: Mount): string | undefined {
  if (storageKindOf(mount) !== "local") return "it is not a named volume in a directory of the node";
  if (mount.readOnly) return "the service mounts it read-only";
  if (isJob(spec)) return "the service is a job";
  if (isGlobal(spec) || isPerNode(mount)) return "each node has its own copy of it";
  if (isSingleReplica(spec) || isPerSlot(mount) || isSingleCopy(spec, mount)) return undefined;
  return "the service's replicas have one copy of it on each node; use one replica, put {{.Task.Slot}} in its name, or share one copy with the mount option single-copy (in a stack file, x-tsswarm.single_copy_volumes)";
}
