// What a service that `migrate` moves from Docker keeps.

import { isMigrated } from "../../../proto/model/migrated.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/**
 * Returns `Service.inheritsMetadata`: a service from Docker keeps its access to cloud metadata services. During an
 * upgrade it stays unset, because the migration at its end sets it for every service.
 */
export function keepsMetadataAccess(view: ReadTx, isFromDocker: boolean | undefined): true | undefined {
  return (isFromDocker === true && isMigrated(view, 5)) || undefined;
}
