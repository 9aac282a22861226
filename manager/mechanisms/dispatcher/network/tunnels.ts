// Builds the nodes' ends of the WireGuard tunnel for the network table. Pure.

import type { TunnelEntry } from "../../../../proto/gen/tunnel.ts";
import { hasWireGuard, tunnelPortOf } from "../../../../proto/model/network/encryption.ts";
import { type RelayHints, chooseRelay, isBehindNat } from "../../../../proto/model/network/nat.ts";
import { usesTunnel } from "../../../../proto/model/network/tunnel-use.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";

/** By node id. Empty while no network is encrypted. `mtu` is that of the WireGuard device. */
export function tunnelEntries(view: ReadTx, mtu: number, hints: RelayHints = {}): ReadonlyMap<string, TunnelEntry> {
  const entries = new Map<string, TunnelEntry>();
  if (!usesTunnel(view)) return entries;
  const [cluster] = view.clusters.all();
  const relay = chooseRelay(view.nodes.all(), hints);
  for (const node of view.nodes.all()) {
    const { tunnel } = node.description;
    // The tunnel has a namespace of its own, so it can reuse the ingress address, which is unique and never changes.
    const [address = ""] = node.ingressAddresses[0]?.split("/") ?? [];
    if (tunnel === undefined || !hasWireGuard(node.description) || address === "") continue;
    const behindNat = isBehindNat(node);
    entries.set(node.id, {
      address,
      publicKey: tunnel.publicKey,
      nextPublicKey: tunnel.nextPublicKey,
      port: tunnelPortOf(cluster?.spec),
      mtu,
      rotateKey: (node.tunnelKeyGeneration ?? 0) < (cluster?.tunnelKeyGeneration ?? 0),
      behindNat,
      localAddr: behindNat ? tunnel.localAddr : "",
      relay: node.id === relay,
    });
  }
  return entries;
}
