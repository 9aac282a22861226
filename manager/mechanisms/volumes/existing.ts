// Finds the copies whose files are on a node of the cluster.

import type { NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/** Includes the nodes that are down, as they last reported. An empty name matches every volume. */
export function existingCopies(view: ReadTx, name: string): readonly NormalizedVolumeCopy[] {
  return (name === "" ? view.volumes.all() : view.volumes.byName(name)).filter(
    ({ missing, nodeId, reported }) => reported && !missing && view.nodes.get(nodeId) !== undefined,
  );
}
