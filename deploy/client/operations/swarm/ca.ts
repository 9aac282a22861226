// Replaces the root CA, and waits until no node trusts the old one.

import { SwarmError } from "../../../../proto/base/errors.ts";
import type { Cluster, RootCa } from "../../../../proto/gen/objects.ts";
import type { ClusterSpec } from "../../../../proto/gen/specs.ts";
import { type NormalizedNode, normalizeCluster, normalizeNode } from "../../../../proto/model/objects.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { poll } from "../../follow.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import { changeCluster } from "./change.ts";

const POLL_MS = 300;
const OUTAGE_MS = 120_000;
/** Long enough for an operator to start or remove the nodes that are down. */
const WAIT_MS = 24 * 3_600_000;
const RESUME = "the rotation continues in the background; `tsswarm swarm ca` tells whether it has finished";

export interface CaRotation {
  /** The default is a new certificate and key. */
  readonly caCertPem?: string;
  readonly caKeyPem?: string;
  /** Changes the cluster's settings in the same step. */
  readonly edit?: ((spec: ClusterSpec) => ClusterSpec) | undefined;
  readonly detach?: boolean;
}

export type CaProgress =
  | { readonly kind: "resumed" }
  | { readonly kind: "rotation"; readonly rootCa: RootCa; readonly nodes: readonly NormalizedNode[] };

export async function rotateCa(
  client: OperationClient,
  { caCertPem = "", caKeyPem = "", detach = false, edit }: CaRotation,
  onProgress: OnProgress<CaProgress>,
): Promise<{ readonly cluster: Cluster; readonly isChanged: boolean }> {
  const rotateRoot = { caCertPem, caKeyPem, forceRotate: 0 };
  const update = await changeCluster(client, (found) => {
    // The rotation to wait for may end at any moment, and must not be followed by another.
    if (found.rootCa?.rotation !== undefined && edit === undefined && caCertPem === "") return undefined;
    return { spec: edit?.(normalizeCluster(found).spec), rotateRoot };
  });
  const [before, after] = [normalizeCluster(update.before).rootCa, normalizeCluster(update.after).rootCa];
  if (before.rotation !== undefined) onProgress({ kind: "resumed" });
  const isChanged = (before.rotation ?? after.rotation) !== undefined || before.caDigest !== after.caDigest;
  return { cluster: isChanged && !detach ? await untilRotated(client, onProgress) : update.after, isChanged };
}

async function untilRotated(client: OperationClient, onProgress: OnProgress<CaProgress>): Promise<Cluster> {
  const { signal } = client;
  const control = await client.control();
  const options = {
    read: async () => ({
      cluster: normalizeCluster(await control.getCluster({}, { signal })),
      nodes: (await collectPages(control.listNodes({ filters: [] }, { signal }))).nodes.map(normalizeNode),
    }),
    everyMs: POLL_MS,
    outageMs: OUTAGE_MS,
    outageError: (cause: Error) => new SwarmError("Unavailable", `${cause.message}; ${RESUME}`, { cause }),
  };
  return poll(client, options, ({ cluster, nodes }, elapsedMs) => {
    onProgress({ kind: "rotation", rootCa: cluster.rootCa, nodes });
    if (cluster.rootCa.rotation === undefined) return cluster;
    if (elapsedMs < WAIT_MS) return undefined;
    throw new SwarmError("DeadlineExceeded", `some nodes have not caught up; ${RESUME}`);
  }).catch((error: unknown) => {
    throw signal.aborted ? new SwarmError("Cancelled", RESUME) : error;
  });
}
