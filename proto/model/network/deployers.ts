// Finds the deployers who choose the DNS names of a service, or on a network. Nodes give those names to other services
// only as a last resort (agent/network/dns/network-names.ts).

import { UserRole } from "../../gen/users.ts";
import { STACK_LABEL } from "../service/stack.ts";
import { ownsStack } from "../users/permissions.ts";
import type { NormalizedUser } from "../users/user.ts";

/** Returns sorted user IDs. */
export function deployersOf(
  users: readonly NormalizedUser[],
  { labels }: { readonly labels: Readonly<Record<string, string>> },
): readonly string[] {
  const owners = users.filter((user) => user.spec.role === UserRole.DEPLOYER && ownsStack(user, labels[STACK_LABEL]));
  return owners.map(({ id }) => id).sort();
}
