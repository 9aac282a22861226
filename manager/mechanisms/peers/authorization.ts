// Checks a caller's role against the store. A certificate only shows the role that a node had when it was issued, and a
// demoted manager must neither control the cluster nor forward calls for others.

import { SwarmError } from "../../../proto/base/errors.ts";
import { NodeRole } from "../../../proto/gen/specs.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import type { CallContext, Caller } from "../../../proto/rpc/caller.ts";
import { checkCallKeys } from "../ca/node-keys.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/**
 * Throws PermissionDenied if the call was forwarded by a non-manager, unless it is that node's own call. During a
 * rotation the old CA key may be stolen, so a certificate also needs a recorded key.
 */
export function checkForwarder(view: ReadTx, context: CallContext): void {
  const { caller, forwardedBy } = context;
  if (view.clusters.all()[0]?.rootCa.rotation !== undefined) checkCallKeys(view, context);
  if (forwardedBy === undefined || (caller.kind === "node" && caller.nodeId === forwardedBy)) return;
  checkManager(view, forwardedBy);
}

/** Like `checkForwarder`, but also rejects a node that has a manager certificate and is no longer a manager. */
export function checkOperator(view: ReadTx, context: CallContext): void {
  checkForwarder(view, context);
  const { caller } = context;
  if (caller.kind === "node") checkManager(view, caller.nodeId);
}

/**
 * Throws PermissionDenied if the caller is not a manager in the local store and its certificate predates the store's
 * last change. A newer certificate may belong to a node that was promoted while this manager was offline. Clocks may
 * differ by as much as certificates are backdated.
 */
export function checkPeer(store: Pick<Store, "changedAtMs" | "view">, caller: Caller): void {
  if (caller.kind !== "node" || caller.certifiedAtMs === undefined) return;
  if (caller.certifiedAtMs + DEFAULTS.certBackdateMs < store.changedAtMs) checkManager(store.view(), caller.nodeId);
}

function checkManager(view: ReadTx, nodeId: string): void {
  if (view.nodes.get(nodeId)?.role === NodeRole.MANAGER) return;
  throw new SwarmError("PermissionDenied", `node ${nodeId} is not, or is no longer, a manager of this cluster`);
}
