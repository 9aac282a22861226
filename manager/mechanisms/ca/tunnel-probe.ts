// The leader's side of the test of the tunnel's port, which a host runs before it asks for a certificate.

import { invalid } from "../../../proto/base/errors.ts";
import { parseAddress } from "../../../proto/base/ip.ts";
import { type ProbeTunnelRequest, ProbeTunnelResponse } from "../../../proto/gen/ca.ts";
import { tunnelPortOf } from "../../../proto/model/network/encryption.ts";
import { isBehindNat } from "../../../proto/model/network/nat.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { hostOf, nodeAddress } from "../../../proto/model/network/node-address.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/**
 * Sends the nonce to the port on `hostAddr`. Resolves whether it arrived at that port of `leaderAddr` in a short time.
 */
export type ExchangeNonce = (
  probe: Omit<ProbeTunnelResponse, "received"> & { readonly nonce: number },
  signal: AbortSignal,
) => Promise<boolean>;

export interface TunnelProbeDeps {
  readonly leaderId?: string;
  /** If unset, joins are not tested. */
  readonly exchangeNonce?: ExchangeNonce | undefined;
}

/** The caller must have a valid join token. */
export async function probeTunnel(
  { exchangeNonce, leaderId = "", view }: TunnelProbeDeps & { readonly view: ReadTx },
  { dataPathAddr, nonce }: ProbeTunnelRequest,
  { caller, signal }: CallContext,
): Promise<ProbeTunnelResponse> {
  const spec = view.clusters.all()[0]?.spec;
  if (spec?.encryptDataPath !== true || exchangeNonce === undefined) return ProbeTunnelResponse.create();
  const hostAddr = dataPathAddr || ("addr" in caller ? hostOf(caller.addr) : "");
  if (parseAddress(hostAddr) === undefined) throw invalid("invalid data path address: expected an IP address");
  const leader = view.nodes.get(leaderId);
  const leaderAddr = leader === undefined || isBehindNat(leader) ? "" : nodeAddress(leader);
  const ends = { port: tunnelPortOf(spec), leaderAddr, hostAddr };
  return { ...ends, received: nonce !== 0 && (await exchangeNonce({ ...ends, nonce }, signal)) };
}
