// Finds what the caller of a route may know of.

import type { GroupManager } from "../../../../manager/index.ts";
import { unavailable } from "../../../../proto/base/errors.ts";
import { limitedUser } from "../../../../proto/model/users/permissions.ts";
import type { CallContext } from "../../../../proto/rpc/caller.ts";

export type Scopes = Pick<GroupManager["users"], "scopeOf">;
export type Scope = NonNullable<ReturnType<Scopes["scopeOf"]>>;

/** Undefined for a caller who may know of every object. */
export function callerScope(
  context: CallContext,
  { manager }: { readonly manager: () => { readonly users: Scopes } | undefined },
): Scope | undefined {
  const user = limitedUser(context);
  if (user === undefined) return undefined;
  const users = manager()?.users;
  if (users === undefined) throw unavailable("this node is no longer a manager");
  return users.scopeOf(user);
}
