// Changes a node's settings.

import { notFound } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import { NodeRole, NodeSpec_Availability } from "../../../../proto/gen/specs.ts";
import { isBehindNat } from "../../../../proto/model/network/nat.ts";
import { type OnProgress, type OperationClient, reportLabeled, reportWarnings } from "../../operation.ts";
import { changeNode } from "./change.ts";
import { drainWarnings } from "./drain.ts";

export interface NodeUpdate {
  readonly ref: string;
  readonly availability?: NodeSpec_Availability | undefined;
  readonly role?: NodeRole | undefined;
  readonly labelAdd?: Readonly<Record<string, string>>;
  readonly labelRm?: readonly string[];
  readonly relay?: boolean;
}

export async function updateNode(client: OperationClient, request: NodeUpdate, onProgress: OnProgress): Promise<void> {
  const { availability, ref, relay, role } = request;
  const ofDrain = availability === NodeSpec_Availability.DRAIN ? await drainWarnings(client, { refs: [ref] }) : [];
  const { warnings } = await changeNode(client, { ref, warns: true }, ({ spec }) => ({
    labels: changedLabels(spec.labels, request),
    availability: availability ?? spec.availability,
    role: role ?? spec.role,
    relay,
    // Setting the availability clears an earlier forced drain.
    drainForce: availability === undefined && spec.drainForce,
    // The leader keeps it while the drain lasts. Sending it would retry failed moves.
    drainMovesVolumes: undefined,
  }));
  const others = warnings.filter((warning) => !ofDrain.includes(warning));
  reportWarnings(onProgress, ofDrain);
  reportLabeled(onProgress, others);
}

export function changedLabels(
  before: Readonly<Record<string, string>>,
  { labelAdd, labelRm = [] }: Pick<NodeUpdate, "labelAdd" | "labelRm">,
): Record<string, string> {
  const labels = { ...before };
  for (const key of labelRm) {
    if (!(key in labels)) throw notFound(`key ${key} doesn't exist in node's labels`);
    Reflect.deleteProperty(labels, key);
  }
  return { ...labels, ...labelAdd };
}

/** Sets the desired role, which the managers and the node then apply. Returns false if it was already set. */
export async function setNodeRole(
  client: OperationClient,
  { ref, role }: { readonly ref: string; readonly role: NodeRole },
  onProgress: OnProgress,
): Promise<boolean> {
  const { isChanged, node, warnings } = await changeNode(client, { ref, warns: true }, ({ spec }) =>
    spec.role === role ? undefined : { role },
  );
  reportLabeled(onProgress, warnings);
  if (isBehindNat(node) && role === NodeRole.MANAGER)
    reportLabeled(onProgress, [
      asWarning(
        "quorum",
        `${ref} is behind NAT, and becomes a manager only if the other managers can reach the address that it advertises. If they cannot, demote it, or rejoin it with --advertise-addr PUBLIC-IP.`,
      ),
    ]);
  return isChanged;
}
