// Records the nodes whose disks a deployer has been able to fill, which pressure.ts must know. A pass does it for their
// tasks and volumes, and the calls that build or send their images do it first. Project files need no record, because
// they are rejected before they make a disk nearly full.

import { inBatches } from "../../../proto/base/arrays.ts";
import { UserRole } from "../../../proto/gen/users.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { ownsStack } from "../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";

/** For one transaction. */
const NODES_MAX = 20;

/** Whoever deployed the stack, its deployer can enter its tasks and write to its volumes. */
export function hasDeployer(users: readonly NormalizedUser[], stack: string | undefined): boolean {
  return users.some((user) => user.spec.role === UserRole.DEPLOYER && ownsStack(user, stack));
}

export function markDeployerUse(tx: WriteTx, nodeId: string): void {
  const node = tx.nodes.get(nodeId);
  if (node !== undefined && node.usedByDeployer !== true) tx.nodes.rewrite({ ...node, usedByDeployer: true });
}

/** Writes nothing for the nodes that are marked already. */
export async function recordDeployerUse(store: Pick<Store, "update">, nodes: readonly NormalizedNode[]): Promise<void> {
  const unmarked = nodes.filter(({ usedByDeployer }) => usedByDeployer !== true);
  for (const batch of inBatches(unmarked, NODES_MAX))
    await store.update((tx) => {
      for (const { id } of batch) markDeployerUse(tx, id);
    });
}
