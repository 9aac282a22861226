// Keeps a stack from changing what belongs to another. Only what a request adds is checked, so stacks that already
// share something can still be deployed, scaled and rolled back.

import { type NormalizedServiceSpec, normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { type NormalizedStep, STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { liveServices } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { plannedServices } from "../../../mechanisms/volumes/names.ts";
import { expiryOf } from "./stack-expiry.ts";
import { belongsTo } from "./stack-members.ts";
import { checkNotHeld } from "./held.ts";
import type { Neighbors } from "./neighbors.ts";
import { checkPreview, checkPreviewSteps } from "./preview.ts";
import { checkVolumeOwners } from "./volumes.ts";

type Spec = NormalizedServiceSpec;

/** The part of a `Draft` that is checked. */
interface Planned {
  readonly stack: string;
  readonly steps: readonly { readonly step: NormalizedStep }[];
}

/**
 * Call it in the transaction that accepts the deploy, so that the later of two sees the first. Throws
 * FailedPrecondition.
 */
export function checkDeployOwnership(view: ReadTx, draft: Planned, { isPreview }: Pick<Neighbors, "isPreview">): void {
  const { stack } = draft;
  const steps = draft.steps.map(({ step }) => step);
  const specs = steps.flatMap(({ service }) => (service === undefined ? [] : normalizeServiceSpec(service)));
  checkOwnership(view, { stack, isPreview, specs: specs.filter((spec) => belongsTo(spec, stack)) });
  if (isPreview) checkPreviewSteps(view, stack, steps);
}

function checkOwnership(
  view: ReadTx,
  { isPreview, specs, stack }: Pick<Neighbors, "isPreview" | "stack"> & { readonly specs: readonly Spec[] },
): void {
  const { others = [], own = [] } = Object.groupBy(
    liveServices(view).map(({ spec }) => spec),
    (spec) => (belongsTo(spec, stack) ? "own" : "others"),
  );
  const planned = plannedServices(view).flatMap(({ spec }) =>
    STACK_LABEL in spec.labels && !belongsTo(spec, stack) ? spec : [],
  );
  const neighbors = { view, stack, isPreview, own, others: [...others, ...planned] };
  if (!isPreview) checkNotHeld(neighbors, specs);
  checkVolumeOwners(neighbors, specs);
  if (isPreview) checkPreview(neighbors, specs);
}

/**
 * The same for one service, as the CLI and `docker stack deploy` write it. One without a stack names its data itself.
 */
export function checkServiceOwnership(view: ReadTx, spec: Spec): void {
  const stack = spec.labels[STACK_LABEL];
  if (stack !== undefined)
    checkOwnership(view, { stack, specs: [spec], isPreview: expiryOf(view, stack) !== undefined });
}
