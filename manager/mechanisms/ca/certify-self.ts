// Lets a manager issue its own certificate when all have expired, such as after months without power, and no other
// manager can be called.

import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";
import { NodeRole } from "../../../proto/gen/specs.ts";
import { nodeTrust, trustedRoots } from "../../../proto/model/ca-rotation.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { Authority } from "./authority.ts";

/**
 * Signs with the root that signed the expired certificate, because that is the one that the leader has on record.
 * Throws PermissionDenied if the state does not list the node as a manager, or lacks that root.
 */
export async function certifySelf(
  of: { readonly view: ReadTx; readonly clock: Clock; readonly random: Random },
  { csrPem, issuerDigest, nodeId }: { readonly csrPem: string; readonly issuerDigest: string; readonly nodeId: string },
): Promise<{ readonly certPem: string; readonly caPem: string }> {
  const { clock, random, view } = of;
  const [cluster] = view.clusters.all();
  const node = view.nodes.get(nodeId);
  if (cluster === undefined || node?.role !== NodeRole.MANAGER)
    throw new SwarmError("PermissionDenied", `node ${nodeId} is not, or is no longer, a manager of this cluster`);
  const root = trustedRoots(cluster.rootCa).find(({ caDigest }) => caDigest === issuerDigest);
  if (root === undefined)
    throw new SwarmError("PermissionDenied", `the state of node ${nodeId} lacks the root CA of its certificate`);
  const authority = await Authority.openStored({ clock, random }, root);
  const expiryMs = cluster.spec.nodeCertExpiryMs ?? DEFAULTS.nodeCertExpiryMs;
  const { certPem } = await authority.issue(csrPem, { nodeId, role: "manager", clusterId: cluster.id, expiryMs });
  return { certPem, caPem: nodeTrust(cluster.rootCa).rootsPem };
}
