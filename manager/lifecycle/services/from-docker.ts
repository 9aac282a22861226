// What a service that `migrate` moves from Docker keeps.

import { isMigrated } from "../../../proto/model/migrated.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/** Returns `Service.inheritsMetadata`. An upgrade that has yet to finish sets it for every service in any case. */
export function keepsMetadataAccess(view: ReadTx, isFromDocker: boolean | undefined): true | undefined {
  return (isFromDocker === true && isMigrated(view, 5)) || undefined;
}
