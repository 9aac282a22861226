// `tsswarm node promote` and `demote`. They set the desired role, which the managers and the node then apply.

import { NodeRole } from "../../../proto/gen/specs.ts";
import { HELD_KEY_ADVICE } from "../../../proto/model/ca-rotation.ts";
import { isBehindNat } from "../../../proto/model/network/nat.ts";
import { type Context, print, warn } from "../context.ts";
import { forEachRef } from "../refs.ts";
import { changeNode } from "./change.ts";

const ROLE_CHANGES = {
  manager: {
    role: NodeRole.MANAGER,
    already: (ref: string) => `Node ${ref} is already a manager.`,
    done: (ref: string) => `Node ${ref} promoted to a manager in the swarm.`,
  },
  worker: {
    role: NodeRole.WORKER,
    already: (ref: string) => `Node ${ref} is already a worker.`,
    done: (ref: string) => `Manager ${ref} demoted in the swarm.`,
  },
} as const;

/** Changes the nodes in order. A failure is reported and does not stop the others. */
export async function changeRoles(
  context: Context,
  refs: readonly string[],
  wanted: "manager" | "worker",
): Promise<void> {
  const { already, done, role } = ROLE_CHANGES[wanted];
  await forEachRef(context, refs, async (ref) => {
    const { isChanged, node, warnings } = await changeNode(context, { ref, warns: true }, ({ spec }) =>
      spec.role === role ? undefined : { role },
    );
    for (const warning of warnings) warn(context, `WARNING: ${warning}`);
    if (isBehindNat(node) && wanted === "manager")
      warn(
        context,
        `WARNING: ${ref} is behind NAT, and becomes a manager only if the other managers can reach the address that it advertises. If they cannot, demote it, or rejoin it with --advertise-addr PUBLIC-IP.`,
      );
    print(context, isChanged ? done(ref) : already(ref));
    if (isChanged && wanted === "worker") warn(context, `Node ${ref} ${HELD_KEY_ADVICE}`);
  });
}
