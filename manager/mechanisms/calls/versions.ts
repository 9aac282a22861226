// Optimistic locking: an update carries the version that it was based on.

import { SwarmError } from "../../../proto/base/errors.ts";

/**
 * Throws OutOfSequence with Docker's message after a concurrent write. `found` is the version in the transaction. It is
 * negative while a change to the object is uncommitted, so no client can have read it.
 */
export function checkVersion({ found, requested }: { readonly found: number; readonly requested: number }): void {
  if (found !== requested || found < 0) throw new SwarmError("OutOfSequence", "update out of sequence");
}
