// Handles a host that is already a node of this cluster. It gets the labels, but its role and availability never change.

import { SwarmError, isSwarmError, preconditionError } from "../../../../../proto/base/errors.ts";
import { asWarning } from "../../../../../proto/base/warning.ts";
import { nodeName } from "../../../../../proto/model/node.ts";
import { type NormalizedNode, normalizeNode } from "../../../../../proto/model/objects.ts";
import { type OperationClient, reportLabeled } from "../../../operation.ts";
import { changeNode } from "../change.ts";
import { addressFlags, settingNames } from "./join.ts";
import { CALL_MS, type Run, clusterStep } from "./steps.ts";

/** Throws if the node was removed from the cluster, or has another role or availability than requested. */
export async function checkMember({ client, onProgress, request }: Run, nodeId: string): Promise<void> {
  const node = await storedNode(client, nodeId);
  const names = settingNames(request);
  const differences = (["role", "availability"] as const)
    .filter((setting) => request[setting] !== undefined && request[setting] !== node.spec[setting])
    .map((setting) => `--${setting} ${names[setting]}`);
  if (differences.length > 0)
    throw preconditionError(
      `the host is already node ${nodeName(node)}, with other settings; to change them, run "tsswarm node update ${differences.join(" ")} ${nodeId}"`,
    );
  onProgress({ kind: "already-member", nodeId });
  if (addressFlags(request).length > 0)
    reportLabeled(onProgress, [
      asWarning("node-keeps-setup", "the node keeps its addresses, because the address flags apply only when it joins"),
    ]);
}

async function storedNode(client: OperationClient, nodeId: string): Promise<NormalizedNode> {
  const control = await client.control();
  try {
    return normalizeNode(await control.getNode({ ref: nodeId }, { signal: client.signal, timeoutMs: CALL_MS }));
  } catch (error) {
    if (!isSwarmError(error, "NotFound")) throw error;
    const message = `the host was node ${nodeId}, which was removed from this cluster; run "tsswarm swarm leave --force" on it`;
    throw new SwarmError("FailedPrecondition", message, { cause: error });
  }
}

export async function labelMember(run: Run, nodeId: string): Promise<void> {
  const { labels } = run.request;
  if (labels === undefined) return;
  await clusterStep(run, "label", (limited) =>
    changeNode(limited, { ref: nodeId }, ({ spec }) =>
      Object.entries(labels).every(([key, value]) => spec.labels[key] === value)
        ? undefined
        : { labels: { ...spec.labels, ...labels } },
    ),
  );
}
