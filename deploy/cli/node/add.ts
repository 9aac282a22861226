// `tsswarm node add`: turns the flags into a request, and prints the steps.

import { never } from "../../../proto/base/assert.ts";
import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import { parseDuration, printBytes } from "../../../proto/base/units.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import { NodeRole } from "../../../proto/gen/specs.ts";
import { addNode } from "../../client/operations/node/add/add.ts";
import { ADD_STEP_TITLES, type AddNodeProgress } from "../../client/operations/node/add/request.ts";
import { type Context, print } from "../context.ts";
import { labelsOf } from "../options.ts";
import { printing } from "../progress.ts";
import { availabilityOf } from "../swarm/swarm.ts";
import type { AddOptions } from "./add-options.ts";
import { roleOf } from "./update.ts";

export async function addHost(context: Context, host: string, options: AddOptions): Promise<void> {
  const { availability, label, role, timeout, ...rest } = options;
  const request = {
    ...rest,
    host,
    role: role === undefined ? undefined : roleOf(role),
    availability: availability === undefined ? undefined : availabilityOf(availability),
    labels: label && labelsOf(label),
    timeoutMs: parseDuration(timeout),
    credentialEnv: context.env,
  };
  const show = (event: AddNodeProgress): void => print(context, progressLine(event));
  const node = await addNode(context, request, printing(context, show));
  for (const note of node.notes) print(context, detail(asWarning("network-trouble", `Note: ${note}`)));
  const roleName = node.role === NodeRole.MANAGER ? "manager" : "worker";
  print(context, `Node ${sanitizeLine(node.name)} (${node.nodeId}) is ready as a ${roleName}.`);
}

function progressLine(event: AddNodeProgress): string {
  switch (event.kind) {
    case "step":
      return ADD_STEP_TITLES[event.step];
    case "installation-found":
      return detail(
        event.isFinished ? `tsswarm ${event.version} is already installed` : "An installation is unfinished",
      );
    case "uploading":
      return detail(`tsswarm ${event.version} for ${event.architecture}, ${printBytes(event.sizeBytes)}`);
    case "already-member":
      return detail(`Already in this cluster as node ${event.nodeId}`);
    case "joined":
      return detail(`Joined as node ${event.nodeId}`);
    default:
      return never(event);
  }
}

/** A result of the current step, indented below its title. */
function detail(text: string): string {
  return `  ${sanitizeLine(text)}`;
}
