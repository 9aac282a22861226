// Definitions for `system restore --rebuild`, shared by managers and the CLI.

import { preconditionError } from "../base/errors.ts";
import { type WarningText, asWarning } from "../base/warning.ts";
import { type RecoveredVolume, RecoveredVolume_State as State, type Recovery } from "../gen/recovery.ts";
import type { NormalizedCluster } from "./objects.ts";

export const REHEARSAL_WRITES_NOTHING = "this cluster is a rehearsal of a recovery, so it writes to no repository";

interface View {
  readonly clusters: { all(): readonly NormalizedCluster[] };
}

export function recoveryOf(view: View): Recovery | undefined {
  return view.clusters.all()[0]?.recovery;
}

/** Whether the cluster is a copy of one that may still be running. */
export function isRehearsal(view: View): boolean {
  return recoveryOf(view)?.rehearsal === true;
}

/** For requests that would write to a repository. Throws FailedPrecondition. */
export function checkNoRehearsal(view: View): void {
  if (isRehearsal(view)) throw preconditionError(REHEARSAL_WRITES_NOTHING);
}

/** Whether the leader still has volumes to restore. Those that wait for the operator do not count. */
export function isRecovering(view: View): boolean {
  return recoveryOf(view)?.volumes.some(({ state }) => state === State.PENDING) === true;
}

/** Whether tasks must still wait for the volume. */
export function isAwaited({ state }: RecoveredVolume): boolean {
  return state === State.PENDING || state === State.FAILED;
}

/** Whether the volume's scheduled backups and restore tests must not start. */
export function pausesBackups(view: View, name: string): boolean {
  return isRehearsal(view) || recoveryOf(view)?.volumes.some((each) => each.name === name && isAwaited(each)) === true;
}

export function recoveryWarnings(view: View): readonly WarningText[] {
  const isUnfinished = recoveryOf(view)?.volumes.some(isAwaited) === true;
  return [
    ...(isRehearsal(view) ? [asWarning("recovery-progress", REHEARSAL_WRITES_NOTHING)] : []),
    ...(isUnfinished
      ? [
          asWarning(
            "recovery-progress",
            'some volumes are not recovered yet; "tsswarm system restore --rebuild" shows what they wait for',
          ),
        ]
      : []),
  ];
}
