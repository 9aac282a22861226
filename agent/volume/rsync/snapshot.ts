// Snapshots of plain volumes: a local copy while the containers run, and a final pass while they are paused.

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { type TreeTotals, removeTree, scanTree, syncFileSystem } from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { isDiskFull } from "../../../proto/base/disk-full.ts";
import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import { DATA } from "../record.ts";
import type { StoredVolume, VolumeCopies, VolumeStaging, WithSnapshot } from "../types.ts";
import { checkExit, copyLocally, rsyncPath } from "./command.ts";
import { type Writer, disturbed, whileFrozen } from "./freeze.ts";
import { Mirror, isUnchanged, precopy } from "./mirror.ts";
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
    const mirror = new Mirror(path);
    try {
      await copies.pinned({ name, reason: "a backup" }, (volume) => take({ deps, volume, mirror, signal }), signal);
      return await read(mirror.data);
    } finally {
      await removeTree(path);
    }
  };
}

interface Snapshot {
  readonly deps: SnapshotDeps;
  readonly volume: StoredVolume;
  readonly mirror: Mirror;
  readonly signal: AbortSignal;
}

async function take(snapshot: Snapshot): Promise<void> {
  const { deps, mirror, signal, volume } = snapshot;
  const { clock, containers, freezeMsMax: limitMs = FREEZE_MS_MAX } = deps;
  const { name } = volume.record;
  checkPlain(volume.record);
  const finish = (): Promise<void> =>
    whileFrozen(
      { volume: name, containers, limitMs, clock },
      (soon) => finalPass({ ...snapshot, signal: soon }),
      signal,
    );
  for (let attempt = 1; ; attempt++) {
    try {
      await mkdir(mirror.data, { recursive: true, mode: 0o700 });
      await mirror.open();
      await precopy(clock, () => earlyPass(snapshot));
      // New containers wait for the lock.
      return await deps.volumes.copies.locked(name, finish, signal);
    } catch (error) {
      signal.throwIfAborted();
      if (isDiskFull(error))
        throw new SwarmError(
          "ResourceExhausted",
          `the disk filled up during a snapshot of volume ${name}; free some space on the node`,
          { cause: error },
        );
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

async function earlyPass(snapshot: Snapshot): Promise<void> {
  const { deps, mirror, signal, volume } = snapshot;
  const from = join(volume.path, DATA);
  const wanted = await scan(snapshot);
  const kept = await mirror.prune("", signal);
  await mirror.checkRoom(deps.volumes.staging, { kept, wanted, what: `a snapshot of volume ${volume.record.name}` });
  await syncFileSystem(from, signal);
  checkExit(await copyLocally({ from, to: mirror.data }, signal), { final: false });
}

async function finalPass(snapshot: Snapshot): Promise<void> {
  const { mirror, signal, volume } = snapshot;
  const from = join(volume.path, DATA);
  const scanned = await scan(snapshot);
  await mirror.prune("", signal);
  const exit = await copyLocally({ from, to: mirror.data }, signal);
  if (!(await isUnchanged(from, scanned, signal))) throw disturbed("it changed while its containers were paused");
  checkExit(exit, { final: true });
}

function scan({ mirror, signal, volume }: Snapshot): Promise<TreeTotals> {
  return scanTree(join(volume.path, DATA), (manifest) => mirror.receive(manifest), signal);
}
