// What a deployer needs for `--data-from`. Owning the source gives nothing, because the copy has other readers.

import type { DataFill } from "../../../proto/gen/data-fills.ts";
import { isGranted, requireGrant } from "../../../proto/model/users/grants.ts";
import { needsOfUser } from "../../../proto/model/users/needs.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import { leastSizeBytes } from "../../../proto/model/volume/auto-size.ts";
import { sizedOptions } from "../../../proto/model/volume/sized.ts";
import type { FillLimits } from "../../lifecycle/stacks/fill/plan.ts";
import { requestedSpecs } from "./quotas/specs.ts";
import { demandsOf } from "../../lifecycle/users/quotas/volume-usage.ts";
import { type DataBytes, checkTotal } from "./quotas/volumes.ts";
import type { Review } from "./review.ts";
import type { SpecChange } from "./service-change.ts";

/** Throws PermissionDenied. It reads no state, so the error is the same whether or not the stack exists. */
export function fillLimitsOf(user: NormalizedUser, source: string): FillLimits {
  const waiver = { kind: "unscrubbed-data-from", value: source } as const;
  const requiresScrub = !isGranted(user, waiver);
  if (requiresScrub) requireGrant(user, `copy the data of stack ${source}`, { kind: "data-from", value: source });
  return {
    needs: needsOfUser(user),
    requiresScrub,
    requireWaiver: () =>
      requireGrant(user, `copy the data of stack ${source}, which has no x-tsswarm.scrub for these volumes,`, waiver),
  };
}

/** Checks the planned copies against the user's current grants and quota. */
export function checkFill(
  review: Review,
  { scrubs, stack, volumes }: DataFill,
  { changes, dataBytes }: { readonly changes: readonly SpecChange[]; readonly dataBytes: DataBytes },
): void {
  const { user, view } = review;
  const isScrubbed = volumes.every(
    ({ from, isScratch }) => isScratch || scrubs.some(({ covered }) => covered.includes(from)),
  );
  const limits = fillLimitsOf(user, stack);
  if (!isScrubbed) limits.requireWaiver();
  if (user.spec.limits.volumeBytes === undefined) return;
  const copies = volumes.flatMap(({ from, mount, name, nodeId }) => {
    const options = sizedOptions(mount?.volumeOptions ?? {});
    if (options === undefined) return [];
    const demand = { ...options, name, nodeIds: [nodeId], count: 1 };
    if (options.growthLimitBytes === undefined) return demand;
    // The node fits the copy to the data. That of a snapshot is not known, but fits into its volume.
    const backedUpBytes = dataBytes.get(from);
    const capacities = view.volumes.byName(from).map(({ disk }) => disk?.capacityBytes ?? 0);
    const sourceBytes = backedUpBytes === undefined ? Math.max(0, ...capacities) : leastSizeBytes(backedUpBytes);
    return { ...demand, capacityBytes: Math.max(options.capacityBytes, sourceBytes) };
  });
  const demands = [...copies, ...requestedSpecs(changes).flatMap((spec) => demandsOf(view, spec))];
  checkTotal(review, demands, { fillsTrash: volumes.some(({ overwrites }) => overwrites) });
}
