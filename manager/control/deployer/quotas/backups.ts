// Enforces a deployer's limit on backups. A schedule counts from the start with all that it may keep, so the limit
// rejects only requests: it never skips a scheduled backup or deletes one.

import { sum } from "../../../../proto/base/arrays.ts";
import { equalValues } from "../../../../proto/base/equal.ts";
import type { BackupSchedule } from "../../../../proto/gen/backup-specs.ts";
import type { ServiceSpec } from "../../../../proto/gen/specs.ts";
import { type NormalizedServiceSpec, normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { isTemplate } from "../../../../proto/model/task/template.ts";
import { ownsStack } from "../../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../../proto/model/users/user.ts";
import { KEEP_RULES, backupSchedulesOf, printBackupSchedule } from "../../../../proto/model/volume/backup-schedule.ts";
import { isPerSlot } from "../../../../proto/model/volume/storage.ts";
import { findBackups } from "../../../features/volume-backups/list.ts";
import type { BackupDeps } from "../../../features/volume-backups/types.ts";
import { liveServiceNamed } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { isServiceSchedule } from "../../../mechanisms/volumes/backups/schedules.ts";
import { isByDeployer, parseSeriesTag } from "../../../mechanisms/volumes/backups/series.ts";
import { slotOfVolume } from "../../../mechanisms/volumes/backups/users.ts";
import { Review, stackOf } from "../review.ts";
import type { SpecChange } from "../service-change.ts";
import { currentSpecs, slotCount } from "../../../lifecycle/users/quotas/scope.ts";
import { requestedSpecs } from "./specs.ts";

/** The part that needs no repository, and so can run in the transaction. */
export function checkBackupQuota(review: Review, changes: readonly SpecChange[]): void {
  if (review.user.spec.limits.backups === undefined) return;
  for (const { after, before } of changes)
    for (const { volume } of addedSchedules({ after, before }).filter((schedule) => keptBy(schedule) === 0))
      review.about(`service ${after?.name ?? ""}`, () =>
        review.reject(`the user's backups are limited, so the schedule of volume ${volume} needs a rule under "keep"`),
      );
  const scheduled = scheduledCount(review, changes);
  if (scheduled > scheduledCount(review, [])) checkTotal(review, { scheduled, others: 0 });
}

/**
 * Throws PermissionDenied if the specs add to the schedules, and the stored backups leave no room for that. Returns the
 * same check for the transaction, because concurrent requests would each find room.
 */
export async function admitSchedules(
  { deps, user }: { readonly deps: BackupDeps; readonly user: NormalizedUser },
  specs: readonly (ServiceSpec | undefined)[],
  signal: AbortSignal,
): Promise<((view: ReadTx) => void) | undefined> {
  if (user.spec.limits.backups === undefined) return undefined;
  const review = new Review(deps.store.view(), user);
  const changes = specs
    .flatMap((spec) => (spec === undefined ? [] : normalizeServiceSpec(spec)))
    .map((after) => ({ after, before: liveServiceNamed(review.view, after.name)?.spec }));
  const growth = scheduledCount(review, changes) - scheduledCount(review, []);
  // A schedule with other times leaves the backups of the old one behind.
  if (growth < 0 || (growth === 0 && changes.flatMap(addedSchedules).length === 0)) return undefined;
  const created = changes.flatMap(({ after, before }) => (before === undefined ? after : []));
  const countOthers = await readOthers(deps, user, signal);
  const check = (view: ReadTx): void => {
    const current = new Review(view, user);
    checkTotal(current, { scheduled: scheduledCount(current, changes), others: countOthers(view, created) });
    current.finish("schedule these backups");
  };
  check(deps.store.view());
  return check;
}

/** Reads the repositories, and returns the check for the transaction that starts a manual backup. */
export async function admitBackup(
  deps: BackupDeps,
  user: NormalizedUser,
  signal: AbortSignal,
): Promise<((view: ReadTx) => void) | undefined> {
  if (user.spec.limits.backups === undefined) return undefined;
  const countOthers = await readOthers(deps, user, signal);
  return (view) => {
    const review = new Review(view, user);
    checkTotal(review, { scheduled: scheduledCount(review, []), others: countOthers(view) + 1 });
    review.finish("start a backup");
  };
}

/** Undefined without a limit. */
export async function backupTotal(
  deps: BackupDeps,
  user: NormalizedUser,
  signal: AbortSignal,
): Promise<number | undefined> {
  if (user.spec.limits.backups === undefined) return undefined;
  const countOthers = await readOthers(deps, user, signal);
  const view = deps.store.view();
  return scheduledCount(new Review(view, user), []) + countOthers(view);
}

/**
 * Counts the backups that no schedule will remove, which includes those in the trash. A destination that is down must
 * not stop backups to another.
 */
async function readOthers(
  deps: BackupDeps,
  user: NormalizedUser,
  signal: AbortSignal,
): Promise<(view: ReadTx, created?: readonly NormalizedServiceSpec[]) => number> {
  const earlier = deps.store.view().backupStates.all();
  const { backups } = await findBackups(deps, { destination: "", selects: isCounted, trashed: "all" }, signal);
  const seen = new Set(["", ...backups.map(({ id }) => id), ...earlier.map(({ snapshotId }) => snapshotId)]);
  return (view, created = []) => {
    const { names } = new Review(view, user);
    const states = view.backupStates.all().filter(({ volume }) => names.stackOf(volume) !== undefined);
    const origins = new Set(states.map(({ origin }) => origin));
    const stored = backups
      .filter(({ isOwn, stack }) => isOwn && ownsStack(user, stack))
      .filter(({ schedules, series }) => schedules.length === 0 || !origins.has(series));
    const unlisted = states.map(
      ({ manual, snapshotId }) => Number(Boolean(manual?.stack)) + Number(!seen.has(snapshotId)),
    );
    // A stack that was removed and is deployed again resumes its schedules, so their earlier backups must not count
    // twice.
    const resumed = stored.filter(
      ({ isManual, series, stack }) =>
        !isManual && origins.has(series) && created.some((spec) => stackOf(spec) === stack),
    );
    return stored.length + sum(unlisted) - Math.min(resumed.length, keptFor(view, created));
  };
}

/** An admin's backups must not fill the quota. A deployer can change any schedule of their services, so those count. */
function isCounted(backup: { readonly series: string }): boolean {
  const { scheduleIds } = parseSeriesTag(backup.series);
  return isByDeployer(backup) || (scheduleIds.length > 0 && scheduleIds.every(isServiceSchedule));
}

function checkTotal(review: Review, { others, scheduled }: Readonly<Record<"others" | "scheduled", number>>): void {
  const { backups: limit = Infinity } = review.user.spec.limits;
  if (scheduled + others > limit)
    review.reject(
      `backups: the user's stacks would total ${scheduled + others}, of which schedules may keep ${scheduled}, and the limit is ${limit}: keep fewer, remove some with "tsswarm volume destination rm-backup" and wait until they leave the trash, or ask an admin to raise --limit-backups`,
    );
}

function scheduledCount(review: Review, changes: readonly SpecChange[]): number {
  const changed = new Set(changes.map(({ after, before }) => (after ?? before)?.name));
  const specs = [...currentSpecs(review).filter(({ name }) => !changed.has(name)), ...requestedSpecs(changes)];
  const versions = [...Map.groupBy(specs, ({ name }) => name).values()];
  const largest = versions.map((each) =>
    each.reduce((a, b) => (keptFor(review.view, [b]) > keptFor(review.view, [a]) ? b : a)),
  );
  return keptFor(review.view, largest);
}

/** A stack file gives a volume's schedule to every service that writes to it, and they share each backup. */
function keptFor(view: ReadTx, specs: readonly NormalizedServiceSpec[]): number {
  const counts = specs.flatMap((spec) =>
    backupSchedulesOf(spec).map((schedule) => {
      const owner = isTemplate(schedule.volume) || schedule.preCommand !== undefined ? spec.name : "";
      const key = `${owner} ${printBackupSchedule({ ...schedule, test: undefined })}`;
      return [key, keptBy(schedule) * volumeCount(view, spec, schedule)] as const;
    }),
  );
  return sum([...new Map(counts).values()]);
}

function volumeCount(view: ReadTx, spec: NormalizedServiceSpec, { volume }: BackupSchedule): number {
  const service = liveServiceNamed(view, spec.name);
  const mount = spec.task.container.mounts.find(({ source }) => source === volume);
  if (mount === undefined) return 1;
  // The volumes of slots that were scaled away are still backed up.
  const homes = view.volumes
    .byServiceName(spec.name)
    .filter(({ name }) => service && isPerSlot(mount) && slotOfVolume(service, mount, name) !== undefined);
  return Math.max(slotCount(spec, mount), homes.length);
}

/** 0 for a schedule that keeps everything. */
function keptBy({ keep }: BackupSchedule): number {
  return sum(KEEP_RULES.map((rule) => keep?.[rule] ?? 0));
}

function addedSchedules({ after, before }: SpecChange): readonly BackupSchedule[] {
  const earlier = backupSchedulesOf(before ?? {});
  return backupSchedulesOf(after ?? {}).filter((schedule) => !earlier.some((had) => equalValues(had, schedule)));
}
