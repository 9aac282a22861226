// `swarm join` on a node that is in a cluster but cannot reach it. If the cluster was restored from a backup with another
// root CA, the token gets the node a certificate under its old ID, so that it keeps its tasks and volumes.

import { type NodeIdentity, readRejoinSecret, rejoinCluster } from "../../../agent/index.ts";
import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import { because } from "../../../proto/base/reason.ts";
import type { SwarmJoinRequest } from "../../../proto/gen/local.ts";
import { parseJoinToken } from "../../../proto/model/join-token.ts";
import { tlsChannel } from "../../../proto/rpc/channel.ts";
import { rootDigests } from "../../../proto/rpc/roots.ts";
import { managerAddr } from "../addresses/addresses.ts";

/** Resolves if the node may now connect to the token's cluster. Throws FailedPrecondition, and changes nothing, if not. */
export async function recertify(
  { identity, nodeDir }: { readonly identity: NodeIdentity; readonly nodeDir: string },
  { remoteAddrs, token }: SwarmJoinRequest,
  signal: AbortSignal,
): Promise<void> {
  const { caDigest } = parseJoinToken(token);
  if (caDigest === identity.info.issuerDigest) return;
  const remotes = remoteAddrs.map((addr) => managerAddr(addr));
  const secret = await readRejoinSecret(nodeDir);
  try {
    await rejoinCluster(identity, { remotes, token, secret, dial: tlsChannel }, signal);
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    // During a rotation, tokens name the old root although the certificate is already from the new one.
    if (rootDigests(identity.tls.caPem).includes(caDigest)) return;
    throw new SwarmError(
      "FailedPrecondition",
      `This node is already part of a swarm. Use "tsswarm swarm leave" to leave this swarm and join another one. It cannot rejoin under its ID: ${error.message}`,
      { cause: error, reason: because("already-in-cluster") },
    );
  }
}
