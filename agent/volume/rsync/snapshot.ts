// Snapshots of plain volumes: a local copy while the containers run, and a final pass while they are paused.

import { join } from "node:path";
import { removeLargeTree } from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { isDiskFull } from "../../../proto/base/disk-full.ts";
import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import { because } from "../../../proto/base/reason.ts";
import { DATA } from "../record.ts";
import type { StoredVolume, VolumeCopies, VolumeStaging, WithSnapshot } from "../types.ts";
import { rsyncPath } from "./command.ts";
import { type Writer, disturbed, whileFrozen, writersOf } from "./freeze.ts";
import { type LocalCopy, earlyPass, finalPass, openLocalCopy } from "./local-copy.ts";
import { precopy } from "./mirror.ts";
import { checkPlain } from "./plain.ts";

export interface SnapshotDeps {
  readonly volumes: {
    readonly copies: Pick<VolumeCopies, "locked" | "pinned">;
    readonly staging: Pick<VolumeStaging, "checkSpace" | "temporary">;
  };
  readonly containers: () => readonly Writer[];
  readonly clock: Clock;
  /** The longest pause. */
  readonly freezeMsMax?: number;
}

const FREEZE_MS_MAX = 10_000;
const ATTEMPTS_MAX = 3;
/** Lets the containers catch up between two pauses. */
const RETRY_MS = 2_000;

export function plainSnapshots(deps: SnapshotDeps): WithSnapshot {
  const { copies, staging } = deps.volumes;
  return async (name, read, signal) => {
    rsyncPath();
    const path = staging.temporary();
    const fill = async (volume: StoredVolume): Promise<void> => {
      checkPlain(volume.record);
      const what = `a snapshot of volume ${name}`;
      const copy = await openLocalCopy({ from: join(volume.path, DATA), path, room: staging, what }, signal);
      await take({ deps, name, copy }, signal);
    };
    try {
      await copies.pinned({ name, reason: "a backup" }, fill, signal).catch((error: unknown) => {
        if (!isDiskFull(error)) throw error;
        const message = `the disk filled up during a snapshot of volume ${name}; free some space on the node`;
        throw new SwarmError("ResourceExhausted", message, { cause: error, reason: because("no-space") });
      });
      return await read(join(path, DATA));
    } finally {
      await removeLargeTree(path);
    }
  };
}

interface Snapshot {
  readonly deps: SnapshotDeps;
  readonly name: string;
  readonly copy: LocalCopy;
}

async function take({ copy, deps, name }: Snapshot, signal: AbortSignal): Promise<void> {
  const { clock, containers, freezeMsMax: limitMs = FREEZE_MS_MAX } = deps;
  const writers = (): readonly Writer[] => writersOf(containers(), name);
  const freeze = { writers, limitMs, clock };
  const changed = (): SwarmError => disturbed("it changed while its containers were paused");
  const finish = (): Promise<void> => whileFrozen(freeze, (soon) => finalPass(copy, changed, soon), signal);
  for (let attempt = 1; ; attempt++) {
    await precopy(clock, () => earlyPass(copy, signal));
    try {
      // New containers wait for the lock. An abort must not return before the pause has ended.
      await deps.volumes.copies.locked(name, finish, new AbortController().signal);
      return;
    } catch (error) {
      signal.throwIfAborted();
      if (!isSwarmError(error, "DeadlineExceeded", "OutOfSequence")) throw error;
      if (attempt === ATTEMPTS_MAX)
        throw new SwarmError(
          "FailedPrecondition",
          `cannot take a snapshot of volume ${name} in ${ATTEMPTS_MAX} attempts: ${error.message}; use a volume with a size, whose snapshots need no pause`,
          { cause: error },
        );
      await clock.sleep(RETRY_MS, signal);
    }
  }
}
