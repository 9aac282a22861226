// What a deployer's limits require of the nodes that get their tasks and data.

import { NodeNeeds } from "../../gen/volumes.ts";
import type { NormalizedUser } from "./user.ts";

export const NOT_ON_MANAGERS = "node.role!=manager";

export function needsOfUser({ spec: { limits } }: NormalizedUser): NodeNeeds {
  const constraints = limits.excludeManagers ? [NOT_ON_MANAGERS] : [];
  return { ...NodeNeeds.create(), constraints, userNamespaces: limits.requireUserns };
}
