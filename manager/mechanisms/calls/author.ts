// Describes the caller of an RPC, for revisions and history.

import { never } from "../../../proto/base/assert.ts";
import { nodeName } from "../../../proto/model/node.ts";
import { userAuthor } from "../../../proto/model/users/user.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/** Returns "alice on m1" for a call on a manager's socket, or "node w1 (ID)" for a call with a node certificate. */
export function authorOf(
  view: ReadTx,
  context: Pick<CallContext, "caller" | "forwardedBy">,
  leaderId: string | undefined,
): string {
  const { caller, forwardedBy } = context;
  const named = (id: string | undefined): string | undefined => {
    const node = id === undefined ? undefined : view.nodes.get(id);
    return node === undefined ? id : nodeName(node);
  };
  switch (caller.kind) {
    case "local": {
      // Only the leader handles calls, so one that was not forwarded arrived on the leader's own socket.
      const host = named(forwardedBy ?? leaderId);
      const { user = "root" } = caller;
      return host === undefined ? user : `${user} on ${host}`;
    }
    case "user":
      return userAuthor(caller.name);
    case "node":
      return `node ${named(caller.nodeId) ?? ""} (${caller.nodeId})`;
    case "anonymous":
    case "expired":
      return `somebody at ${caller.addr}`;
    default:
      return never(caller);
  }
}
