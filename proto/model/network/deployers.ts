// Finds the deployers who choose the DNS names of a service, or on a network. Nodes give those names to other services
// only as a last resort (agent/network/dns/network-names.ts).

import type { Network } from "../../gen/objects.ts";
import { UserRole } from "../../gen/users.ts";
import { STACK_LABEL } from "../service/stack.ts";
import { ownsStack } from "../users/permissions.ts";
import type { NormalizedUser } from "../users/user.ts";

/**
 * Returns sorted IDs. `networks` are those of the service, or the network itself.
 *
 * The names that a deployer chose outlast their access. A former deployer has another ID than the user, so a stack that
 * they have lost does not trust the names in those that they still have.
 */
export function deployersOf(
  users: readonly NormalizedUser[],
  { labels }: { readonly labels: Readonly<Record<string, string>> },
  networks: readonly Pick<Network, "formerDeployers">[] = [],
): readonly string[] {
  const stack = labels[STACK_LABEL];
  const ids = users
    .filter((user) => user.spec.role === UserRole.DEPLOYER && ownsStack(user, stack))
    .map(({ id }) => id);
  const former = networks
    .flatMap(({ formerDeployers }) => formerDeployers?.users ?? [])
    .filter(({ id, stacks }) => ids.includes(id) || (stack !== undefined && stacks.includes(stack)));
  return [...new Set([...ids, ...former.map(({ id }) => `former/${id}`)])].sort();
}
