// Measures the plain volumes that a deploy gives an automatic size, because a quota must count them before they have it.

import { growsAutomatically } from "../../../../proto/model/volume/sized.ts";
import { withMounts } from "../../../../proto/model/image/mounted-images.ts";
import type { NodeQueryDeps } from "../../../mechanisms/calls/query-nodes.ts";
import { deployedServices } from "../../../persistence/store/lookups.ts";
import { belongsTo } from "../../../lifecycle/services/ownership/stack-members.ts";
import { demandsOf, unconvertedCopies } from "../../../lifecycle/users/quotas/volume-usage.ts";
import { measure } from "../../../lifecycle/stacks/failover/cost.ts";
import type { Draft } from "../../../lifecycle/stacks/plan/draft.ts";

/** Call this after all steps are simulated. It leaves out a volume whose node does not respond. */
export async function measurePlainVolumes(deps: NodeQueryDeps, draft: Draft, signal: AbortSignal): Promise<void> {
  const { dataBytes, real, stack, view } = draft;
  const names = deployedServices(view)
    .filter(({ id, spec }) => belongsTo(spec, stack) && real.services.get(id)?.spec !== spec)
    .flatMap(({ spec }) => demandsOf(view, withMounts(spec, spec.task.container.mounts.filter(growsAutomatically))))
    .map(({ name }) => name);
  const homes = [...new Set(names)].flatMap((name) => unconvertedCopies(real, name));
  const sizes = await measure(deps, { view: real, homes }, signal);
  for (const [name, copies] of Map.groupBy(homes, (copy) => copy.name)) {
    const bytes = Math.max(...copies.map(({ id }) => sizes.get(id) ?? Infinity));
    if (bytes < Infinity) dataBytes.set(name, bytes);
  }
}
