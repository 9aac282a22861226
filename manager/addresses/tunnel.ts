// Whether the cluster uses the tunnel between nodes.

import { isEncrypted } from "../../proto/model/network/encryption.ts";
import type { ReadTx } from "../store/tx.ts";

/** Nodes open the tunnel, and its port, only while a network is encrypted. */
export function usesTunnel(view: ReadTx): boolean {
  const cluster = view.clusters.all()[0]?.spec;
  return cluster?.encryptDataPath === true || view.networks.all().some(({ spec }) => isEncrypted(spec, cluster));
}
