// What the daemon's flags leave unprotected. It is logged once, at startup.

import type { StrictCheck } from "../../../proto/model/strict.ts";
import type { DaemonOptions } from "./options.ts";

/** Defaults that no single command could warn about. */
const DEFAULT_RISKS: readonly (readonly [StrictCheck, string])[] = [
  ["exec-arguments", "events store the arguments of exec commands"],
  ["link-local", "containers can reach link-local addresses, such as a cloud's metadata service"],
  ["pids-limit", "a container without a limit can use all process IDs"],
];

export function securityWarnings({ api, strict }: Pick<DaemonOptions, "api" | "strict">): readonly string[] {
  const off = DEFAULT_RISKS.filter(([check]) => !strict.has(check));
  const warnings: string[] = [];
  if (off.length > 0)
    warnings.push(
      `${off.map(([, risk]) => risk).join("; ")}. To change that, use --strict ${off.map(([check]) => check).join(",")}`,
    );
  if (api.tls !== undefined)
    warnings.push(
      "every certificate that --tlscacert signed has root access, and cannot be revoked; `tsswarm user create` gives access with a role, and can revoke it",
    );
  return warnings;
}
