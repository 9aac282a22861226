// Builds the nodes' ends of the WireGuard tunnel for the network table. Pure.

import type { TunnelEntry } from "../../../proto/gen/tunnel.ts";
import { hasWireGuard, tunnelPortOf } from "../../../proto/model/network/encryption.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { usesTunnel } from "../../addresses/tunnel.ts";
import type { ReadTx } from "../../store/tx.ts";

type Reach = Pick<TunnelEntry, "behindNat" | "localAddr" | "relay">;

const DIRECT: Reach = { behindNat: false, localAddr: "", relay: false };

/** Returns how each node is reached. It is evaluated after every change to a node or the cluster. */
function reachOf(_view: ReadTx): (node: NormalizedNode) => Reach {
  return () => DIRECT;
}

/** By node id. Empty while no network is encrypted. `mtu` is that of the WireGuard device. */
export function tunnelEntries(view: ReadTx, mtu: number): ReadonlyMap<string, TunnelEntry> {
  const entries = new Map<string, TunnelEntry>();
  if (!usesTunnel(view)) return entries;
  const [cluster] = view.clusters.all();
  const reach = reachOf(view);
  for (const node of view.nodes.all()) {
    const { tunnel } = node.description;
    // The tunnel has a namespace of its own, so it can reuse the ingress address, which is unique and never changes.
    const [address = ""] = node.ingressAddresses[0]?.split("/") ?? [];
    if (tunnel === undefined || !hasWireGuard(node.description) || address === "") continue;
    entries.set(node.id, {
      address,
      publicKey: tunnel.publicKey,
      nextPublicKey: tunnel.nextPublicKey,
      port: tunnelPortOf(cluster?.spec),
      mtu,
      rotateKey: (node.tunnelKeyGeneration ?? 0) < (cluster?.tunnelKeyGeneration ?? 0),
      ...reach(node),
    });
  }
  return entries;
}
