// Chooses what a rollback with data returns to: the release whose services run again, and the one whose writes go.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { invalid, notFound, preconditionError } from "../../../../proto/base/errors.ts";
import { ago } from "../../../../proto/base/units.ts";
import type { PlanDataRollbackRequest } from "../../../../proto/gen/release-data.ts";
import { StackDependency_Condition } from "../../../../proto/gen/stacks.ts";
import { RELEASE_SNAPSHOT_MS, RewindPhase } from "../../../../proto/model/service/release-data.ts";
import { RELEASES_MAX, currentOf, originOf, rollbackTargetOf } from "../../../../proto/model/service/releases.ts";
import { type NormalizedStackVersion as Release, Outcome } from "../../../../proto/model/service/stack-versions.ts";
import { latestRewind } from "../../../mechanisms/volumes/release-holds.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { runsOnce } from "../order.ts";
import { releasesOf, writtenRevisions } from "../releases/history.ts";
import { noSuchRelease } from "../releases/stored-files.ts";

/** Releases within this time count as attempts at one change. */
const ATTEMPTS_MS = 3_600_000;

export interface RollbackChoice {
  readonly target: Release;
  /** The data returns to just before it. */
  readonly undone: Release;
}

/** Throws instead of guessing, if the choice would decide about more than an hour of writes. */
export function chooseRollback(view: ReadTx, request: PlanDataRollbackRequest, now: UnixMs): RollbackChoice {
  const { stack } = request;
  const all = releasesOf(view, stack);
  if (all.length === 0) throw notFound(`stack ${stack} is not deployed: see "tsswarm stack ls"`);
  const { rewind } = latestRewind(view, stack) ?? {};
  const isRetry = rewind?.phase === RewindPhase.MISMATCHED && request.to === 0 && request.before === 0;
  const { before, to } = isRetry ? rewind : request;
  const numbered = (number: number): Release => {
    const found = all.find((each) => each.number === number);
    if (found === undefined) throw noSuchRelease(stack, number);
    return found;
  };
  const releases = all.filter(hadEffect);
  if (before === 0) {
    const target = to === 0 ? defaultTarget(releases, stack) : numbered(to);
    checkNoGap(all, target);
    return { target, undone: firstSuspect(view, attemptsAfter(releases, target), now) };
  }
  const undone = numbered(before);
  const target = to === 0 ? releases.find((each) => each.sequence < undone.sequence && stayed(each)) : numbered(to);
  if (target === undefined) throw noEarlier(stack, `no release that succeeded before release ${before}`);
  if (target.sequence >= undone.sequence) throw invalid(`--before ${before} must name a later release than --to ${to}`);
  if (to === 0) checkNoGap(all, target);
  return { target, undone };
}

/** A rollback with data ends as failed only once the data is back. */
function hadEffect({ keepsServices, outcome, undoes }: Release): boolean {
  return undoes === undefined ? keepsServices !== true : outcome === Outcome.COMPLETE || outcome === Outcome.FAILED;
}

/** Whether the stack went on with the release's services and data. */
function stayed({ outcome, undoes }: Release): boolean {
  return outcome === Outcome.COMPLETE || undoes !== undefined;
}

/** After a failed deploy or a rollback without data, the right services already run, and only the data is ahead. */
function defaultTarget(releases: readonly Release[], stack: string): Release {
  const [newest] = releases;
  // A script that repeats the command must not lose more each time.
  if (newest?.undoes !== undefined)
    throw preconditionError(
      `release ${newest.number} of stack ${stack} has already taken the data back to just before release ${newest.undoes}: to do that again, add --before ${newest.undoes}; to go further back, add --to with a number from "tsswarm releases ${stack}"`,
    );
  const last = releases.find(stayed);
  const isRestored = (each: Release): boolean => each !== last && stayed(each) && originOf(each) === last?.restores;
  const target = last !== newest ? last : last?.restores ? releases.find(isRestored) : rollbackTargetOf(releases);
  if (target === undefined) throw noEarlier(stack, "no earlier release that succeeded and was not rolled back");
  return target;
}

/** A release that is no longer listed may have changed the data, so that no later snapshot matches the target. */
function checkNoGap(all: readonly Release[], target: Release): void {
  const { number, stack } = target;
  const next = all[all.indexOf(target) - 1];
  if (all.length > RELEASES_MAX && next !== undefined && next.number > number + 1 && target !== currentOf(all))
    throw preconditionError(`the release that followed release ${number} of stack ${stack} is no longer recorded`);
}

/** The releases that began while the target ran, oldest first. */
function attemptsAfter(
  releases: readonly Release[],
  { number, sequence, stack }: Release,
): readonly [Release, ...Release[]] {
  const later = releases.filter((each) => each.sequence > sequence).reverse();
  const [first, ...rest] = later.slice(0, later.findIndex(stayed) + 1 || undefined);
  if (first !== undefined) return [first, ...rest];
  throw preconditionError(
    `no release has followed release ${number} of stack ${stack}, so there is nothing to take back: "tsswarm volume restore VOLUME --at TIME" returns a volume to any recent time`,
  );
}

/** The snapshots of a second attempt show what the first one broke, so the first that may have migrated counts. */
function firstSuspect(view: ReadTx, attempts: readonly [Release, ...Release[]], now: UnixMs): Release {
  const started = attempts.filter(
    (each) => stayed(each) || each.deploymentId === "" || writtenRevisions(view, each).length > 0,
  );
  const last = started.at(-1) ?? attempts.at(-1) ?? attempts[0];
  const recent = started.filter(({ meta }) => now - meta.createdAtMs < RELEASE_SNAPSHOT_MS);
  const first = recent.find((each) => ranJob(view, each)) ?? recent[0] ?? last;
  if (last.meta.createdAtMs - first.meta.createdAtMs <= ATTEMPTS_MS) return first;
  const choices = recent.map(({ meta, number }) => `--before ${number} (${ago(meta.createdAtMs, now)})`);
  throw preconditionError(
    `several releases of stack ${last.stack} may have changed its data, so choose the one to go back before: add ${choices.join(" or ")}`,
  );
}

/** Compose runs a migration as a service that others wait for. */
function ranJob(view: ReadTx, release: Release): boolean {
  const isAwaited = (name: string): boolean =>
    release.services.some(({ dependsOn }) =>
      dependsOn.some(({ condition, service }) => service === name && condition === StackDependency_Condition.COMPLETED),
    );
  return writtenRevisions(view, release).some(({ spec }) => runsOnce(spec) || isAwaited(spec.name));
}

function noEarlier(stack: string, what: string): Error {
  return preconditionError(`stack ${stack} has ${what}: "tsswarm releases ${stack}" lists those that --to can name`);
}
