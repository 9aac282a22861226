// Brings a stack's releases up to date: records how deploys ended and what changed without one, and deletes the
// releases that are not retained, with the revisions that only they needed.

import { equalValues } from "../../../../proto/base/equal.ts";
import { DEFAULTS } from "../../../../proto/model/defaults.ts";
import type { NormalizedRevision } from "../../../../proto/model/objects.ts";
import { retainedOf, runningOf } from "../../../../proto/model/service/releases.ts";
import { type NormalizedStackVersion, Outcome } from "../../../../proto/model/service/stack-versions.ts";
import { DeploymentState } from "../../../../proto/model/service/stack.ts";
import { revisionsIn, surplusRevisions } from "../../../persistence/store/revisions.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { membersOf } from "../../services/ownership/stack-members.ts";
import { deploymentOf, newestDeployment } from "../deployments.ts";
import { isChanging } from "../project/record.ts";
import { type Turn, write } from "../rollout/turn.ts";
import { withChanges, withVerdicts } from "./changes.ts";
import { liveRevisions, releasesOf, servicesOf, stateOf } from "./history.ts";
import { withinRoom } from "./stored-files.ts";
import { beginSnapshots } from "../data/snapshots.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";

type Run = Pick<Turn, "limit" | "newId" | "tx">;

export function settleReleases(run: Run, stack: string): void {
  const { tx } = run;
  const kept = withinRoom(tx, retainedOf(upToDate(run, stack)));
  // Oldest first, so that a full transaction leaves no release after one that is out of date.
  for (const release of kept.toReversed()) {
    const stored = tx.stackVersions.get(release.id);
    if (equalValues(stored, release)) continue;
    write(run, () => {
      tx.stackVersions[stored ? "update" : "create"](release);
      const created = stored === undefined ? tx.stackVersions.get(release.id) : undefined;
      if (created !== undefined && isAheadOfTasks(tx, kept)) beginSnapshots(run, created, []);
    });
  }
  const newest = newestDeployment(tx, stack);
  const storingId = newest?.state === DeploymentState.STORING ? newest.id : undefined;
  for (const { deploymentId, id } of tx.stackVersions.byStack(stack))
    if (deploymentId !== storingId && !kept.some((each) => each.id === id))
      write(run, () => tx.stackVersions.remove(id));
}

/** Deletes the revisions of a service, which may be gone, that were retained only for releases that are gone. */
export function releaseRevisions(run: Pick<Turn, "limit" | "tx">, serviceId: string): void {
  const { tx } = run;
  const retained = tx.services.get(serviceId) === undefined ? 0 : DEFAULTS.revisionsMax;
  for (const { id } of surplusRevisions(tx, serviceId, retained)) write(run, () => tx.revisions.remove(id));
}

/**
 * Whether the newest release, which no deployment made, has yet to start a task. Its tasks then wait for its snapshots.
 * Otherwise they might write first, and a rollback uses an earlier snapshot instead.
 */
function isAheadOfTasks(view: ReadTx, [release, ...older]: readonly NormalizedStackVersion[]): boolean {
  const had = new Set(runningOf(older)?.services.map(({ revisionId }) => revisionId));
  if (release === undefined || had.size === 0) return false;
  return revisionsIn(view, release)
    .values()
    .filter(({ id }) => !had.has(id))
    .every(({ meta, serviceId }) => {
      const version = view.services.get(serviceId)?.specVersion;
      return !view.tasks
        .byService(serviceId)
        .some(
          (task) =>
            task.specVersion === version &&
            task.meta.createdAtMs >= meta.createdAtMs &&
            task.desiredState !== TaskState.READY,
        );
    });
}

function upToDate({ newId, tx }: Run, stack: string): readonly NormalizedStackVersion[] {
  const last = deploymentOf(tx, { stack, requestId: "" });
  const isChanged = isChanging(tx, stack);
  // Docker's CLI removes a stack object by object, without a deployment.
  if (!isChanged && membersOf(tx, stack).length === 0) return [];
  const live = liveRevisions(tx, stack);
  if (last?.isRemoval === true && (isChanged || live.length === 0)) return [];
  const judged = withVerdicts(
    tx,
    releasesOf(tx, stack).map((release) => withResult(tx, release, live)),
  );
  return isChanged ? judged : withChanges(tx, judged, { live, newId, stack });
}

/** What other commands changed during a deploy is part of its release. */
function withResult(
  view: WriteTx,
  release: NormalizedStackVersion,
  live: readonly NormalizedRevision[],
): NormalizedStackVersion {
  if (release.outcome === view.stackVersions.get(release.id)?.outcome) return release;
  const services = release.outcome === Outcome.COMPLETE ? servicesOf(live, release.services) : release.services;
  return { ...release, services, state: stateOf(live), endedAtMs: view.atMs };
}
