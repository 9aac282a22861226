// Finds out which cluster a connection reaches, and as which user. Both calls need a quorum.

import { isSwarmError } from "../../../../proto/base/errors.ts";
import { type NormalizedUser, ROLE_NAMES, normalizeUser } from "../../../../proto/model/users/user.ts";
import type { ViewContext } from "../handlers.ts";

export interface Identity {
  readonly clusterId: string;
  readonly user: string;
  /** Empty for full access without a user. */
  readonly role: string;
  /** Differs if the same calls may return other data. */
  readonly key: string;
}

/** With `known`, which an earlier call on this connection returned, one RPC is enough. */
export async function identify(
  control: ViewContext["control"],
  signal: AbortSignal,
  known?: Identity,
): Promise<Identity> {
  const isUser = known !== undefined && known.role !== "";
  const clusterId = isUser ? known.clusterId : (await control.getCluster({}, { signal })).id;
  const root = { clusterId, user: "root", role: "", key: clusterId };
  if (known !== undefined && !isUser) return root;
  const user = await currentUser(control, signal);
  if (user === undefined) return root;
  const { id, spec } = user;
  const key = JSON.stringify([clusterId, id, spec.role, spec.stacks, spec.allow]);
  return { clusterId, user: spec.name, role: ROLE_NAMES[spec.role], key };
}

/** Returns undefined for full access without a user. */
export async function currentUser(
  control: ViewContext["control"],
  signal: AbortSignal,
): Promise<NormalizedUser | undefined> {
  try {
    const user = await control.getCurrentUser({}, { signal });
    return user.spec && normalizeUser(user);
  } catch (error) {
    if (isSwarmError(error, "NotFound")) return undefined;
    throw error;
  }
}
