// One round of replication for a group, on the node that has the replicas. It advances all of them or none.

import { errorText } from "../../../../proto/base/errors.ts";
import type { ReplicateWork } from "../../../../proto/gen/volume-jobs.ts";
import type { JobRun } from "../../types.ts";
import { newSnapshotId } from "../history/take.ts";
import type { Pool } from "../pool.ts";
import { type SetRound, pullReplica } from "../pull.ts";
import type { SizedVolumes } from "../sized-volumes.ts";
import { Barrier, allOrNone } from "./barrier.ts";
import { type Choice, chooseSet } from "./choices.ts";
import { keepSet } from "./history.ts";

export interface Member {
  readonly run: JobRun;
  readonly work: ReplicateWork;
}

/** Returns the bytes that each member received. */
export function pullSet(
  sized: SizedVolumes,
  members: readonly Member[],
  signal: AbortSignal,
): Promise<readonly number[]> {
  const { deps } = sized;
  const isComplete = (arrived: readonly unknown[]): boolean => arrived.length === members.length;
  const received = new Barrier<Choice, void>({ isComplete, run: chooseSet });
  const finished = new Barrier<readonly Pool[], void>({
    isComplete,
    run: (pools, until) =>
      keepSet(deps, pools.flat(), until).catch((error: unknown) => {
        until.throwIfAborted();
        deps.logger.warn("failed to keep a snapshot of a group's replicas", { error: errorText(error) });
      }),
  });
  const set: SetRound = {
    request: { id: newSnapshotId(deps), volumes: members.map(({ run }) => run.job.volume).sort() },
    commit: (choice, until) => received.arrive(choice, until),
    keep: (pools, until) => finished.arrive(pools, until),
  };
  const pulls = members.map(
    ({ run, work }) =>
      (until: AbortSignal) =>
        pullReplica(sized, { ...run, signal: until }, work, set),
  );
  return allOrNone(pulls, signal);
}
