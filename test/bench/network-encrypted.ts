// Measures cross-node TCP throughput on an encrypted network, compared with hand-made VXLAN over WireGuard. Uses one
// iperf3 stream in interleaved rounds. The ratio is the median of the per-round ratios.

import type { Bench } from "./main.ts";
import { inOwnNamespaces } from "./support/own-namespaces.ts";

export const bench: Bench = (signal) => inOwnNamespaces("encrypted-rounds.ts", signal);
