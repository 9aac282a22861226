// The variables that a release was rendered with, and those of them that become a stack's first stored variables.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { Rendering, StoredSource } from "../../../../proto/gen/stack-versions.ts";
import {
  type VariableValues,
  isAboutCheckout,
  pickVariables,
} from "../../../../proto/model/service/stack-variables.ts";
import { own } from "../../../docker/compose/location.ts";
import type { PreparedStack } from "../stack/prepare.ts";
import { encodeSource, inOrder } from "../stack/stored-source.ts";

/** Every shell has its own values of these, so storing them would lock out other users. */
const OF_THE_SHELL = /^(HOME|USERPROFILE|USER|LOGNAME|HOSTNAME|PATH|OLDPWD|SHELL|TERM|TMPDIR|SSH_AUTH_SOCK)$/;

export function sourceOf({ source }: PreparedStack): StoredSource | undefined {
  return source && StoredSource.decode(source);
}

export function withRendering(source: StoredSource, { dotEnv, stored, values, ...rest }: Rendering): Uint8Array {
  const variables = source.variables.map(({ name }) => ({ name, isSet: own(values, name) !== undefined }));
  const rendering = {
    ...rest,
    values: inOrder(values),
    dotEnv: dotEnv && { values: inOrder(dotEnv.values) },
    stored: stored && { values: inOrder(stored.values) },
  };
  return encodeSource({ ...source, variables, rendering });
}

/** Throws FailedPrecondition if a variable that is not among the `replaced` was deployed with two values. */
export function adoptedVariables({ dotEnv, values }: Rendering, replaced: readonly string[] = []): VariableValues {
  const inFile = dotEnv?.values ?? {};
  const used = pickVariables(values, (name) => !OF_THE_SHELL.test(name));
  const all = pickVariables({ ...used, ...inFile }, (name) => !isAboutCheckout(name));
  const twice = Object.keys(all).filter(
    (name) => (own(used, name) ?? all[name]) !== all[name] && !replaced.includes(name),
  );
  if (twice.length === 0) return all;
  throw preconditionError(
    `${twice.join(", ")} had one value for interpolation and another in .env: set them with "tsswarm env set", or use "tsswarm env import"`,
  );
}

/** For a release that recorded no values. Undefined if it had a variable that is not stored. */
export function assumedRendering(
  { localInputs, variables }: StoredSource,
  stored: VariableValues,
): Rendering | undefined {
  if (variables.some(({ isSet, name }) => isSet && own(stored, name) === undefined)) return undefined;
  const wasUnset = (name: string): boolean => variables.some((each) => each.name === name && !each.isSet);
  const values = pickVariables(stored, (name) => !wasUnset(name));
  const dotEnv = localInputs.some(({ kind }) => kind === "env_file") ? { values: stored } : undefined;
  return Rendering.create({ values, dotEnv });
}

/** Whether anything in the release can depend on a variable. */
export function usesVariables({ localInputs, variables }: StoredSource): boolean {
  return variables.length > 0 || localInputs.some(({ kind }) => kind !== "build" && kind !== "bind");
}
