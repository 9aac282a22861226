// The rules about a stack's releases that need only their list, which is always sorted newest first. Pure.

import type { StackVersion } from "../../gen/stack-versions.ts";
import { Outcome } from "./stack-versions.ts";

type Entry = Pick<StackVersion, "deploymentId" | "number" | "outcome" | "restores" | "services" | "snapshots">;

export const RELEASES_MAX = 10;
export const MESSAGE_LENGTH_MAX = 200;

/** The release that the services have, or are getting. */
export function runningOf<T extends Entry>(releases: readonly T[]): T | undefined {
  return releases.find(({ outcome }) => outcome !== Outcome.ROLLED_BACK && outcome !== Outcome.CANCELLED);
}

/** The last release that completed. */
export function currentOf<T extends Entry>(releases: readonly T[]): T | undefined {
  return releases.find(({ outcome }) => outcome === Outcome.COMPLETE);
}

/** The rollback that took a completed release back. */
export function reverterOf<T extends Entry>(releases: readonly T[], release: Entry): T | undefined {
  if (release.outcome !== Outcome.COMPLETE) return undefined;
  return releases.findLast(
    ({ number, outcome, restores = Infinity }) =>
      outcome === Outcome.COMPLETE && restores < originOf(release) && release.number < number,
  );
}

/** Whether it completed, and was not taken back. */
export function isGood(releases: readonly Entry[], release: Entry): boolean {
  return release.outcome === Outcome.COMPLETE && reverterOf(releases, release) === undefined;
}

/** The last good release before the running one. After a rollback, it is one before the release that was restored. */
export function rollbackTargetOf<T extends Entry>(releases: readonly T[]): T | undefined {
  const running = runningOf(releases);
  if (running === undefined) return undefined;
  const before = running.outcome === Outcome.COMPLETE ? originOf(running) : running.number;
  return releases.find(
    (each) => each.number < before && isGood(releases, each) && !hasSameRevisions(each, { as: running }),
  );
}

/** The number under which the release's services first ran. */
export function originOf({ number, restores }: Entry): number {
  return restores ?? number;
}

/** The last ten, and those that a run of failures would otherwise push out. */
export function retainedOf<T extends Entry>(releases: readonly T[]): readonly T[] {
  // One in progress does not count yet, because its rollback may need all the others.
  const counted = releases.filter(({ outcome }) => outcome !== Outcome.DEPLOYING);
  const current = currentOf(counted);
  // Only the first failure's snapshots show the data before any of them.
  const failures = counted.slice(0, current === undefined ? 0 : counted.indexOf(current));
  const first = failures.findLast(({ snapshots }) => snapshots !== undefined);
  const needed = [runningOf(counted), current, rollbackTargetOf(counted), first];
  return releases.filter((each) => counted.indexOf(each) < RELEASES_MAX || needed.includes(each));
}

function hasSameRevisions({ services }: Entry, { as }: { readonly as: Entry }): boolean {
  const ids = new Set(as.services.map(({ revisionId }) => revisionId));
  return services.length === ids.size && services.every(({ revisionId }) => ids.has(revisionId));
}
