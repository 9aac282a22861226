// Names the trash in errors about disk space, because removing volumes frees none until they are purged.

import { hasReason, isSwarmError, rewrap } from "../../../proto/base/errors.ts";
import type { NodeTrash } from "./trash.ts";

export const PURGE_HINT = 'the trash holds volumes on this node, which an admin can delete with "tsswarm trash purge"';

/** Returns other errors unchanged. */
export function withPurgeHint(trash: Pick<NodeTrash, "list">, error: unknown): unknown {
  if (trash.list().length === 0 || !isSwarmError(error) || !hasReason(error, "no-space")) return error;
  return rewrap(error, `${error.message}; ${PURGE_HINT}`);
}
