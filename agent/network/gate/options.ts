// What the port gate shares with its tables, which it loads only on a host with a firewall.

import type { NetworkWorker } from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import type { Logger } from "../../../proto/base/log.ts";

export const GATE_TABLE = "tsswarm-gate";

export interface PortGateOptions {
  readonly worker: NetworkWorker;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns our interfaces. A name that ends with "+" matches by prefix. */
  readonly interfaces: () => readonly string[];
}
