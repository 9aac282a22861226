// Finds out whether two services have written to the same data side by side before. If so, one that was stopped and
// starts again is not treated as a new second writer. Read-only.

import type { UnixMs } from "../../../proto/base/clock.ts";
import type { Deployment, DeploymentStep } from "../../../proto/gen/stacks.ts";
import type { NormalizedRevision, NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { liveServiceNamed, liveServices } from "../../persistence/store/lookups.ts";
import { revisionsOf } from "../../persistence/store/revisions.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { type Overlap, type Write, overlapsOf } from "./shared-data.ts";

type Spec = NormalizedServiceSpec | undefined;

const SHARERS_MAX = 100;

/**
 * The overlaps on the same data that the two services had at any one time, as far as their revisions and the removals
 * of the first one's stack show. One that took the data while the other was stopped has none.
 */
export function earlierOverlaps(
  view: ReadTx,
  { ours, theirs }: Overlap,
  writesOf: (spec: Spec) => readonly Write[],
): readonly Overlap[] {
  const removed = removalSteps(view, view.deployments.byStack(ours.spec.labels[STACK_LABEL] ?? ""));
  const isRecorded = ({ name, sharedWith }: DeploymentStep): boolean =>
    name === ours.spec.name && sharedWith.includes(sharer(theirs.spec.name, theirs));
  if (STACK_LABEL in theirs.spec.labels && removed.some(isRecorded)) return [{ ours, theirs }];
  const [own, other] = [historyOf(view, ours), historyOf(view, theirs)];
  const revised = [...own, ...other].map(({ meta }) => ({
    atMs: meta.createdAtMs,
    spec: specAt(own, meta.createdAtMs),
  }));
  const writes = (spec: Spec): readonly Write[] => writesOf(spec).filter(({ key }) => key === ours.key);
  return [...revised, ...removalsOf(view, ours)].flatMap(({ atMs, spec }) =>
    overlapsOf(view, { ours: writes(spec), theirs: writes(specAt(other, atMs)) }),
  );
}

/**
 * Returns a function that gives `DeploymentStep.sharedWith` for a service of the stack that is being removed. Revisions
 * are deleted with their service, so once both stacks are removed, only this field shows that they shared data.
 */
export function sharersOutside(
  view: ReadTx,
  stack: string,
  writesOf: (spec: Spec) => readonly Write[],
): (spec: Spec) => readonly string[] {
  const theirs = liveServices(view)
    .filter(({ spec }) => (spec.labels[STACK_LABEL] ?? stack) !== stack)
    .flatMap(({ spec }) => writesOf(spec));
  const removed = removalSteps(view, view.deployments.all()).filter(({ sharedWith }) => sharedWith.length > 0);
  return (spec) => {
    const ours = writesOf(spec);
    const live = overlapsOf(view, { ours, theirs }).map((each) => sharer(each.theirs.spec.name, each.theirs));
    // A stack that was removed earlier has recorded the sharing too. That record is deleted soon after its stack is
    // deployed again, which may be long before this one is, so it is copied here.
    const down = ours.flatMap((write) =>
      removed
        .filter(({ sharedWith }) => sharedWith.includes(sharer(write.spec.name, write)))
        .map(({ name }) => sharer(name, write)),
    );
    return [...new Set([...live, ...down])].slice(0, SHARERS_MAX);
  };
}

function sharer(service: string, { key }: Write): string {
  return `${service} ${key}`;
}

function removalSteps(view: ReadTx, deployments: readonly Deployment[]): readonly DeploymentStep[] {
  return deployments.filter(({ isRemoval }) => isRemoval).flatMap(({ id }) => view.deploymentSteps.byDeployment(id));
}

function historyOf(view: ReadTx, { spec }: Write): readonly NormalizedRevision[] {
  const service = liveServiceNamed(view, spec.name);
  return service === undefined ? [] : revisionsOf(view, service.id);
}

function specAt(history: readonly NormalizedRevision[], atMs: UnixMs): Spec {
  return history.find(({ meta }) => meta.createdAtMs <= atMs)?.spec;
}

/** A removal records only where each mount was, so the service's present mount stands for it. */
function removalsOf(view: ReadTx, { mount, spec }: Write): readonly { readonly atMs: UnixMs; readonly spec: Spec }[] {
  const hadMount = ({ specBefore }: DeploymentStep): boolean =>
    specBefore?.name === spec.name &&
    (specBefore.task?.container?.mounts ?? []).some(
      (each) =>
        !each.readOnly &&
        each.source === mount.source &&
        each.volumeSubpath === mount.volumeSubpath &&
        each.volumeOptions["device"] === mount.volumeOptions["device"],
    );
  return view.deployments
    .byStack(spec.labels[STACK_LABEL] ?? "")
    .filter(({ id, isRemoval }) => isRemoval && view.deploymentSteps.byDeployment(id).some(hadMount))
    .map(({ meta }) => ({ atMs: meta.createdAtMs, spec }));
}
