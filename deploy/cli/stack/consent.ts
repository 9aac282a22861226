// What a Compose file may do on the CLI's host and in builds: the `--allow` values that give consent, and the strict
// checks that apply without it.

import type { Command } from "commander";
import { SwarmError } from "../../../proto/base/errors.ts";
import type { Allowance } from "../../../proto/model/service/privileges.ts";
import { STRICT_VARIABLE, type StrictCheck, parseStrict, strictError } from "../../../proto/model/strict.ts";
import { type Context, warn } from "../context.ts";
import { collect } from "../options.ts";

/** The names are those of `docker buildx bake --allow`. */
export const BUILD_PRIVILEGES = ["network.host", "security.insecure", "ssh"] as const;
export const READ_PREFIX = "fs.read=";

export type BuildPrivilege = (typeof BUILD_PRIVILEGES)[number];
export type Consent = Allowance | BuildPrivilege | `${typeof READ_PREFIX}${string}`;

export interface ConsentOptions {
  readonly allow?: readonly Consent[];
  readonly strict?: readonly string[];
}

/** `--allow` takes `names` and paths. */
export function addConsentOptions(command: Command, names: readonly Consent[]): Command {
  const all = [...names, `${READ_PREFIX}PATH`];
  const consentOf = (word: string): Consent => {
    if (word.startsWith(READ_PREFIX) && word !== READ_PREFIX) return `${READ_PREFIX}${word.slice(READ_PREFIX.length)}`;
    const name = names.find((each) => each === word);
    if (name === undefined) throw new SwarmError("InvalidArgument", `it must be one of ${all.join(", ")}`);
    return name;
  };
  return command
    .option(
      "--allow <list>",
      `Allow what the Compose file requests ("${all.join('", "')}")`,
      (text: string, previous: readonly Consent[] | undefined) => [
        ...(previous ?? []),
        ...text.split(",").map(consentOf),
      ],
    )
    .option("--strict <list>", `Turn on strict security checks, or "all" (also ${STRICT_VARIABLE})`, collect);
}

/** Warns, or throws under the strict check. `problem` names the thing and the fix. */
export type Objection = (check: StrictCheck, problem: string) => void;

/** Throws InvalidArgument for an unknown check. */
export function objectionOf(context: Context, { strict = [] }: ConsentOptions): Objection {
  const checks = parseStrict([...strict, context.env[STRICT_VARIABLE] ?? ""]);
  return (check, problem) => {
    if (checks.has(check)) throw strictError(check, problem);
    warn(context, `WARNING: ${problem}`);
  };
}
