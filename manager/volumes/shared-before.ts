// Recognizes two services that have already shared their data, so that stopping one does not make it a new writer.
// Read-only.

import type { UnixMs } from "../../proto/base/clock.ts";
import type { DeploymentStep } from "../../proto/gen/stacks.ts";
import type { NormalizedRevision, NormalizedServiceSpec } from "../../proto/model/objects.ts";
import { STACK_LABEL } from "../../proto/model/service/stack.ts";
import { liveServiceNamed } from "../store/lookups.ts";
import { revisionsOf } from "../store/revisions.ts";
import type { ReadTx } from "../store/tx.ts";
import { type Overlap, type Write, overlapsOf } from "./shared-data.ts";

type Spec = NormalizedServiceSpec | undefined;

/**
 * The overlaps on the same data that the two services had at any one time, as far as their revisions and the removals of
 * the first one's stack show. One that took the data while the other was stopped has none.
 */
export function earlierOverlaps(
  view: ReadTx,
  { ours, theirs }: Overlap,
  writesOf: (spec: Spec) => readonly Write[],
): readonly Overlap[] {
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
