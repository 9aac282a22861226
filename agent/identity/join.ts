// Requests node certificates from managers, with a join token or with the node's current certificate. The token is sent
// only to a manager whose root CA matches the digest in the token.

import { SwarmError, errorText, isSwarmError } from "../../proto/base/errors.ts";
import { NodeCaService } from "../../proto/gen/ca.ts";
import { NodeSpec_Availability } from "../../proto/gen/specs.ts";
import { parseJoinToken } from "../../proto/model/join-token.ts";
import { createClient } from "../../proto/rpc/client.ts";
import type { RpcChannel } from "../../proto/rpc/channel.ts";
import type { Client } from "../../proto/rpc/methods.ts";
import {
  type ClientSecurity,
  anonymousCredentials,
  certificateDigest,
  checkRoot,
  clientCredentials,
  uncheckedCredentials,
} from "../../proto/rpc/tls.ts";
import type { KeyAndRequest } from "./csr.ts";
import { type IdentityOptions, type IssuedIdentity, type Issuer, NodeIdentity } from "./identity.ts";

/** Opens a channel to host:port. In production this is `tlsChannel`. */
export type Dial = (address: string, security: ClientSecurity) => RpcChannel;

export interface JoinOptions extends IdentityOptions {
  /** Manager addresses (host:port), tried in order. At least one is required. */
  readonly remotes: readonly string[];
  /** As pasted by the user. */
  readonly token: string;
  readonly availability: NodeSpec_Availability;
  readonly dial: Dial;
  /** From `JoinKey`. A new key by default. */
  readonly key?: KeyAndRequest;
}

const REPLY_TIMEOUT_MS = 5_000;
/**
 * Issuing a certificate is a write, which may have to wait for an election. Giving up too early would leave an unused
 * node object in the cluster.
 */
const ISSUE_TIMEOUT_MS = 20_000;
const REMOTES_MAX = 16;
type CaClient = Client<typeof NodeCaService>;

/**
 * Joins a cluster. Throws InvalidArgument for an invalid token, FailedPrecondition if the node is already in a cluster,
 * Unavailable if no manager responds, or the error with which a manager rejected the request.
 */
export function joinCluster(options: JoinOptions, signal: AbortSignal): Promise<NodeIdentity> {
  const { caDigest } = parseJoinToken(options.token);
  if (options.remotes.length === 0 || options.remotes.length > REMOTES_MAX)
    throw new SwarmError("InvalidArgument", `specify 1 to ${REMOTES_MAX} managers to join, as host:port`);
  const issuer: Issuer = (csrPem, until) =>
    firstResponse(options.remotes, until, async (address) => {
      const caPem = await fetchRoot(options.dial, { address, caDigest, signal: until });
      const security = anonymousCredentials({ caPem });
      const request = { csrPem, token: options.token.trim(), availability: options.availability };
      return issueFrom(options.dial(address, security), { request, signal: until, caDigest });
    });
  return NodeIdentity.create(options, { issuer, managers: options.remotes, key: options.key }, signal);
}

/**
 * Returns an issuer that renews with the node's current certificate, at the managers that `addresses` returns at that
 * time.
 */
export function renewingIssuer(
  identity: () => NodeIdentity,
  network: { readonly addresses: () => readonly string[]; readonly dial: Dial },
): Issuer {
  return (csrPem, signal) =>
    firstResponse(network.addresses().slice(0, REMOTES_MAX), signal, (address) => {
      const { tls } = identity();
      const request = { csrPem, token: "", availability: NodeSpec_Availability.ACTIVE };
      const caDigest = certificateDigest(tls.caPem);
      return issueFrom(network.dial(address, clientCredentials(tls)), { request, signal, caDigest });
    });
}

/** Fetches the root CA certificate from `address`, and verifies it against the digest. */
async function fetchRoot(
  dial: Dial,
  from: { readonly address: string; readonly caDigest: string; readonly signal: AbortSignal },
): Promise<string> {
  const channel = dial(from.address, uncheckedCredentials());
  try {
    const client: CaClient = createClient(NodeCaService, channel);
    const answer = await client.getRootCaCertificate({}, { signal: from.signal, timeoutMs: REPLY_TIMEOUT_MS });
    const caPem = Buffer.from(answer.certificatePem).toString();
    checkRoot(caPem, { caDigest: from.caDigest, peer: from.address });
    return caPem;
  } catch (error) {
    // Every tsswarm release has this call.
    if (!isSwarmError(error, "FailedPrecondition") || !error.message.includes("does not know this call")) throw error;
    throw new SwarmError(
      "FailedPrecondition",
      `${from.address} is not a tsswarm manager, and may be a Docker Swarm manager; ` +
        "use the address and token that `tsswarm swarm join-token worker` prints on a tsswarm manager",
      { cause: error },
    );
  } finally {
    channel.close();
  }
}

async function issueFrom(
  channel: RpcChannel,
  request: {
    readonly request: {
      readonly csrPem: string;
      readonly token: string;
      readonly availability: NodeSpec_Availability;
    };
    readonly signal: AbortSignal;
    readonly caDigest: string;
  },
): Promise<IssuedIdentity> {
  try {
    const client: CaClient = createClient(NodeCaService, channel);
    const answer = await client.issueNodeCertificate(
      { ...request.request, csrPem: Buffer.from(request.request.csrPem) },
      { signal: request.signal, timeoutMs: ISSUE_TIMEOUT_MS },
    );
    const caPem = Buffer.from(answer.caCertificatePem).toString();
    checkRoot(caPem, { caDigest: request.caDigest, peer: channel.peer });
    return { certPem: Buffer.from(answer.certificatePem).toString(), caPem, unlockKey: answer.unlockKey };
  } finally {
    channel.close();
  }
}

/** Tries each address until one responds. A rejection counts as a response. */
async function firstResponse<T>(
  addresses: readonly string[],
  signal: AbortSignal,
  request: (address: string) => Promise<T>,
): Promise<T> {
  const failures: string[] = [];
  for (const address of addresses) {
    try {
      return await request(address);
    } catch (error) {
      signal.throwIfAborted();
      if (!isSwarmError(error, "Unavailable", "DeadlineExceeded", "NotLeader")) throw error;
      failures.push(errorText(error));
    }
  }
  throw new SwarmError("Unavailable", failures.length === 0 ? "no manager address is known" : failures.join("; "));
}
