// Snapshots of plain volumes: a local copy while the containers run, and a final pass while they are paused.

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import {
  type ConfinedExit,
  type TreeTotals,
  removeLargeTree,
  scanTree,
  syncFileSystem,
} from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { isDiskFull } from "../../../proto/base/disk-full.ts";
import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import { DATA } from "../record.ts";
import type { StoredVolume, VolumeCopies, VolumeStaging, WithSnapshot } from "../types.ts";
import { checkExit, copyLocally, rsyncPath } from "./command.ts";
import { type Writer, disturbed, whileFrozen } from "./freeze.ts";
import { Mirror, isUnchanged, precopy } from "./mirror.ts";
import { checkPlain } from "./plain.ts";
import { canClone, cloneMissing } from "./reflinks.ts";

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
    const fill = async (volume: StoredVolume): Promise<void> => {
      checkPlain(volume.record);
      await mkdir(mirror.data, { recursive: true, mode: 0o700 });
      await mirror.open();
      const clones = await canClone(join(path, "probe"), signal);
      await take({ deps, name, from: join(volume.path, DATA), mirror, clones, signal });
    };
    try {
      await copies.pinned({ name, reason: "a backup" }, fill, signal).catch((error: unknown) => {
        if (!isDiskFull(error)) throw error;
        const message = `the disk filled up during a snapshot of volume ${name}; free some space on the node`;
        throw new SwarmError("ResourceExhausted", message, { cause: error });
      });
      return await read(mirror.data);
    } finally {
      await removeLargeTree(path);
    }
  };
}

interface Snapshot {
  readonly deps: SnapshotDeps;
  readonly name: string;
  readonly from: string;
  readonly mirror: Mirror;
  /** The file system has reflinks. */
  readonly clones: boolean;
  readonly signal: AbortSignal;
}

async function take(snapshot: Snapshot): Promise<void> {
  const { deps, name, signal } = snapshot;
  const { clock, containers, freezeMsMax: limitMs = FREEZE_MS_MAX } = deps;
  const freeze = { volume: name, containers, limitMs, clock };
  const finish = (): Promise<void> => whileFrozen(freeze, (soon) => finalPass({ ...snapshot, signal: soon }), signal);
  for (let attempt = 1; ; attempt++) {
    await precopy(clock, () => earlyPass(snapshot));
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

async function earlyPass(snapshot: Snapshot): Promise<void> {
  const { clones, deps, from, mirror, name, signal } = snapshot;
  const scanned = await scan(snapshot);
  const kept = await mirror.prune({ source: "", final: false }, signal);
  const wanted = clones ? { ...scanned, allocatedBytes: 0 } : scanned;
  await mirror.checkRoom(deps.volumes.staging, { kept, wanted, what: `a snapshot of volume ${name}` });
  await syncFileSystem(from, signal);
  checkExit(await copyMissing(snapshot, scanned), { final: false });
}

async function finalPass(snapshot: Snapshot): Promise<void> {
  const { from, mirror, signal } = snapshot;
  const scanned = await scan(snapshot);
  await mirror.prune({ source: "", final: true }, signal);
  const exit = await copyMissing(snapshot, scanned);
  if (!(await isUnchanged(from, scanned, signal))) throw disturbed("it changed while its containers were paused");
  checkExit(exit, { final: true });
}

function scan({ from, mirror, signal }: Snapshot): Promise<TreeTotals> {
  return scanTree(from, (manifest) => mirror.receive(manifest), signal);
}

/** rsync copies whatever could not be cloned. */
async function copyMissing({ clones, from, mirror, signal }: Snapshot, scanned: TreeTotals): Promise<ConfinedExit> {
  if (clones) await cloneMissing({ from, to: mirror.data }, signal);
  return copyLocally({ from, to: mirror.data, sparse: scanned.sparseFiles > 0 }, signal);
}
