// The variables that the managers store for a stack, and their limits.

import { exhausted, invalid } from "../../base/errors.ts";
import type { Meta } from "../../gen/objects.ts";
import { type StackEnvironment, VariableSet } from "../../gen/stack-variables.ts";

export type NormalizedStackEnvironment = StackEnvironment & { readonly meta: Meta };

export type VariableValues = Readonly<Record<string, string>>;

export const VARIABLES_BYTES_MAX: Readonly<Record<"stack" | "deployer" | "cluster", number>> = {
  stack: 64 * 1_024,
  deployer: 4 * 1_048_576,
  cluster: 16 * 1_048_576,
};

const VARIABLES_MAX = 1_000;
/** The names that a .env file can have. */
const NAME = /^(?!__proto__$)[\p{L}\p{N}_.[\]-]{1,255}$/u;

/** Returns the variables that are set and whose names pass. */
export function pickVariables(
  values: Readonly<Record<string, string | undefined>>,
  passes: (name: string) => boolean,
): VariableValues {
  return Object.fromEntries(
    Object.entries(values).flatMap(([name, value]) => (value !== undefined && passes(name) ? [[name, value]] : [])),
  );
}

/** Whether the variable describes a checkout instead of a stack, and so is never stored. */
export function isAboutCheckout(name: string): boolean {
  return /^(PWD|COMPOSE_(PROJECT_NAME|FILE|PROFILES|PATH_SEPARATOR|ENV_FILES|DISABLE_ENV_FILE))$/.test(name);
}

/** Throws InvalidArgument or ResourceExhausted. An invalid name is not quoted, because it may be a mistyped value. */
export function checkVariables(values: VariableValues): void {
  const entries = Object.entries(values);
  for (const [name, value] of entries) {
    if (!NAME.test(name)) throw invalid('invalid variable name: use at most 255 letters, digits, "_", "." and "-"');
    if (isAboutCheckout(name)) throw invalid(`${name} describes a checkout and cannot be stored: set it in the shell`);
    if (value.includes("\0")) throw invalid(`invalid value of ${name}: it has a NUL character`);
  }
  if (entries.length > VARIABLES_MAX || VariableSet.encode({ values }).finish().length > VARIABLES_BYTES_MAX.stack)
    throw exhausted(`a stack stores at most ${VARIABLES_MAX} variables and 64 KiB: use secrets for large values`);
}
