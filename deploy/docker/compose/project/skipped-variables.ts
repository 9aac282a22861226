// Explains variables that Docker Compose would set but that are unset here, as they are for `docker stack`. Setting them
// would change the services of stacks that are already deployed.

import { isSwarmError } from "../../../../proto/base/errors.ts";
import type { Loss } from "../losses.ts";
import type { Files } from "../read-context.ts";

/** Captures the name in each line of a .env file that gives a value. */
export const DEFINITION: RegExp = /^[ \t]*(?:export[ \t]+)?([\w.-]+)[ \t]*[=:]/gm;

/**
 * Returns a function that gives the loss for an unset variable, if there is one. `dotEnv` is the file that Compose would
 * read. It is opened only if a variable is unset.
 */
export function skippedVariables(
  files: Files,
  dotEnv: { readonly path: string; readonly name: string } | undefined,
): (variable: string) => Loss | undefined {
  let defined: ReadonlySet<string | undefined> | undefined;
  return (variable) => {
    defined ??= new Set(dotEnv === undefined ? [] : namesIn(files, dotEnv.path));
    if (dotEnv !== undefined && defined.has(variable))
      return {
        setting: ".env",
        message: `a variable is set only in ${dotEnv.name}, which is not read: to use it, add --env-file ${dotEnv.name}, or deploy with "tsswarm up"`,
      };
    if (variable === "COMPOSE_PROJECT_NAME")
      return {
        setting: variable,
        message:
          "COMPOSE_PROJECT_NAME is not set under the rules of docker stack: export it, or write the stack's name",
      };
    return undefined;
  };
}

function namesIn(files: Files, path: string): readonly (string | undefined)[] {
  try {
    // Password managers provide .env as a pipe, and Python's virtual environments often have that name.
    return files.isRegular?.(path) === false
      ? []
      : Array.from(files.text(path).matchAll(DEFINITION), ([, name]) => name);
  } catch (error) {
    // The user did not ask for this file, so it must not fail the command.
    if (isSwarmError(error)) return [];
    throw error;
  }
}
