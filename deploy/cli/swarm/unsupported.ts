// Docker's `swarm` flags that are not supported, with the reasons.

import { NO_CA } from "../../docker/json/swarm/unsupported.ts";

/** Flags of `init` and `update`. */
export const UNSUPPORTED_SETTINGS: Readonly<Record<string, string>> = {
  "--external-ca <value>": NO_CA,
};
