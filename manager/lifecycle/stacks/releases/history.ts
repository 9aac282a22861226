// Reads a stack's releases, and the revisions that its services have now.

import { sha256Hex } from "../../../../proto/base/sha256.ts";
import { compareText } from "../../../../proto/base/text.ts";
import type { Release } from "../../../../proto/gen/releases.ts";
import type { ReleaseService } from "../../../../proto/gen/stack-versions.ts";
import type { Deployment } from "../../../../proto/gen/stacks.ts";
import { imageWithDigest } from "../../../../proto/model/image/service-image.ts";
import type { NormalizedRevision } from "../../../../proto/model/objects.ts";
import { reverterOf, rollbackTargetOf, runningOf } from "../../../../proto/model/service/releases.ts";
import { type NormalizedStackVersion, Outcome } from "../../../../proto/model/service/stack-versions.ts";
import { DeploymentState, hasEnded } from "../../../../proto/model/service/stack.ts";
import { deployedServices } from "../../../persistence/store/lookups.ts";
import { revisionsIn, revisionsOf } from "../../../persistence/store/revisions.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { belongsTo } from "../../services/ownership/stack-members.ts";

/** The accepted releases, newest first, with the outcomes of deployments that the leader has yet to record. */
export function releasesOf(view: ReadTx, stack: string): readonly NormalizedStackVersion[] {
  const releases = view.stackVersions.byStack(stack).flatMap((release) => {
    if (release.outcome !== Outcome.DEPLOYING || release.deploymentId === "") return release;
    const deployment = view.deployments.get(release.deploymentId);
    if (deployment === undefined || deployment.state === DeploymentState.STORING) return [];
    return { ...release, outcome: outcomeOf(deployment) };
  });
  return releases.sort((a, b) => b.sequence - a.sequence);
}

/** The place of a new release in the stack's history. */
export function nextPlace(
  view: ReadTx,
  stack: string,
  atMs: number,
): Pick<NormalizedStackVersion, "number" | "sequence"> {
  const earlier = view.stackVersions.byStack(stack);
  return {
    number: Math.max(0, ...earlier.map(({ number }) => number)) + 1,
    // The sequence follows the clock instead of only counting up, because after a downgrade, other managers may have
    // releases that this one lacks.
    sequence: Math.max(atMs, ...earlier.map(({ sequence }) => sequence)) + 1,
  };
}

/** The latest revision of each of the stack's services, by name. */
export function liveRevisions(view: ReadTx, stack: string): readonly NormalizedRevision[] {
  return deployedServices(view)
    .filter(({ spec }) => belongsTo(spec, stack))
    .flatMap(({ id }) => revisionsOf(view, id).slice(0, 1))
    .sort((a, b) => compareText(a.spec.name, b.spec.name));
}

/** StackVersion.state for the result of `liveRevisions`. */
export function stateOf(live: readonly NormalizedRevision[]): string {
  return sha256Hex(Buffer.from(live.map(({ id }) => id).join())).slice(0, 16);
}

/** Describes the revisions as a release's services, with the deploy order that `known` gives them. */
export function servicesOf(
  revisions: readonly NormalizedRevision[],
  known: readonly ReleaseService[] = [],
): readonly ReleaseService[] {
  const order = new Map(known.map((service) => [service.name, service]));
  return revisions.map(({ id, spec: { name } }) => ({
    name,
    dependsOn: [],
    preDeploy: false,
    ...order.get(name),
    revisionId: id,
  }));
}

/** The revisions that the release's own deployment wrote. One that failed early lacks those of its later steps. */
export function writtenRevisions(view: ReadTx, release: NormalizedStackVersion): readonly NormalizedRevision[] {
  // The ID of such a revision begins with that of its step, and so with that of the deployment.
  return [...revisionsIn(view, release).values()].filter(({ id }) => id.startsWith(`${release.deploymentId}-`));
}

/** As in ListReleasesRequest. It leaves out the snapshots, because only the nodes know which still exist. */
export function listReleases(view: ReadTx, stack: string): readonly Release[] {
  const stacks = stack === "" ? new Set(view.stackVersions.all().map((each) => each.stack)) : [stack];
  return [...stacks].flatMap((name) => {
    const releases = releasesOf(view, name);
    const [running, target] = [runningOf(releases), rollbackTargetOf(releases)];
    return releases
      .filter((each, at) => stack !== "" || at === 0 || each === running)
      .map((each): Release => ({
        stack: name,
        number: each.number,
        author: each.author,
        note: each.note,
        outcome: each.outcome,
        createdAtMs: each.releasedAtMs ?? each.meta.createdAtMs,
        isRunning: each === running,
        revertedBy: reverterOf(releases, each)?.number ?? 0,
        isRollbackTarget: each === target,
        snapshottedVolumes: [],
        unreachableVolumes: [],
        images: Object.fromEntries(
          revisionsIn(view, each)
            .values()
            .map(({ spec }) => [spec.name, imageWithDigest(spec.task.container)]),
        ),
      }));
  });
}

function outcomeOf(deployment: Deployment): Outcome {
  if (!hasEnded(deployment)) return Outcome.DEPLOYING;
  if (deployment.state === DeploymentState.COMPLETE) return Outcome.COMPLETE;
  if (deployment.state === DeploymentState.FAILED) return Outcome.FAILED;
  return deployment.why?.code === "cancelled" ? Outcome.CANCELLED : Outcome.ROLLED_BACK;
}
