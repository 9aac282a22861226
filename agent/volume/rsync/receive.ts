// The target's half of one pass of a copy job.

import type { Duplex } from "node:stream";
import { finished } from "node:stream/promises";
import { syncFileSystem } from "../../../native/index.ts";
import { assert } from "../../../proto/base/assert.ts";
import { isDiskFull } from "../../../proto/base/disk-full.ts";
import { SwarmError } from "../../../proto/base/errors.ts";
import { because } from "../../../proto/base/reason.ts";
import type { CopyWork } from "../../../proto/gen/volume-jobs.ts";
import { unpackList } from "../carried-list.ts";
import type { VolumeCopies, VolumeStaging } from "../types.ts";
import { type CopyTarget, checkExit, ranOutOfSpace, startReceiver } from "./command.ts";
import { readManifest, readOffer, readSize } from "./messages.ts";
import { Mirror } from "./mirror.ts";
import { checkPlain } from "./plain.ts";
import { WriteBehind } from "./write-behind.ts";

export interface Receiving {
  readonly copies: Pick<VolumeCopies, "checkReplaceable">;
  readonly staging: Pick<VolumeStaging, "checkSpace" | "complete" | "staged">;
  readonly name: string;
  readonly work: CopyWork;
  readonly pipe: Duplex;
  /** Whether this job has already finished a pass. The final job has only one. */
  readonly isRepeat: boolean;
  /** Counts only the files that this pass has to copy. */
  readonly onProgress: (progress: { readonly doneBytes: number; readonly totalBytes: number }) => void;
}

export async function receiveVolume(receiving: Receiving, signal: AbortSignal): Promise<void> {
  const { copies, isRepeat, name, onProgress, pipe, staging, work } = receiving;
  const { bootId, createdAtMs, imageFiles, labels, lineage } = await readOffer(pipe);
  const template = { name, labels, createdAtMs, options: {} };
  checkPlain(template);
  await copies.checkReplaceable(name, { lineage, overwrite: false });
  const staged = await staging.staged(work.stagedId, template);
  const mirror = new Mirror(staged.path);
  const writes = new WriteBehind(() => syncFileSystem(mirror.data, signal));
  try {
    await mirror.open();
    if (imageFiles !== undefined) await unpackList(imageFiles, staged);
    await mirror.receive(readManifest(pipe));
    const wanted = await readSize(pipe);
    const kept = await mirror.prune({ source: `${bootId} ${createdAtMs}`, final: work.final }, signal);
    // No file has changed. The final pass repairs anything else, and does not get shorter if this one does it too.
    if (isRepeat && kept.entries === wanted.entries && kept.bytes === wanted.bytes) return;
    await mirror.checkRoom(staging, { kept, wanted, what: `volume ${name}` });
    const totalBytes = Math.max(0, wanted.bytes - kept.bytes);
    const report = (bytes: number): void => onProgress({ doneBytes: Math.min(bytes, totalBytes), totalBytes });
    report(0);
    const onCopied = (bytes: number): void => {
      writes.received(bytes);
      report(bytes);
    };
    const target = { to: mirror.data, sparse: wanted.sparseFiles > 0, onProgress: onCopied };
    await receiveFiles({ pipe, final: work.final }, target, signal);
    report(totalBytes);
  } catch (error) {
    await writes.settled();
    if (!isDiskFull(error)) throw error;
    await mirror.clear(signal);
    throw new SwarmError(
      "ResourceExhausted",
      `the target node's disk filled up while it received volume ${name}; free some space there, or choose another node`,
      { cause: error, reason: because("no-space") },
    );
  }
  // Syncing after every pass leaves little for the final one.
  await writes.finish();
  if (!work.final) return;
  await mirror.close();
  await staging.complete(work.stagedId);
}

/** Resolves once rsync has succeeded on both nodes. */
export async function receiveFiles(
  { final, pipe }: { readonly pipe: Duplex; readonly final: boolean },
  target: CopyTarget,
  signal: AbortSignal,
): Promise<void> {
  const { channel, exited } = startReceiver(target, signal);
  assert(channel !== undefined, "the receiver has a channel");
  let failure: Error | undefined;
  const ended = finished(pipe, { writable: false }).catch((error: unknown) => {
    failure = error as Error;
    channel.destroy();
  });
  pipe.pipe(channel).pipe(pipe, { end: false });
  const exit = await exited;
  // A full disk here also makes the source fail.
  if (failure === undefined || ranOutOfSpace(exit)) checkExit(exit, { final });
  pipe.unpipe(channel).resume();
  await ended;
  if (failure !== undefined) throw failure;
}
