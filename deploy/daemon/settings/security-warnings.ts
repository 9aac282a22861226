// What the daemon's flags leave unprotected. It is logged once, at startup.

import type { DaemonOptions } from "./options.ts";

export function securityWarnings({ api }: Pick<DaemonOptions, "api">): readonly string[] {
  if (api.tls === undefined) return [];
  return [
    "every certificate that --tlscacert signed has root access, and cannot be revoked; `tsswarm user create` gives access with a role, and can revoke it",
  ];
}
