// Whether the cluster uses the tunnel between nodes.

import { hasWireGuard, isEncrypted } from "../../proto/model/network/encryption.ts";
import { isBehindNat } from "../../proto/model/network/nat.ts";
import { nodeName } from "../../proto/model/node-name.ts";
import type { NormalizedNode } from "../../proto/model/objects.ts";
import type { ReadTx } from "../store/tx.ts";

/** Nodes open the tunnel, and its port, only while a network is encrypted. */
export function usesTunnel(view: ReadTx): boolean {
  const cluster = view.clusters.all()[0]?.spec;
  return cluster?.encryptDataPath === true || view.networks.all().some(({ spec }) => isEncrypted(spec, cluster));
}

/** Explains why a transfer may fail, with the fix. Undefined unless the source is behind NAT and they have no tunnel. */
export function natAdvice(
  view: ReadTx,
  { source, target }: { readonly source: NormalizedNode; readonly target: NormalizedNode | undefined },
): string | undefined {
  if (!isBehindNat(source)) return undefined;
  const problem = `${nodeName(source)} is behind NAT, so transfers from it need the tunnel`;
  const lacking = [source, target].find((node) => node !== undefined && !hasWireGuard(node.description));
  if (lacking !== undefined) return `${problem}: install WireGuard on ${nodeName(lacking)}, or upgrade it`;
  return usesTunnel(view) ? undefined : `${problem}: run 'tsswarm swarm update --encrypt-data-path'`;
}
