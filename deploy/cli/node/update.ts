// `tsswarm node update`, `promote` and `demote`.

import { invalid } from "../../../proto/base/errors.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import { NodeRole } from "../../../proto/gen/specs.ts";
import { HELD_KEY_ADVICE } from "../../../proto/model/ca-rotation.ts";
import { type NodeUpdate, setNodeRole, updateNode } from "../../client/operations/node/update.ts";
import { type Context, print, warn } from "../context.ts";
import { labelsOf } from "../options.ts";
import { printing } from "../progress.ts";
import { forEachRef } from "../refs.ts";
import { availabilityOf } from "../swarm/swarm.ts";

interface Options extends Pick<NodeUpdate, "labelRm" | "relay"> {
  readonly availability?: string;
  readonly labelAdd?: readonly string[];
  readonly role?: string;
}

export async function update(context: Context, ref: string, options: Options): Promise<void> {
  const availability = options.availability === undefined ? undefined : availabilityOf(options.availability);
  const role = options.role === undefined ? undefined : roleOf(options.role);
  const labelAdd = labelsOf(options.labelAdd);
  await updateNode(context, { ...options, ref, availability, role, labelAdd }, printing(context));
  print(context, ref);
}

/** Changes the nodes in order. A failure is reported and does not stop the others. */
export function changeRoles(context: Context, refs: readonly string[], role: "manager" | "worker"): Promise<void> {
  return forEachRef(context, refs, async (ref) => {
    const isChanged = await setNodeRole(context, { ref, role: roleOf(role) }, printing(context));
    if (!isChanged) print(context, `Node ${ref} is already a ${role}.`);
    else if (role === "manager") print(context, `Node ${ref} promoted to a manager in the swarm.`);
    else {
      print(context, `Manager ${ref} demoted in the swarm.`);
      warn(context, asWarning("node-held-ca-key", `Node ${ref} ${HELD_KEY_ADVICE}`));
    }
  });
}

export function roleOf(text: string): NodeRole {
  if (text === "worker") return NodeRole.WORKER;
  if (text === "manager") return NodeRole.MANAGER;
  throw invalid(`invalid role "${text}", only worker and manager are supported`);
}
