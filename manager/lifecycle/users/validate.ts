// Validates a user's specification and returns the form in which it is stored. Pure.

import { SwarmError, exhausted } from "../../../proto/base/errors.ts";
import { UINT32_MAX } from "../../../proto/base/integer.ts";
import { UserLimits, UserRole, UserSpec } from "../../../proto/gen/users.ts";
import { endpointHosts, normalizeEndpoint } from "../../../proto/model/users/endpoints.ts";
import { userNameProblem } from "../../../proto/model/users/name.ts";
import { normalizeGrant } from "../../../proto/model/users/normalize-grant.ts";
import { normalizeMatcher } from "../../../proto/model/users/sso.ts";
import { LIMITED_VIEWERS } from "../../../proto/model/users/stacks.ts";
import { type NormalizedUser, ROLE_NAMES } from "../../../proto/model/users/user.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import {
  type Field,
  checkEnum,
  checkList,
  checkNumber,
  fieldError,
  invalidField,
} from "../../mechanisms/validation/fields.ts";
import { NAME_MAX, checkName } from "../../mechanisms/validation/names.ts";

const STACKS_MAX = 100;
const GRANTS_MAX = 200;
const MATCHERS_MAX = 100;
const ENDPOINTS_MAX = 16;
/** Over all users, because every manager's certificate names them all. */
const ENDPOINT_HOSTS_MAX = 64;

/** A lone "*" would include every stack that an admin ever deploys. */
const STACK_PATTERN = /^[a-zA-Z0-9][\w.-]*\*$/;

/** Throws InvalidArgument. */
export function validUserSpec(given: UserSpec | undefined): NormalizedUser["spec"] {
  const { allow, endpoints, limits = UserLimits.create(), name, role, sso, stacks } = given ?? UserSpec.create();
  const problem = userNameProblem(name);
  if (problem !== undefined) throw invalidField({ path: "name", value: name }, problem);
  checkEnum({ path: "role", value: role }, UserRole);
  checkList({ path: "stacks", value: stacks }, STACKS_MAX, checkStack);
  checkList({ path: "allow", value: allow }, GRANTS_MAX, ({ value }) => normalizeGrant(value));
  checkList({ path: "endpoints", value: endpoints }, ENDPOINTS_MAX, ({ value }) => normalizeEndpoint(value));
  checkList({ path: "sso", value: sso }, MATCHERS_MAX, ({ value }) => normalizeMatcher(value));
  const caps = (["replicas", "nanoCpus", "memoryBytes", "volumeBytes", "backups", "builds"] as const).flatMap((key) => {
    const value = limits[key];
    const max = ["replicas", "backups", "builds"].includes(key) ? UINT32_MAX : Number.MAX_SAFE_INTEGER;
    if (value !== undefined) checkNumber({ path: `limits.${key}`, value }, { min: 1, max });
    return value ?? [];
  });
  if (role === UserRole.DEPLOYER && stacks.length === 0)
    throw fieldError("stacks", `deployer ${name} needs at least one stack: specify one, or choose another role`);
  if (role === UserRole.ADMIN && stacks.length > 0)
    throw fieldError("role", "stacks apply only to deployers and viewers, but the role is admin");
  if (role !== UserRole.DEPLOYER && (allow.length + caps.length > 0 || limits.excludeManagers || limits.requireUserns))
    throw fieldError("role", `grants and limits apply only to deployers, but the role is ${ROLE_NAMES[role]}`);
  return {
    name,
    role,
    stacks: [...new Set(stacks)],
    allow: [...new Set(allow.map(normalizeGrant))],
    limits,
    endpoints: [...new Set(endpoints.map(normalizeEndpoint))],
    sso: [...new Set(sso.map(normalizeMatcher))],
  };
}

/** Throws FailedPrecondition while a manager would ignore a viewer's stacks. */
export function requireViewerLimit(tx: WriteTx, { role, stacks }: UserSpec): void {
  if (role === UserRole.VIEWER && stacks.length > 0) tx.require(LIMITED_VIEWERS);
}

/** Call after writing a user. Throws ResourceExhausted, which undoes the write. */
export function checkEndpointTotal({ users }: ReadTx): void {
  if (endpointHosts(users.all().map(({ spec }) => spec)).size <= ENDPOINT_HOSTS_MAX) return;
  throw exhausted(
    `the endpoints of all users may name at most ${ENDPOINT_HOSTS_MAX} hosts: reuse a host, or remove an endpoint first`,
  );
}

/** Throws AlreadyExists. */
export function checkMatchersUnique({ users }: ReadTx, { name, sso }: UserSpec): void {
  for (const matcher of sso) {
    const other = users.byMatcher(matcher).find(({ spec }) => spec.name !== name)?.spec.name;
    if (other !== undefined)
      throw new SwarmError(
        "AlreadyExists",
        `${matcher} already signs in as user ${other}; remove it there first with \`tsswarm user update --sso-rm\``,
      );
  }
}

function checkStack(field: Field<string>): void {
  if (!field.value.includes("*")) checkName(field);
  else if (field.value.length > NAME_MAX || !STACK_PATTERN.test(field.value))
    throw invalidField(field, "a pattern is the beginning of a stack name followed by one *, such as 'pr-*'");
}
