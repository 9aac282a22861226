// Postpones a scheduled backup that would fail only because the volume's task is still starting.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import type { BackupState } from "../../../../proto/gen/backups.ts";
import { TaskState, wantsToRun } from "../../../../proto/model/task/state.ts";
import { mountedBy } from "../../../../proto/model/volume/storage.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { preCommandOf } from "./pre-command.ts";
import { sourceOf } from "./source.ts";
import { ownersOf } from "./users.ts";

const WAIT_MS_MAX = 30 * 60_000;
/** The task is polled, because observing tasks would run the backup pass at every change of any task. */
const POLL_MS = 5_000;

/** Returns when to check again, or undefined if the backup should start. `state` is as if it had started. */
export function postponedUntilMs(tx: ReadTx, state: BackupState, stalls: Stalls): UnixMs | undefined {
  const { dueAtMs, volume } = state;
  if (
    volume === "" ||
    stalls.now >= stalls.deadline({ fromMs: dueAtMs, limitMs: WAIT_MS_MAX }) ||
    !needsTask(tx, state)
  )
    return undefined;
  const isStarting = ownersOf(tx, volume)
    .flatMap(({ service }) => tx.tasks.byService(service.id))
    .some(
      (task) =>
        wantsToRun(task.desiredState) && task.status.state < TaskState.RUNNING && mountedBy(task).includes(volume),
    );
  return isStarting ? stalls.now + POLL_MS : undefined;
}

function needsTask(tx: ReadTx, state: BackupState): boolean {
  const source = sourceOf(tx, state);
  // A volume without any record has yet to be created by its task. A home that was lost still has its record, and
  // waiting would not help it.
  if (source.kind !== "ready") return tx.volumes.byName(state.volume).length === 0;
  const { copy } = source;
  // A home is recorded when its task is assigned, before the node creates the volume.
  return !(copy.reported || copy.hasData) || "error" in preCommandOf(tx, state, copy);
}
