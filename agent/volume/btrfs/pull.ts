// Pulls one snapshot from the home, into this node's replica or into a staged copy.

import { abortable } from "../../../proto/base/abort.ts";
import { SwarmError, preconditionError } from "../../../proto/base/errors.ts";
import { type Reason, because } from "../../../proto/base/reason.ts";
import type { CopyWork, ReplicateWork } from "../../../proto/gen/volume-jobs.ts";
import { takesSnapshots } from "../../../proto/model/volume/sized.ts";
import { kindOf } from "../backends.ts";
import { dropOutdatedList, lacksList, unpackList } from "../carried-list.ts";
import { isSpare, isSupersededIn, unrelatedText, whyNotReceivable } from "../copy-rules.ts";
import { type VolumeRecord, copyOf } from "../record.ts";
import type { JobRun, LockedVolume, StoredVolume } from "../types.ts";
import { imageBytes } from "./image.ts";
import type { Pool } from "./pool.ts";
import { type ReceiveRequest, type Received, dropSuperseded, receive, returnRoom } from "./receiver.ts";
import { saveReplica } from "./replica-record.ts";
import { type Choice, applyChoice, isInSet } from "./sets/choices.ts";
import { type SizedVolumes, optionsOf } from "./sized-volumes.ts";
import { type Hello, type SetRequest, Wire } from "./wire.ts";

/** What the transfers of a group's volumes share in one round. Each function waits until all have called it. */
export interface SetRound {
  readonly request: SetRequest;
  readonly commit: (choice: Choice, signal: AbortSignal) => Promise<void>;
  /** Takes the caller's pool if it has a history. */
  readonly keep: (pools: readonly Pool[], signal: AbortSignal) => Promise<void>;
}

type Purpose =
  | { readonly kind: "move"; readonly isFinal: boolean }
  | { readonly kind: "replica"; readonly intervalMs: number; readonly set: SetRound | undefined };

interface Transfer {
  readonly sized: SizedVolumes;
  readonly run: JobRun;
  readonly wire: Wire;
  readonly hello: Hello;
  readonly epoch: number;
}

/** Brings the replica up to date, and creates it if needed. Returns the bytes received. */
export function pullReplica(
  sized: SizedVolumes,
  run: JobRun,
  { epoch, intervalMs, lineage }: ReplicateWork,
  set?: SetRound,
): Promise<number> {
  return connected({ sized, run, epoch }, (transfer) => {
    if (lineage === "" || transfer.hello.lineage !== lineage)
      throw preconditionError(`node ${run.peerName} sent another volume than the requested one`);
    return intoReplica(
      { ...transfer, hello: { ...transfer.hello, isReplicated: true } },
      { kind: "replica", intervalMs, set },
    );
  });
}

/** One pass of a move. A replica or retired copy on this node is updated in place. Returns the bytes received. */
export function pullCopy(sized: SizedVolumes, run: JobRun, { epoch, final, stagedId }: CopyWork): Promise<number> {
  const { copies, staging } = sized.deps;
  const { job, signal } = run;
  const name = job.volume;
  return connected({ sized, run, epoch }, async (transfer) => {
    const { labels, lineage, options } = transfer.hello;
    const existing = await copies.locked(name, ({ volume }) => Promise.resolve(volume), signal);
    const inPlace = existing !== undefined && isSpareOf(existing.record, lineage);
    if (!inPlace) await copies.checkReplaceable(name, { lineage, overwrite: false });
    const staged = await staging.staged(stagedId, { name, labels, options });
    const bytes = await (inPlace
      ? intoReplica(transfer, { kind: "move", isFinal: final })
      : intoStaged(transfer, staged));
    if (final) await staging.complete(stagedId, { inPlace });
    return bytes;
  });
}

async function connected<T>(
  { epoch, run, sized }: Pick<Transfer, "epoch" | "run" | "sized">,
  action: (transfer: Transfer) => Promise<T>,
): Promise<T> {
  const connecting = run.connect();
  // The failure of another volume in the set ends a round, but not its job and its connections.
  const pipe = await abortable(connecting, run.signal).catch((error: unknown) => {
    connecting.then((late) => late.destroy()).catch(() => undefined);
    throw error;
  });
  try {
    const wire = new Wire(pipe, sized.deps.clock);
    return await action({ sized, run, epoch, wire, hello: await wire.hello(run.signal) });
  } finally {
    pipe.destroy();
  }
}

async function intoStaged(transfer: Transfer, staged: StoredVolume): Promise<number> {
  const { run, sized } = transfer;
  const pool = await sized.stagedPool(staged, run.signal);
  return pool.use(async (signal) => {
    const { bytes } = await receiveInto(transfer, { pool, volume: staged, kind: "received", set: undefined }, signal);
    await dropSuperseded(pool, signal);
    return bytes;
  }, run.signal);
}

async function intoReplica(transfer: Transfer, purpose: Purpose): Promise<number> {
  const { hello, run, sized } = transfer;
  const { copies } = sized.deps;
  const { labels, lineage, options } = hello;
  const name = run.job.volume;
  const begin = async (locked: LockedVolume): Promise<{ readonly done: Promise<number> }> => {
    const isReplaced = isPlainLeftover(transfer, locked);
    if (isReplaced) await locked.removeSuperseded();
    const volume =
      locked.volume === undefined || isReplaced
        ? await locked.create({ name, labels, options }, { state: "replica", lineage, epoch: 0 })
        : checkTarget(transfer, locked);
    if (copyOf(volume.record).state === "retired") await sized.retire(volume, run.signal);
    const pool = await sized.pool(volume, run.signal);
    // It starts under the lock, so that an activation or removal either comes first or interrupts it.
    const done = pool.use(
      (signal) => pool.receiving.run(() => update({ ...transfer, pool, purpose }, signal), signal),
      run.signal,
    );
    done.catch(() => undefined);
    return { done };
  };
  return (await copies.locked(name, begin, run.signal)).done;
}

/** An activation waits for this to end, so it comes either before a set is chosen or after. */
async function update(
  transfer: Transfer & { readonly pool: Pool; readonly purpose: Purpose },
  signal: AbortSignal,
): Promise<number> {
  const { epoch, hello, pool, purpose, run, sized } = transfer;
  const { labels, lineage, options } = hello;
  const { set, intervalMs } = purpose.kind === "replica" ? purpose : { set: undefined, intervalMs: Infinity };
  const check = (locked: LockedVolume): StoredVolume => checkTarget(transfer, locked);
  // The copy may have changed while this waited for its turn.
  const volume = await sized.deps.copies.locked(run.job.volume, (locked) => Promise.try(check, locked), signal);
  const save = async (change: Partial<VolumeRecord>): Promise<void> => {
    const saving = { volume, check, change: { ...change, labels, options }, intervalMs, jobSignal: run.signal };
    await dropOutdatedList(volume, await saveReplica(sized.deps, saving, signal));
  };
  await applyChoice(pool, signal);
  // A move copies each volume at its own time. If it fails, the replicas must still be one set.
  const isHeld = purpose.kind === "move" && copyOf(volume.record).state === "replica" && (await isInSet(pool));
  const kind = isHeld || set !== undefined ? "pending" : "received";
  const { bytes, requestedAtMs, snapshot } = await receiveInto(
    transfer,
    { pool, volume, kind, set: set?.request },
    signal,
  );
  if (isHeld) {
    if (purpose.isFinal) await save({});
    return bytes;
  }
  await set?.commit({ pool, snapshot }, signal);
  await applyChoice(pool, new AbortController().signal);
  // It keeps a prune or a restore from deleting the kept snapshots with the replica.
  const diverged = (await pool.snapshots()).some((each) => each.kind === "kept");
  await save({ copy: { state: "replica", lineage, epoch, diverged, replicatedAtMs: requestedAtMs } });
  const keepsHistory = takesSnapshots(options) && sized.deps.keepsHistory?.() !== false;
  await dropSuperseded(pool, signal, { keepsHistory: keepsHistory && set === undefined });
  await set?.keep(keepsHistory ? [pool] : [], signal);
  if (purpose.kind === "replica") await returnRoom(pool, optionsOf(hello).capacityBytes, signal);
  return bytes;
}

async function receiveInto(
  { epoch, hello, run, sized, wire }: Transfer,
  { kind, pool, set, volume }: Pick<ReceiveRequest, "kind" | "set"> & Readonly<{ pool: Pool; volume: StoredVolume }>,
  signal: AbortSignal,
): Promise<Received & { readonly requestedAtMs: number }> {
  const { capacityBytes } = optionsOf(hello);
  if (hello.isReplicated) await sized.markReplicated(volume);
  // The record changes last, so an interrupted growth is repeated.
  if (Math.min(optionsOf(volume.record).capacityBytes, await imageBytes(pool.dir)) < capacityBytes)
    await pool.grow(capacityBytes, signal);
  const requestedAtMs = sized.deps.clock.now();
  const request = { epoch, requestedAtMs, capacityBytes, usedBytes: hello.usedBytes, progress: run.progress };
  const needsList = await lacksList({ ...volume, record: { ...volume.record, labels: hello.labels } });
  const storeList = needsList ? (packed: string) => unpackList(packed, volume) : undefined;
  return { ...(await receive(pool, wire, { ...request, kind, set, storeList }, signal)), requestedAtMs };
}

/** Whether it is the directory that a move left here before the volume was converted. It cannot take snapshots. */
function isPlainLeftover({ epoch, hello: { lineage } }: Transfer, { running, volume }: LockedVolume): boolean {
  if (volume === undefined || running.length > 0 || kindOf(volume.record) !== "directory") return false;
  return isSupersededIn(volume.record, lineage) && whyNotReceivable(volume.record, { epoch, lineage }) === undefined;
}

function isSpareOf(record: VolumeRecord, lineage: string): boolean {
  return kindOf(record) === "sized" && isSpare(record) && lineage !== "" && copyOf(record).lineage === lineage;
}

/** Returns the copy if it may take the home's data. */
function checkTarget({ epoch, hello, run }: Transfer, { running, volume }: LockedVolume): StoredVolume {
  const name = run.job.volume;
  const refuse = (text: string, reason?: Reason): SwarmError =>
    new SwarmError("FailedPrecondition", `cannot receive volume ${name}: ${text}`, { reason });
  if (volume === undefined) throw refuse("it was removed from this node");
  if (kindOf(volume.record) !== "sized") throw refuse(unrelatedText(name));
  const refusal = whyNotReceivable(volume.record, { epoch, lineage: hello.lineage });
  if (refusal !== undefined) throw refuse(refusal);
  if (running.length > 0)
    throw refuse(`its outdated copy is in use by ${running.join(", ")}; stop that container`, because("volume-in-use"));
  return volume;
}
