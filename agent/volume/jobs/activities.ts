// The handlers that are running on this node, and the order in which they may start.

import { abortable } from "../../../proto/base/abort.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import type { VolumeJob } from "../../../proto/gen/volume-jobs.ts";
import { snapshotOf } from "../../../proto/model/volume/jobs.ts";

/** Concurrent jobs of each kind. Other kinds, and final copies, never wait for a turn. */
const COPIES_MAX = 4;
const BACKUPS_MAX = 2;
const RESTORES_MAX = 2;

interface Activity {
  readonly job: VolumeJob;
  readonly signal: AbortSignal;
  /** Never rejects. */
  readonly ended: Promise<unknown>;
}

export class Activities {
  readonly #running = new Set<Activity>();
  readonly #turns = {
    copy: new Semaphore(COPIES_MAX),
    backup: new Semaphore(BACKUPS_MAX),
    restore: new Semaphore(RESTORES_MAX),
  };

  /** Includes jobs that were aborted and have not ended yet. */
  jobs(): readonly VolumeJob[] {
    return [...this.#running].map(({ job }) => job);
  }

  /** Runs one half of a job, once the aborted work on the same volume has ended. */
  async run<T>(job: VolumeJob, action: () => Promise<T>, signal: AbortSignal): Promise<T> {
    const before = [...this.#running].filter((other) => other.signal.aborted && delays(other.job, job));
    const { promise: ended, resolve } = Promise.withResolvers<undefined>();
    const activity = { job, signal, ended };
    this.#running.add(activity);
    try {
      await abortable(Promise.all(before.map((other) => other.ended)), signal);
      signal.throwIfAborted();
      return await action();
    } finally {
      this.#running.delete(activity);
      resolve(undefined);
    }
  }

  /** Limits the bulk work that runs at the same time. */
  inTurn<T>({ peerNodeId, volume, work }: VolumeJob, action: () => Promise<T>, signal: AbortSignal): Promise<T> {
    // A restore from the volume's own snapshot copies nothing.
    if (peerNodeId === "" && snapshotOf({ work })?.volume === volume) return action();
    const isBulk =
      work?.$case === "backup" || work?.$case === "restore" || (work?.$case === "copy" && !work.value.final);
    return isBulk ? this.#turns[work.$case].run(action, signal) : action();
  }

  async ended(): Promise<void> {
    await Promise.all([...this.#running].map(({ ended }) => ended));
  }
}

/** These do not change the volume, and may take long to end, so only another of the same kind waits for one. */
const READERS: readonly (string | undefined)[] = ["backup", "restoreTest", "scratch"];

function delays(ending: VolumeJob, next: VolumeJob): boolean {
  const kind = ending.work?.$case;
  return ending.volume === next.volume && (!READERS.includes(kind) || next.work?.$case === kind);
}
