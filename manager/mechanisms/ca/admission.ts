// Decides whether a join token admits a node, and records the use together with the node. handlers.ts decides once
// before it signs a certificate, and again in the transaction, so that concurrent joins cannot exceed a token's uses.

import { SwarmError, preconditionError } from "../../../proto/base/errors.ts";
import { sha256Hex } from "../../../proto/base/sha256.ts";
import type { RejoinNodeRequest } from "../../../proto/gen/ca.ts";
import type { JoinTokenUse } from "../../../proto/gen/join-tokens.ts";
import { NodeRole } from "../../../proto/gen/specs.ts";
import { JOIN_TOKEN_LENGTH_MAX } from "../../../proto/model/join-token.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { hasRegistered } from "../../../proto/model/registered.ts";
import { type NormalizedJoinToken, joinTokenState } from "../../../proto/model/stored-join-token.ts";
import type { NodeRoleName } from "../../../proto/rpc/tls.ts";
import { notAppliedError } from "../../persistence/store/not-applied.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { checkRoomFor } from "./join-limits.ts";
import { roleOfToken } from "./tokens.ts";

interface JoinRequest {
  readonly token: string;
  readonly csrPem: Uint8Array;
}

export interface Admission {
  readonly role: NodeRoleName;
  /** Absent for the cluster's permanent tokens. */
  readonly stored?: NormalizedJoinToken;
  /** The use that an earlier attempt with the same key took. A retry takes no further one. */
  readonly retried?: JoinTokenUse;
  /** The node of that attempt, unless it was abandoned. */
  readonly node?: NormalizedNode;
}

const RECENT_USES_MAX = 32;

/** Throws PermissionDenied with the reason. */
export function admit(view: ReadTx, request: JoinRequest, nowMs: number): Admission {
  if (request.token.length > JOIN_TOKEN_LENGTH_MAX) throw invalidToken();
  const [cluster] = view.clusters.all();
  const permanent = cluster && roleOfToken(request.token, cluster.rootCa);
  if (permanent !== undefined) return { role: permanent };
  const [stored] = view.joinTokens.byHash(sha256Hex(request.token));
  if (stored === undefined) throw invalidToken();
  const role = stored.role === NodeRole.MANAGER ? "manager" : "worker";
  const retried = nowMs < stored.expiresAtMs ? earlierAttempt(view, stored, request) : undefined;
  if (retried !== undefined) return { role, stored, ...retried };
  const problem = problemOf(view, stored, nowMs);
  if (problem === undefined) return { role, stored };
  throw new SwarmError(
    "PermissionDenied",
    `join token ${stored.id} ${problem}; run \`tsswarm swarm join-token ${role} --expires 1h\` on a manager to get a new one`,
  );
}

/** Stores the node whose certificate was signed after `admitted`. It has the token's labels from the start. */
export function storeAdmitted(
  tx: WriteTx,
  request: JoinRequest,
  { admitted, node }: { readonly admitted: Admission; readonly node: NormalizedNode },
): void {
  const { node: before, retried, stored } = admit(tx, request, tx.atMs);
  if (before?.id !== admitted.node?.id) throw notAppliedError("an earlier attempt of this join has changed; try again");
  if (before !== undefined) {
    const spec = { ...before.spec, availability: node.spec.availability };
    tx.nodes.update({ ...before, spec, certExpiresAtMs: node.certExpiresAtMs, certificate: node.certificate });
    return;
  }
  checkRoomFor(tx, node.role);
  tx.nodes.create({ ...node, spec: { ...node.spec, labels: stored?.labels ?? {} } });
  if (stored === undefined) return;
  const use = { nodeId: node.id, requestHash: sha256Hex(request.csrPem), abandoned: false };
  tx.joinTokens.update({
    ...stored,
    uses: stored.uses + (retried === undefined ? 1 : 0),
    recentUses: [...stored.recentUses.filter((each) => each !== retried), use].slice(-RECENT_USES_MAX),
  });
}

/** Returns the node whose ID the request may take. Throws PermissionDenied or FailedPrecondition with the reason. */
export function rejoining(view: ReadTx, request: RejoinNodeRequest, nowMs: number): NormalizedNode {
  admit(view, request, nowMs);
  if (view.clusters.get(request.clusterId) === undefined) throw preconditionError("the token is for another cluster");
  const node = view.nodes.get(request.nodeId);
  if (node === undefined) throw preconditionError("the node was removed, or joined after the restored backup was made");
  if (node.mayRejoin !== true) throw preconditionError("only a node that has not connected since a restore can rejoin");
  // A backup from before keys were recorded has no hash.
  const { rejoinHash } = node.description;
  if (rejoinHash !== undefined && rejoinHash !== sha256Hex(request.secret))
    throw preconditionError("its rejoin secret is not the one that the backup knows");
  if (node.role !== NodeRole.WORKER || node.spec.role !== NodeRole.WORKER)
    throw preconditionError("the node was promoted after the restore; demote it first");
  return node;
}

/**
 * Stores a rejoin. The new key is recorded only when the node reports its certificate, so that a node that never got
 * the response can try again.
 */
export function storeRejoined(tx: WriteTx, request: RejoinNodeRequest, certExpiresAtMs: number): void {
  tx.nodes.update({ ...rejoining(tx, request, tx.atMs), certExpiresAtMs, certificate: undefined });
  const { stored } = admit(tx, request, tx.atMs);
  if (stored !== undefined) tx.joinTokens.update({ ...stored, uses: stored.uses + 1 });
}

/** Lets a node that removes itself before it has connected retry its join. No other key gets the use. */
export function abandonUse({ joinTokens }: WriteTx, nodeId: string): void {
  const token = joinTokens.all().find(({ recentUses }) => recentUses.some((use) => use.nodeId === nodeId));
  if (token === undefined) return;
  const recentUses = token.recentUses.map((use) => (use.nodeId === nodeId ? { ...use, abandoned: true } : use));
  joinTokens.update({ ...token, recentUses });
}

/** A node that has connected, was removed or has changed its role cannot get another certificate this way. */
function earlierAttempt(
  view: ReadTx,
  token: NormalizedJoinToken,
  request: JoinRequest,
): Pick<Admission, "retried" | "node"> | undefined {
  const hash = sha256Hex(request.csrPem);
  const retried = token.recentUses.findLast(({ requestHash }) => requestHash === hash);
  if (retried === undefined) return undefined;
  if (retried.abandoned) return { retried };
  const node = view.nodes.get(retried.nodeId);
  if (node === undefined || hasRegistered(node)) return undefined;
  return node.role === token.role && node.spec.role === token.role ? { retried, node } : undefined;
}

function problemOf(view: ReadTx, token: NormalizedJoinToken, nowMs: number): string | undefined {
  const state = joinTokenState(token, nowMs);
  if (state === "active") return undefined;
  if (state === "revoked") return `was revoked by ${token.revokedBy}`;
  if (state === "expired") return `expired at ${new Date(token.expiresAtMs).toISOString()}`;
  const nodeId = token.recentUses.at(-1)?.nodeId ?? "";
  const node = view.nodes.get(nodeId);
  let fate = "";
  if (node === undefined) fate = ", which failed to join or was removed";
  else if (!hasRegistered(node)) fate = ", which has not connected, so its join may have failed";
  return `is used up (${token.uses} of ${token.usesMax} uses), last by node ${nodeId}${fate}`;
}

function invalidToken(): SwarmError {
  return new SwarmError(
    "PermissionDenied",
    "invalid join token: it is not a current token of this cluster; run `tsswarm swarm join-token worker` (or manager) on a manager to get one",
  );
}
