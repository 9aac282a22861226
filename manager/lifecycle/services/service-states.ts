// A service before and after a change, for the checks that also depend on the other services.

import type { NormalizedService } from "../../../proto/model/objects.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/** A view has the other services as they are at that time. Its version of this service does not count. */
export interface ServiceStates {
  readonly before: { readonly view: ReadTx; readonly service: NormalizedService | undefined };
  readonly after: { readonly view: ReadTx; readonly service: NormalizedService };
  /** False if more of the stack's services may be still to come, as with Docker's CLI. */
  readonly isComplete: boolean;
}
