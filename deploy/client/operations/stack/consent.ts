// What a Compose file may do on this host and in builds: the `--allow` values that give consent, and the strict
// checks that apply without it.

import { asWarning } from "../../../../proto/base/warning.ts";
import type { OnProgress } from "../../operation.ts";
import type { Privilege } from "../../../../proto/model/service/privileges.ts";
import { type StrictCheck, parseStrict, strictError } from "../../../../proto/model/strict.ts";

/** The names are those of `docker buildx bake --allow`. */
export const BUILD_PRIVILEGES = ["network.host", "security.insecure", "ssh"] as const;
export const READ_PREFIX = "fs.read=";

export type BuildPrivilege = (typeof BUILD_PRIVILEGES)[number];
export type Consent = Privilege | BuildPrivilege | `${typeof READ_PREFIX}${string}`;

export interface ConsentOptions {
  readonly allow?: readonly Consent[] | undefined;
  /** The checks that reject what `allow` lacks. The others only warn. Default: all. */
  readonly strict?: readonly string[] | undefined;
}

/** Warns, or throws under the strict check. `problem` names the thing and the fix. */
export type Objection = (check: StrictCheck, problem: string) => void;

/** Throws InvalidArgument for an unknown check. */
export function objectionOf({ strict = ["all"] }: ConsentOptions, onProgress: OnProgress): Objection {
  const checks = parseStrict(strict);
  return (check, problem) => {
    if (checks.has(check)) throw strictError(check, problem);
    onProgress({ kind: "warning", message: asWarning("strict-check-off", `WARNING: ${problem}`) });
  };
}
