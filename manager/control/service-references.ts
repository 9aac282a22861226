// Resolves what a service's spec refers to by name: networks, secrets and configs.

import type { WholeServiceSpec } from "../../proto/model/objects.ts";
import type { ReadTx } from "../store/tx.ts";
import { withFileVersions } from "./files/references.ts";
import { withNetworkIds } from "./service-networks.ts";

/** With the IDs of its networks. A secret or config without a version gets that of `before`, else the current one. Throws for what is gone. */
export function resolved(view: ReadTx, spec: WholeServiceSpec, before?: WholeServiceSpec): WholeServiceSpec {
  return withNetworkIds(view, withFileVersions(view, spec, before));
}
