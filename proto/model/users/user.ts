// The stored form of a user, and the name by which clients verify a manager.

import { Meta } from "../../gen/objects.ts";
import { type User, type UserCa, UserLimits, UserRole, UserSpec } from "../../gen/users.ts";

/** Every manager's certificate for users has this name, so that clients can verify it at any address. */
export const USER_SERVER_NAME = "tsswarm-manager";
export const USER_CA_NAME = "tsswarm-user-ca";

export type NormalizedUser = User & {
  readonly meta: Meta;
  readonly spec: UserSpec & { readonly limits: UserLimits };
};

export type NormalizedUserCa = UserCa & { readonly meta: Meta };

/** Stands for the caller in `user inspect`. No user has this name. */
export const SELF = "self";

export const DEFAULT_LIFETIME_DAYS = 90;

export const ROLE_NAMES: Readonly<Record<UserRole, string>> = {
  [UserRole.VIEWER]: "viewer",
  [UserRole.DEPLOYER]: "deployer",
  [UserRole.ADMIN]: "admin",
};

/** The name under which a caller is recorded and limited. Several may share one user through single sign-on. */
export function callerName({ person, spec }: NormalizedUser): string {
  return person === "" ? spec.name : `${person} as ${spec.name}`;
}

/** Whether a filter's value is the recorded name, or one of the two parts that `callerName` joined. */
export function isCallerNamed(value: string): (name: string) => boolean {
  return (name) => name === value || name.split(" as ").includes(value);
}

/** How events and history name a user. Authors on the local sockets never end this way. */
export function userAuthor(name: string): string {
  return `${name} (user)`;
}

/** Splits "ci (user)" or "root on m1" into the caller's name and, for a local caller, their node. */
export function splitAuthor(author: string): { readonly user: string; readonly node: string } {
  const [, user = author, node = ""] = /^(.*) (?:\(user\)|on (\S+))$/.exec(author) ?? [];
  return { user, node };
}

export function normalizeUser(user: User): NormalizedUser {
  const spec = user.spec ?? UserSpec.create();
  return { ...user, meta: user.meta ?? Meta.create(), spec: { ...spec, limits: spec.limits ?? UserLimits.create() } };
}

export type UserStatus = "active" | "expired" | "suspended" | "unconfirmed";

export function userStatus({ credentials, spec, suspended, unconfirmed }: NormalizedUser, nowMs: number): UserStatus {
  if (suspended) return unconfirmed ? "unconfirmed" : "suspended";
  return spec.sso.length > 0 || credentials.some(({ expiresAtMs }) => expiresAtMs > nowMs) ? "active" : "expired";
}
