// Requests node certificates from managers, with a join token or with the node's current certificate. The token is sent
// only to a manager whose root CA matches the digest in the token.

import { SwarmError, errorText, hasReason, invalid, isSwarmError, unavailable } from "../../proto/base/errors.ts";
import { type IssueNodeCertificateResponse, NodeCaService } from "../../proto/gen/ca.ts";
import { NodeSpec_Availability } from "../../proto/gen/specs.ts";
import { parseJoinToken } from "../../proto/model/join-token.ts";
import { LEVEL } from "../../proto/model/levels.ts";
import { createClient } from "../../proto/rpc/client.ts";
import type { RpcChannel } from "../../proto/rpc/channel.ts";
import type { CallOptions, Client } from "../../proto/rpc/methods.ts";
import { isEndorsed, splitCertificates } from "../../proto/rpc/roots.ts";
import {
  type ClientSecurity,
  anonymousCredentials,
  checkRoot,
  clientCredentials,
  uncheckedCredentials,
} from "../../proto/rpc/tls.ts";
import type { KeyAndRequest } from "./csr.ts";
import { type IdentityOptions, type IssuedIdentity, type Issuer, NodeIdentity } from "./identity.ts";
import { checkManagerRelease } from "./manager-release.ts";
import type { Reporter } from "./trust.ts";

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
  /** Runs with the verified manager before the node is created, so that a failure leaves nothing in the cluster. */
  readonly preflight?: (client: CaClient, request: TokenRequest) => Promise<void>;
}

interface TokenRequest {
  readonly csrPem: Uint8Array;
  readonly token: string;
}

type TokenOptions = Pick<JoinOptions, "dial" | "remotes" | "token">;

interface Managers {
  readonly addresses: () => readonly string[];
  readonly dial: Dial;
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
  const { availability } = options;
  const issuer = tokenIssuer(options, async (client, request, call) => {
    await options.preflight?.(client, request);
    return client.issueNodeCertificate({ ...request, availability, level: LEVEL }, call);
  });
  return NodeIdentity.create(options, { issuer, managers: options.remotes, key: options.key }, signal);
}

/** Gets a certificate under the node's ID from its cluster, which was restored with another root CA. */
export function rejoinCluster(
  identity: NodeIdentity,
  options: TokenOptions & { readonly secret: string },
  signal: AbortSignal,
): Promise<void> {
  const { clusterId, nodeId } = identity.info;
  const issuer = tokenIssuer(options, (client, request, call) =>
    client.rejoinNode({ ...request, clusterId, nodeId, secret: options.secret }, call),
  );
  return identity.changeRoots(issuer, signal);
}

function tokenIssuer(
  { dial, remotes, token }: TokenOptions,
  send: (client: CaClient, request: TokenRequest, call: CallOptions) => Promise<IssueNodeCertificateResponse>,
): Issuer {
  const { caDigest } = parseJoinToken(token);
  if (remotes.length === 0 || remotes.length > REMOTES_MAX)
    throw invalid(`specify 1 to ${REMOTES_MAX} managers to join, as host:port`);
  return (csrPem, signal) =>
    firstResponse(remotes, signal, async (address) => {
      const caPem = await fetchRoots(dial, { address, caDigest, signal });
      const request = { csrPem: Buffer.from(csrPem), token: token.trim() };
      const issued = issuedIdentity(
        await over(dial(address, anonymousCredentials({ caPem })), (client) =>
          send(client, request, { signal, timeoutMs: ISSUE_TIMEOUT_MS }),
        ),
      );
      checkRoot(issued.caPem, { caDigest, peer: address });
      return issued;
    });
}

/**
 * Returns an issuer that renews with the node's current certificate, at the managers that `addresses` returns at that
 * time.
 */
export function renewingIssuer(identity: () => NodeIdentity, network: Managers): Issuer {
  return (csrPem, signal) =>
    firstResponse(network.addresses().slice(0, REMOTES_MAX), signal, (address) => {
      const request = { csrPem: Buffer.from(csrPem), token: "", availability: NodeSpec_Availability.ACTIVE };
      return over(network.dial(address, clientCredentials(identity().tls)), async (client) =>
        issuedIdentity(await client.issueNodeCertificate(request, { signal, timeoutMs: ISSUE_TIMEOUT_MS })),
      );
    });
}

export function certificateReporter(network: Managers): Reporter {
  return async (tls, report, signal) => {
    await firstResponse(network.addresses().slice(0, REMOTES_MAX), signal, (address) =>
      over(network.dial(address, clientCredentials(tls)), (client) =>
        client.reportNodeCertificate(report, { signal, timeoutMs: ISSUE_TIMEOUT_MS }),
      ),
    );
  };
}

/** Fetches the root CA certificate from `address`, and verifies it against the digest. Adds the next root if it is endorsed. */
async function fetchRoots(
  dial: Dial,
  from: { readonly address: string; readonly caDigest: string; readonly signal: AbortSignal },
): Promise<string> {
  const channel = dial(from.address, uncheckedCredentials());
  try {
    const client: CaClient = createClient(NodeCaService, channel);
    const answer = await client.getRootCaCertificate({}, { signal: from.signal, timeoutMs: REPLY_TIMEOUT_MS });
    // The digest covers only one certificate, so no other may be trusted with it.
    const [caPem = ""] = splitCertificates(Buffer.from(answer.certificatePem).toString());
    checkRoot(caPem, { caDigest: from.caDigest, peer: from.address });
    checkManagerRelease(from.address, answer);
    const { endorsement: signature, nextCertificatePem: pem } = answer;
    const hasNext = pem !== undefined && signature !== undefined && isEndorsed({ pem, signature }, caPem);
    return hasNext ? `${caPem}\n${Buffer.from(pem).toString()}` : caPem;
  } catch (error) {
    // Every tsswarm release has this call.
    if (!hasReason(error, "unimplemented")) throw error;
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

async function over<T>(channel: RpcChannel, call: (client: CaClient) => Promise<T>): Promise<T> {
  try {
    return await call(createClient(NodeCaService, channel));
  } finally {
    channel.close();
  }
}

function issuedIdentity({ caCertificatePem, certificatePem, unlockKey }: IssueNodeCertificateResponse): IssuedIdentity {
  return {
    certPem: Buffer.from(certificatePem).toString(),
    caPem: Buffer.from(caCertificatePem).toString(),
    unlockKey,
  };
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
  throw unavailable(failures.length === 0 ? "no manager address is known" : failures.join("; "));
}
