// Checks that this host can carry an encrypted data path, before it creates or joins a cluster. Load it on demand.

import { SwarmError, errorText, hasReason, isSwarmError, preconditionError } from "../../../proto/base/errors.ts";
import type { NodeCaService, ProbeTunnelRequest, ProbeTunnelResponse } from "../../../proto/gen/ca.ts";
import { ClusterSpec } from "../../../proto/gen/specs.ts";
import { tunnelPortOf } from "../../../proto/model/network/encryption.ts";
import type { Client } from "../../../proto/rpc/methods.ts";
import { splitHostPort } from "../addresses/addresses.ts";
import type { NodeAddresses } from "../addresses/config.ts";
import { hostAddrs } from "../addresses/own-addresses.ts";
import { listenForNonce, repeatNonce } from "../outbound/nonces.ts";
import type { NodeAgentOptions } from "./node-agent.ts";

type Host = Pick<NodeAgentOptions, "clock" | "components" | "random">;

const ROUNDS = 8;
const ROUND_MS = 400;
/** A call may have to wait for an election. */
const CALL_MS = 20_000;

/** Returns the settings of a new cluster, which encrypts unless they opt out. Throws FailedPrecondition if it cannot. */
export async function newClusterSpec(
  host: Host,
  requested: ClusterSpec = ClusterSpec.create(),
  signal: AbortSignal,
): Promise<ClusterSpec> {
  if (requested.encryptDataPath === false) return requested;
  const advice = (problem: string): string =>
    `cannot encrypt the traffic between nodes: ${problem}. On a private network, "tsswarm swarm init --encrypt-data-path=false" needs no WireGuard`;
  await checkHost(host, { port: tunnelPortOf(requested), advice }, signal);
  return { ...requested, encryptDataPath: true };
}

/** Throws FailedPrecondition if the cluster encrypts its data path and this host's traffic would not get through. */
export async function checkJoin(
  host: Host & { readonly addresses: NodeAddresses },
  { client, ...credentials }: { readonly client: Client<NodeCaService> } & Pick<ProbeTunnelRequest, "csrPem" | "token">,
  signal: AbortSignal,
): Promise<void> {
  const { advertiseAddr, dataPathAddr } = host.addresses;
  const probe = (nonce: number): Promise<ProbeTunnelResponse> =>
    client.probeTunnel({ ...credentials, dataPathAddr, nonce }, { signal, timeoutMs: CALL_MS });
  const ends = await probe(0).catch((error: unknown) => {
    // A manager of 0.4.0 cannot take part.
    if (!hasReason(error, "unimplemented")) throw error;
  });
  if (ends === undefined || ends.port === 0) return;
  const { hostAddr, port } = ends;
  const advice = (problem: string): string =>
    `this node did not join, because the cluster encrypts the traffic between nodes and ${problem}, then join again`;
  await checkHost(host, { port, advice }, signal);
  // Behind NAT, a node calls the others and needs no open port.
  const own = [dataPathAddr, splitHostPort(advertiseAddr, { flag: "--advertise-addr" }).host, ...hostAddrs()];
  const lost = await lostDirections(host, { ...ends, probe, isReachable: own.includes(hostAddr) }, signal);
  const paths = [
    ...(lost.leaderAddr === "" ? [] : [`from this host to the manager at ${lost.leaderAddr}`]),
    ...(lost.inbound ? [`from the manager to this host at ${hostAddr}`] : []),
  ];
  if (paths.length > 0)
    throw preconditionError(
      advice(
        `${port}/udp is blocked ${paths.join(" and ")}: allow it between all nodes, in the hosts' firewalls (as with "ufw allow ${port}/udp") and in the provider's`,
      ),
    );
}

async function checkHost(
  { components }: Host,
  { advice, port }: { readonly port: number; readonly advice: (problem: string) => string },
  signal: AbortSignal,
): Promise<void> {
  await components.clusterNetworks.tryTunnel(port, signal).catch((error: unknown) => {
    if (signal.aborted || !isSwarmError(error)) throw error;
    throw new SwarmError("FailedPrecondition", advice(errorText(error)), { cause: error });
  });
}

/**
 * Both ends send from other ports than the tunnel's. A WireGuard handshake would pass a stateful firewall as a reply,
 * and hide that the other node cannot start one. `leaderAddr` is set if that address was not reached.
 */
async function lostDirections(
  { clock, random }: Host,
  path: ProbeTunnelResponse & {
    readonly isReachable: boolean;
    readonly probe: (nonce: number) => Promise<ProbeTunnelResponse>;
  },
  signal: AbortSignal,
): Promise<{ readonly inbound: boolean; readonly leaderAddr: string }> {
  const { hostAddr, port } = path;
  const nonce = Buffer.from(random.bytes(4)).readUInt32BE() || 1;
  using listener = await listenForNonce({ address: hostAddr, port, nonce });
  let { leaderAddr } = path;
  const isInboundLost = (): boolean => path.isReachable && !listener.hasArrived();
  for (let round = 0; round < ROUNDS && (isInboundLost() || leaderAddr !== ""); round += 1) {
    const dueMs = clock.monotonicMs() + ROUND_MS;
    using _sender = repeatNonce(clock, { address: leaderAddr, port, nonce });
    const response = await path.probe(nonce);
    // Another manager may have become the leader, and only the leader watches.
    if (leaderAddr !== "") leaderAddr = response.received ? "" : response.leaderAddr;
    if (isInboundLost()) await clock.sleep(Math.max(0, dueMs - clock.monotonicMs()), signal);
  }
  return { inbound: isInboundLost(), leaderAddr };
}
