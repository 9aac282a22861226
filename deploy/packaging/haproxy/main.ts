// Builds the HAProxy bundle for this host, so that tests can run what the packages ship.

import { HOST_ARCHITECTURE } from "../../../proto/base/host-architecture.ts";
import { haproxyBundle } from "./bundle.ts";

console.log(haproxyBundle(HOST_ARCHITECTURE));
