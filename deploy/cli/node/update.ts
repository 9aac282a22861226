// `tsswarm node update`.

import { SwarmError } from "../../../proto/base/errors.ts";
import { NodeRole, NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import { ENCRYPTION } from "../../../proto/model/network/features.ts";
import { type Context, print, warn } from "../context.ts";
import { requireFeature } from "../../client/compatibility.ts";
import { labelsOf } from "../options.ts";
import { availabilityOf } from "../swarm/swarm.ts";
import { changeNode } from "./change.ts";
import { drainWarnings } from "./drain.ts";

export async function updateNode(
  context: Context,
  ref: string,
  options: {
    readonly availability?: string;
    readonly labelAdd?: readonly string[];
    readonly labelRm?: readonly string[];
    readonly relay?: boolean;
    readonly role?: string;
  },
): Promise<void> {
  const availability = options.availability === undefined ? undefined : availabilityOf(options.availability);
  const role = options.role === undefined ? undefined : roleOf(options.role);
  if (options.relay === true) await requireFeature(context, ENCRYPTION);
  const added = labelsOf(options.labelAdd);
  const ofDrain =
    availability === NodeSpec_Availability.DRAIN ? await drainWarnings(context, [ref], { force: false }) : [];
  const { warnings } = await changeNode(context, { ref, warns: true }, ({ spec }) => {
    const labels = { ...spec.labels };
    for (const key of options.labelRm ?? []) {
      if (!(key in labels)) throw new SwarmError("NotFound", `key ${key} doesn't exist in node's labels`);
      Reflect.deleteProperty(labels, key);
    }
    return {
      labels: { ...labels, ...added },
      availability: availability ?? spec.availability,
      role: role ?? spec.role,
      relay: options.relay,
      // Setting the availability clears an earlier forced drain.
      drainForce: availability === undefined && spec.drainForce,
      // The leader keeps it while the drain lasts. Sending it would retry failed moves.
      drainMovesVolumes: undefined,
    };
  });
  for (const warning of ofDrain) warn(context, warning);
  for (const warning of warnings) if (!ofDrain.includes(warning)) warn(context, `WARNING: ${warning}`);
  print(context, ref);
}

export function roleOf(text: string): NodeRole {
  if (text === "worker") return NodeRole.WORKER;
  if (text === "manager") return NodeRole.MANAGER;
  throw new SwarmError("InvalidArgument", `invalid role "${text}", only worker and manager are supported`);
}
