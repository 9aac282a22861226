// The builds of months of releases.

import { testManyReleases } from "./support/many-releases.ts";

const RELEASES = 100;
const LAYER_BYTES = 50_000_000;

await testManyReleases({ releases: RELEASES, layerBytes: LAYER_BYTES });
