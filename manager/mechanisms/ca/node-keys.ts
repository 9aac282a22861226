// Records which keys belong to a node, so that neither a copy of an old key nor a certificate forged with a CA key
// renews. Invariant: the key that the node has on disk stays listed, whichever requests and responses are lost or late.

import { SwarmError } from "../../../proto/base/errors.ts";
import { NodeCertificate } from "../../../proto/gen/ca-rotation.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/**
 * How many keys that were certified but not yet used stay listed. One is not enough, because an abandoned request can
 * arrive after the one that replaced it.
 */
const UNUSED_KEYS_MAX = 4;

/** Throws PermissionDenied. `keyHash` is undefined for a call within this process. */
export function checkKey({ certificate, id }: NormalizedNode, keyHash: string | undefined): void {
  const known = certificate?.keyHashes ?? [];
  if (keyHash === undefined || known.length === 0 || known.includes(keyHash)) return;
  throw new SwarmError(
    "PermissionDenied",
    `node ${id} has replaced this key, which may be from an old copy of its disk; run \`tsswarm swarm leave\` on it and join it again`,
  );
}

/** Checks the keys of a calling node and of the manager that vouches for it. Unknown nodes are left to the handlers. */
export function checkCallKeys(view: ReadTx, { caller, forwardedBy, forwarderKeyHash }: CallContext): void {
  const forwarder = view.nodes.get(forwardedBy ?? "");
  if (forwarder !== undefined) checkKey(forwarder, forwarderKeyHash);
  if (caller.kind !== "node") return;
  const node = view.nodes.get(caller.nodeId);
  if (node !== undefined) checkKey(node, caller.keyHash);
}

/** A node that uses a key has stored it, so it no longer needs the earlier ones. It may still move to a later one. */
export function withUsedKey(record: NodeCertificate | undefined, keyHash: string | undefined): NodeCertificate {
  const { keyHashes, ...rest } = record ?? NodeCertificate.create();
  if (keyHash === undefined) return { ...rest, keyHashes };
  const at = keyHashes.indexOf(keyHash);
  return { ...rest, keyHashes: at < 0 ? [keyHash] : keyHashes.slice(at) };
}

/** Adds a newly certified key after the one in use. Without one in use, any key stays allowed. */
export function withIssuedKey(record: NodeCertificate, keyHash: string): NodeCertificate {
  const [used, ...unused] = record.keyHashes;
  if (used === undefined || record.keyHashes.includes(keyHash)) return record;
  return { ...record, keyHashes: [used, ...[...unused, keyHash].slice(-UNUSED_KEYS_MAX)] };
}
