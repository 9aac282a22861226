// Reads a listing of the cluster's volumes.

import type { ClusterVolume } from "../../gen/volumes.ts";

/** The cluster remembers these copies, but no node has their files. */
const GONE: readonly string[] = ["missing", "node removed"];

/** The hostnames of the nodes that have files of the volume, or had them when they went down. */
export function hostsWithCopy(volumes: readonly ClusterVolume[], name: string): readonly string[] {
  return volumes.flatMap((copy) => (copy.name === name && !GONE.includes(copy.status) ? copy.hostname : []));
}
