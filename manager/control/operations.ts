// Handlers that list, get and cancel long operations.

import { requirePermission } from "../../proto/model/users/calls.ts";
import { CONTROL_PERMISSIONS } from "../../proto/model/users/control-permissions.ts";
import { invoke } from "../../proto/rpc/intercept.ts";
import type { Operations } from "../operations/blockers.ts";
import { cancelCallOf, findOperation, listOperations } from "../operations/list.ts";
import type { ReadTx } from "../persistence/store/tx.ts";
import type { ClusterControl } from "../mechanisms/calls/cluster-control.ts";

export interface OperationDeps {
  readonly operations: Operations;
  readonly store: { view(): ReadTx };
}

/**
 * A cancellation is the feature's own call on `control`, so it needs the same permission and passes the same checks.
 */
export function operationHandlers(
  { operations, store }: OperationDeps,
  control: () => ClusterControl,
): Pick<ClusterControl, "cancelOperation" | "getOperation" | "listOperations"> {
  return {
    listOperations: () => Promise.try(() => ({ operations: listOperations(operations, store.view()) })),
    getOperation: ({ ref }) => Promise.try(() => findOperation(operations, store.view(), ref).operation),
    async cancelOperation({ ref }, context) {
      const found = findOperation(operations, store.view(), ref);
      const { method, request } = cancelCallOf(found);
      if (context.user !== undefined) requirePermission(context.user, CONTROL_PERMISSIONS[method]);
      await invoke(control(), { name: method, input: request, context });
      return { id: found.operation.id, kind: found.operation.kind };
    },
  };
}
