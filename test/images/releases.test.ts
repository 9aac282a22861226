// The builds of a few more releases than are kept.

import { testManyReleases } from "./support/many-releases.ts";

await testManyReleases({ releases: 12, layerBytes: 100_000 });
