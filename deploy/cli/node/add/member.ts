// Handles a host that is already a node of this cluster. It gets the labels, but its role and availability never change.

import { SwarmError, isSwarmError, preconditionError } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import { type NormalizedNode, normalizeNode } from "../../../../proto/model/objects.ts";
import { changeNode } from "../../../client/operations/node/change.ts";
import { type Context, warn } from "../../context.ts";
import { labelsOf } from "../../options.ts";
import { availabilityOf } from "../../swarm/swarm.ts";
import { roleOf } from "../update.ts";
import { type AddOptions, addressFlags } from "./options.ts";
import { CALL_MS, clusterStep, detail } from "./steps.ts";

/** Throws if the node was removed from the cluster, or contradicts the flags. */
export async function checkMember(context: Context, nodeId: string, options: AddOptions): Promise<void> {
  const node = await storedNode(context, nodeId);
  const { availability, role } = options;
  const differences = [
    ...(role === undefined || roleOf(role) === node.spec.role ? [] : [`--role ${role}`]),
    ...(availability === undefined || availabilityOf(availability) === node.spec.availability
      ? []
      : [`--availability ${availability}`]),
  ];
  if (differences.length > 0)
    throw preconditionError(
      `the host is already node ${nodeName(node)}, with other settings; to change them, run "tsswarm node update ${differences.join(" ")} ${nodeId}"`,
    );
  detail(context, `Already in this cluster as node ${nodeId}`);
  if (addressFlags(options).length > 0)
    warn(
      context,
      asWarning(
        "node-keeps-setup",
        "WARNING: the node keeps its addresses, because the address flags apply only when it joins",
      ),
    );
}

async function storedNode(context: Context, nodeId: string): Promise<NormalizedNode> {
  const control = await context.control();
  try {
    return normalizeNode(await control.getNode({ ref: nodeId }, { signal: context.signal, timeoutMs: CALL_MS }));
  } catch (error) {
    if (!isSwarmError(error, "NotFound")) throw error;
    const message = `the host was node ${nodeId}, which was removed from this cluster; run "tsswarm swarm leave --force" on it`;
    throw new SwarmError("FailedPrecondition", message, { cause: error });
  }
}

export async function labelMember(context: Context, nodeId: string, options: AddOptions): Promise<void> {
  if (options.label === undefined) return;
  const labels = labelsOf(options.label);
  await clusterStep(context, "label", (limited) =>
    changeNode(limited, { ref: nodeId }, ({ spec }) =>
      Object.entries(labels).every(([key, value]) => spec.labels[key] === value)
        ? undefined
        : { labels: { ...spec.labels, ...labels } },
    ),
  );
}
