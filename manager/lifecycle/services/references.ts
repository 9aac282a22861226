// Resolves the networks, secrets and configs that a service spec refers to by name, and the settings that it inherits.

import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { withFileVersions } from "../../mechanisms/secret-store/references.ts";
import { withInheritedPids } from "./inherited-pids.ts";
import { withNetworkIds } from "./networks.ts";

/**
 * A secret or config without a version keeps the one in `before`, or gets the current one. Throws if a referenced
 * object does not exist.
 */
export function resolveReferences(
  view: ReadTx,
  spec: NormalizedServiceSpec,
  before?: NormalizedServiceSpec,
): NormalizedServiceSpec {
  return withNetworkIds(view, withFileVersions(view, withInheritedPids(view, spec), before));
}
