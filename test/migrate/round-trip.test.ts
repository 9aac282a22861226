// The round trip with a current dockerd.

import { testRoundTrip } from "./support/round-trip.ts";

await testRoundTrip("28.5");
