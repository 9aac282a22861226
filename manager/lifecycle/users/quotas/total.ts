// The total size of a deployer's volumes, which requests and automatic growth must keep within their limit.

import { type QuotaScope, currentSpecs } from "./scope.ts";
import { returningDemands, trashBytes } from "./trash.ts";
import { type Demand, demandsOf, volumeBytes } from "./volume-usage.ts";

export function volumeTotal(scope: QuotaScope, requested: readonly Demand[] = []): number {
  const current = currentSpecs(scope).flatMap((spec) => demandsOf(scope.view, spec));
  return volumeBytes(scope, [...current, ...returningDemands(scope), ...requested]) + trashBytes(scope);
}
