// Warns when a service joins a network on which someone who may not change it chooses the DNS names.

import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { isOnNetwork } from "../../../proto/model/task/networks.ts";
import { ownsStack } from "../../../proto/model/users/permissions.ts";
import type { ReadTx } from "../../store/tx.ts";

/** Deployers get these too, so they name no user. */
export function aliasWarnings(
  view: ReadTx,
  { before, spec }: { readonly before?: NormalizedServiceSpec | undefined; readonly spec: NormalizedServiceSpec },
): readonly WarningText[] {
  const outsiders = view.users.all().filter((user) => !ownsStack(user, spec.labels[STACK_LABEL]));
  return spec.task.networks.flatMap(({ target }) => {
    const network = view.networks.get(target)?.spec;
    if (network === undefined || (before !== undefined && isOnNetwork(before.task, target))) return [];
    const stack = network.labels[STACK_LABEL];
    if (!outsiders.some((user) => ownsStack(user, stack))) return [];
    return asWarning(
      "alias-capture",
      `on network ${network.name}, a deployer of stack ${stack} can add aliases that capture the names this service looks up, even example.com: use a network outside their stacks, and grant it to them`,
    );
  });
}
