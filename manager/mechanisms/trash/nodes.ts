// Protects the data on a node that has no trash, and so deletes what a job removes or overwrites.

import { preconditionError } from "../../../proto/base/errors.ts";
import { TRASH } from "../../../proto/model/features.ts";
import { levelOfVersion } from "../../../proto/model/levels.ts";
import { nodeNameOf } from "../../../proto/model/node.ts";
import type { NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/** A node that has never connected has no version, and no data either. */
export function lacksTrash(view: ReadTx, nodeId: string): boolean {
  const version = view.nodes.get(nodeId)?.description.engineVersion ?? "";
  return version !== "" && levelOfVersion(version) < TRASH.level;
}

/** Call it before a deployer's request removes or overwrites the copy. */
export function requireTrash(view: ReadTx, { hasData, name, nodeId }: NormalizedVolumeCopy): void {
  if (hasData && lacksTrash(view, nodeId))
    throw preconditionError(
      `node ${nodeNameOf(view.nodes, nodeId)} has no trash, so the data of volume ${name} would be gone for good: try again once the node is upgraded, or ask an admin`,
    );
}
