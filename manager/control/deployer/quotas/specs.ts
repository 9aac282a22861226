// The service specs that a request adds to a deployer's quotas.

import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import type { SpecChange } from "../service-change.ts";

export function requestedSpecs(changes: readonly SpecChange[]): readonly NormalizedServiceSpec[] {
  return changes
    .flatMap(
      ({ after, fallback, restored }) => after && [after, fallback && { ...fallback, mode: after.mode }, restored],
    )
    .filter((spec) => spec !== undefined);
}
