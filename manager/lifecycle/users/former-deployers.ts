// On a deployer's network, the aliases that they choose cannot hide a public name or another service from anyone else.
// When a deployer loses a stack, this records them on its networks as a former deployer. Otherwise, revoking their
// access would lift that restriction from the aliases that they left behind.

import { isMigrated } from "../../../proto/model/migrated.ts";
import { deployersOf } from "../../../proto/model/network/deployers.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { isOnNetwork } from "../../../proto/model/task/networks.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";

/** For each network. The oldest are dropped, since every record covers the network's own stack. */
const RECORDS_MAX = 10;
/** Leaves room for the change to the user. */
const CHANGES_MAX = 150;

/**
 * Returns false if the transaction is full, in which case the user must change in a later one. `changed` is absent for
 * a removal. Until the state is migrated, all names resolve for everyone anyway.
 */
export function recordLostStacks(tx: WriteTx, before: NormalizedUser, changed?: NormalizedUser): boolean {
  if (!isMigrated(tx, 5)) return true;
  const after = changed === undefined ? [] : [changed];
  const owned = tx.networks.all().filter(({ spec }) => deployersOf([before], spec).length > 0);
  const services = tx.services.all().filter(({ spec }) => deployersOf([before], spec).length > 0);
  for (const network of owned) {
    const members = services.filter(({ spec }) => isOnNetwork(spec.task, network.id));
    const specs = [network, ...members].map(({ spec }) => spec);
    if (specs.every((spec) => deployersOf(after, spec).length > 0)) continue;
    const stacks = specs.flatMap(({ labels }) => labels[STACK_LABEL] ?? []);
    const earlier = network.formerDeployers?.users ?? [];
    const own = earlier.find(({ id }) => id === before.id);
    if (stacks.every((stack) => own?.stacks.includes(stack) === true)) continue;
    if (!tx.fits(CHANGES_MAX, [network])) return false;
    const record = { id: before.id, stacks: [...new Set([...(own?.stacks ?? []), ...stacks])] };
    const users = [...earlier.filter((each) => each !== own), record].slice(-RECORDS_MAX);
    tx.networks.update({ ...network, formerDeployers: { users } });
  }
  return true;
}
