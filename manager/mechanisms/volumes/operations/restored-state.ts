// The two parts of a restored cluster as long operations: the hold until its state is applied, and the recovery of its
// volumes.

import { count } from "../../../../proto/base/text.ts";
import { RecoveredVolume_State as State, type Recovery } from "../../../../proto/gen/recovery.ts";
import { isRecovering, recoveryOf } from "../../../../proto/model/recovery.ts";
import { APPLY_COMMAND, STATUS_COMMAND, restoreHoldOf } from "../../../../proto/model/restore.ts";
import { type Described, type OperationSource, subject } from "../../../operations/source.ts";

const HOLD: Described = { key: "hold", subjects: [], summary: "the cluster's state is being restored" };

export const clusterRestores: OperationSource = {
  kind: "cluster-restore",
  running: (view) => {
    const hold = restoreHoldOf(view);
    if (hold === undefined) return [];
    const waiting = hold.applying ? `the tasks that ${STATUS_COMMAND} lists` : `an admin to run ${APPLY_COMMAND}`;
    return [{ ...HOLD, startedAtMs: hold.restoredAtMs, waiting, advice: `finish with ${APPLY_COMMAND}` }];
  },
  // A hold ends only when nothing differs from the backup any more.
  ended: (view) =>
    view.clusters
      .all()
      .filter(({ restore, restoredProtection }) => restore === undefined && restoredProtection !== undefined)
      .map(() => ({ ...HOLD, outcome: "succeeded" })),
};

export const recoveries: OperationSource = {
  kind: "recovery",
  running: (view) => {
    const recovery = recoveryOf(view);
    if (recovery === undefined || !isRecovering(view)) return [];
    const pending = recovery.volumes.filter(({ state }) => state === State.PENDING);
    return [
      {
        ...described(recovery),
        subjects: pending.map(({ name }) => subject("volume", name)),
        waiting: count(pending.length, "volume"),
        advice: '"tsswarm system restore --rebuild" shows what they wait for',
      },
    ];
  },
  ended: (view) => {
    const recovery = recoveryOf(view);
    if (recovery === undefined || isRecovering(view)) return [];
    const failed = recovery.volumes.find(({ state }) => state === State.FAILED);
    const outcome = failed === undefined ? "succeeded" : { error: `volume ${failed.name}: ${failed.message}` };
    return [{ ...described(recovery), outcome }];
  },
};

function described({ startedAtMs }: Recovery): Described {
  return { key: String(startedAtMs), subjects: [], summary: "the cluster's volumes are being recovered", startedAtMs };
}
