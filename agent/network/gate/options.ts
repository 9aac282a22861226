// What the port gate shares with its tables, which it loads only on a host with a firewall.

import { existsSync, readFileSync } from "node:fs";
import type { NetworkWorker } from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import type { Logger } from "../../../proto/base/log.ts";

export const GATE_TABLE = "tsswarm-gate";
const LEGACY_TABLES = "/proc/thread-self/net/ip_tables_names";

export interface PortGateOptions {
  readonly worker: NetworkWorker;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns our interfaces. A name that ends with "+" matches by prefix. */
  readonly interfaces: () => readonly string[];
}

/** Whether iptables-legacy has a filter table. The kernel does not count the changes to it. */
export function hasLegacyFilter(): boolean {
  return existsSync(LEGACY_TABLES) && /^filter$/m.test(readFileSync(LEGACY_TABLES, "utf8"));
}
