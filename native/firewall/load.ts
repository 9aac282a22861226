// Loads the code that reads and copies a firewall's rules, which a host without a firewall does not need.

import type * as copy from "./copy-rules.ts";
import type * as input from "./input-rules.ts";
import type * as matches from "./rule-matches.ts";

export async function loadInputRules(): Promise<typeof copy & typeof input & typeof matches> {
  return {
    ...(await import("./copy-rules.ts")),
    ...(await import("./input-rules.ts")),
    ...(await import("./rule-matches.ts")),
  };
}
