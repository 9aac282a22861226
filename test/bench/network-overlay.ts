// Measures cross-node TCP throughput on an overlay network, compared with Docker's layout and with a bridge without
// encapsulation. Uses one iperf3 stream in interleaved rounds. The ratio is the median of the per-round ratios.

import type { Bench } from "./main.ts";
import { inOwnNamespaces } from "./support/own-namespaces.ts";

export const bench: Bench = (signal) => inOwnNamespaces("overlay-rounds.ts", signal);
