// How handlers restrict viewers and deployers, once their role permits the call (calls.ts).

import { assert } from "../../base/assert.ts";
import { SwarmError, preconditionError } from "../../base/errors.ts";
import { UserRole, type UserSpec } from "../../gen/users.ts";
import { matchesStack } from "./stacks.ts";
import { type NormalizedUser, ROLE_NAMES } from "./user.ts";

/** A PermissionDenied error. `what` continues "user ci (deployer) ...", and is also in the details. */
export function denied({ spec }: NormalizedUser, what: string): SwarmError {
  return new SwarmError("PermissionDenied", `user ${spec.name} (${ROLE_NAMES[spec.role]}) ${what}`, {
    details: { what },
  });
}

/** The caller of an authorized call, if that is a viewer or deployer. Undefined for callers with full access. */
export function limitedUser(context: {
  readonly caller: { readonly kind: string };
  readonly user?: NormalizedUser;
}): NormalizedUser | undefined {
  if (context.caller.kind !== "user") return undefined;
  assert(context.user !== undefined, "a user's call is authorized before it is handled");
  return context.user.spec.role === UserRole.ADMIN ? undefined : context.user;
}

/** Whether the user sees only their stacks and what those may use. A viewer without stacks sees every object. */
export function isLimitedToStacks({ spec }: NormalizedUser): boolean {
  return spec.role === UserRole.DEPLOYER || (spec.role === UserRole.VIEWER && spec.stacks.length > 0);
}

/** Throws FailedPrecondition if the change lets a user with stacks see all of them, as a viewer without any does. */
export function checkStillLimited(before: UserSpec, { name, role, stacks }: UserSpec): void {
  if (role === UserRole.VIEWER && stacks.length === 0 && before.stacks.length > 0)
    throw preconditionError(
      `without stacks, viewer ${name} would see every stack: keep one, remove the user, or confirm with \`tsswarm user update --role viewer --all-stacks ${name}\``,
    );
}

/** `stack` is undefined for an object outside any stack. */
export function ownsStack({ spec }: NormalizedUser, stack: string | undefined): boolean {
  if (spec.role === UserRole.ADMIN) return true;
  return spec.role === UserRole.DEPLOYER && stack !== undefined && matchesStack(spec.stacks, stack);
}

/** Throws PermissionDenied unless the user owns the stack. */
export function requireStack(user: NormalizedUser, stack: string | undefined): void {
  if (ownsStack(user, stack)) return;
  if (stack === undefined || stack === "")
    throw denied(user, "has no access to objects outside a stack: that requires the admin role");
  const fix = `tsswarm user update --stack-add ${stack} ${user.spec.name}`;
  throw denied(user, `has no access to stack ${stack}; an admin can grant it with \`${fix}\``);
}
