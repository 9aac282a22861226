// Applies a change to a user's specification. The managers validate the result.

import { invalid } from "../../../../proto/base/errors.ts";
import { User, UserLimits, UserRole } from "../../../../proto/gen/users.ts";
import { normalizeEndpoint } from "../../../../proto/model/users/endpoints.ts";
import { normalizeGrant } from "../../../../proto/model/users/normalize-grant.ts";
import { normalizeMatcher } from "../../../../proto/model/users/sso.ts";
import { type NormalizedUser, ROLE_NAMES, normalizeUser } from "../../../../proto/model/users/user.ts";

type Spec = NormalizedUser["spec"];

export const UNLIMITED = "unlimited";
export type Limit = number | typeof UNLIMITED;

export type List = "stack" | "allow" | "endpoint" | "sso";

const NORMALIZE: Readonly<Record<List, (text: string) => string>> = {
  stack: (text) => text,
  allow: normalizeGrant,
  endpoint: normalizeEndpoint,
  sso: normalizeMatcher,
};

/** Absent fields are unchanged. */
export type UserChange = { readonly [Name in `${List}${"" | "Add" | "Rm"}`]?: readonly string[] } & {
  readonly role?: UserRole;
  /** Ends a viewer's limit to stacks. */
  readonly allStacks?: boolean;
  readonly limitReplicas?: Limit;
  readonly limitCpu?: Limit;
  readonly limitMemory?: Limit;
  readonly limitVolumeSize?: Limit;
  readonly limitBackups?: Limit;
  readonly limitBuilds?: Limit;
  readonly excludeManagers?: boolean;
  readonly requireUserns?: boolean;
};

export function emptySpec(name: string): Spec {
  return normalizeUser(User.create({ spec: { name } })).spec;
}

/** Throws InvalidArgument if an entry to remove is missing, so that a typing error never leaves access in place. */
export function changedSpec(before: Spec, change: UserChange): Spec {
  const role = change.role ?? before.role;
  if (change.allStacks === true && (role !== UserRole.VIEWER || change.stackAdd !== undefined))
    throw invalid("--all-stacks applies only to viewers, and conflicts with --stack-add");
  const edited = (list: List, entries: readonly string[]): readonly string[] => {
    const removed = (change[`${list}Rm`] ?? []).map(NORMALIZE[list]);
    const missing = removed.find((entry) => !entries.includes(entry));
    if (missing !== undefined)
      throw invalid(
        `--${list}-rm ${missing}: user ${before.name} has ${entries.length === 0 ? "none" : `only ${entries.join(", ")}`}`,
      );
    const isDropped =
      list === "stack"
        ? role === UserRole.ADMIN || change.allStacks === true
        : list === "allow" && role !== UserRole.DEPLOYER;
    const kept = isDropped ? [] : entries;
    return [...kept.filter((entry) => !removed.includes(entry)), ...(change[list] ?? change[`${list}Add`] ?? [])];
  };
  const limits = role === UserRole.DEPLOYER ? before.limits : UserLimits.create();
  const capped = (given: Limit | undefined, stored: number | undefined): number | undefined =>
    given === UNLIMITED ? undefined : (given ?? stored);
  return {
    ...before,
    role,
    stacks: edited("stack", before.stacks),
    allow: edited("allow", before.allow),
    endpoints: edited("endpoint", before.endpoints),
    sso: edited("sso", before.sso),
    limits: {
      replicas: capped(change.limitReplicas, limits.replicas),
      nanoCpus: capped(change.limitCpu, limits.nanoCpus),
      memoryBytes: capped(change.limitMemory, limits.memoryBytes),
      volumeBytes: capped(change.limitVolumeSize, limits.volumeBytes),
      backups: capped(change.limitBackups, limits.backups),
      builds: capped(change.limitBuilds, limits.builds),
      excludeManagers: change.excludeManagers ?? limits.excludeManagers,
      requireUserns: change.requireUserns ?? limits.requireUserns,
    },
  };
}

export function parseRole(text: string): UserRole {
  const role = Object.values(UserRole).find((each) => ROLE_NAMES[each] === text);
  if (role === undefined) throw invalid("expected viewer, deployer or admin");
  return role;
}

/** Rejects 0, which means "unlimited" for a service but reads as "nothing" here. */
export function limitParser(parse: (text: string) => number): (text: string) => Limit {
  return (text) => {
    const value = text === UNLIMITED ? text : parse(text);
    if (value === 0) throw invalid(`expected more than 0, or "${UNLIMITED}"`);
    return value;
  };
}
