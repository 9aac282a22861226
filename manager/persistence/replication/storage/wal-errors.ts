// Errors for a log that is corrupt or cannot be written.

import { isDiskFull } from "../../../../proto/base/disk-full.ts";
import { SwarmError, errorText, preconditionError } from "../../../../proto/base/errors.ts";

const RECOVERY =
  "If the cluster has other managers, run `tsswarm swarm leave --force` on this node, then join it again as a manager; " +
  "if this is the only manager, restore a backup of its state";

/** The log on disk differs from what was written. It is neither opened nor truncated. */
export function damagedLogError(what: { readonly path: string; readonly detail: string }): SwarmError {
  return preconditionError(
    `the manager's log is damaged at ${what.path}: ${what.detail}. Nothing was changed. ${RECOVERY}`,
  );
}

/** A write or sync failed, so the state on disk is unknown until the log is read again. */
export function unwritableLogError(what: { readonly path: string; readonly error: unknown }): SwarmError {
  const advice = isDiskFull(what.error) ? "free some space on its disk" : "check the disk and the kernel log";
  return new SwarmError(
    "Unavailable",
    `cannot write the manager's log at ${what.path}: ${errorText(what.error)}. The manager is stopping because the state on disk is unknown; ${advice}, then start it again`,
    { cause: what.error },
  );
}
