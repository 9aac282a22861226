// Measures requests and new connections per second through a published port. Compares the mesh with a server on the
// host, and with a mesh that uses source NAT, which needs no return-path handling but hides the client's address. Uses
// wrk and nginx with one worker each, in interleaved rounds. The ratio is the median of the per-round ratios.

import type { Bench } from "./main.ts";
import { inOwnNamespaces } from "./support/own-namespaces.ts";

export const bench: Bench = (signal) => inOwnNamespaces("mesh-rounds.ts", signal);
