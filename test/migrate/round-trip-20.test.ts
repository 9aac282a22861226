// The round trip with Debian 12's dockerd.

import { testRoundTrip } from "./support/round-trip.ts";

await testRoundTrip("20.10");
