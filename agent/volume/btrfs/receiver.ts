// The target's half of a transfer: makes room, receives a snapshot, and adds it once it is complete and on disk.

import { readdir } from "node:fs/promises";
import { join, relative } from "node:path";
import { isDiskFull } from "../../../proto/base/disk-full.ts";
import { unavailable } from "../../../proto/base/errors.ts";
import { largestSizeOf } from "./auto/replica-room.ts";
import { CONFINED_POOL, startStreaming } from "./commands.ts";
import { keepOrDelete } from "./history/received.ts";
import { RESIZED_BYTES_MIN, imageBytes, spaceOf } from "./image.ts";
import { deleteLive } from "./live.ts";
import type { Pool } from "./pool.ts";
import { accept } from "./sets/choices.ts";
import type { Snapshot } from "./snapshots.ts";
import { hasSubvolume, inspectSubvolume } from "./subvolumes.ts";
import { OFFER_MAX, type SetRequest, type Wire, written } from "./wire.ts";

export interface ReceiveRequest {
  readonly epoch: number;
  readonly requestedAtMs: number;
  readonly kind: "pending" | "received";
  readonly set: SetRequest | undefined;
  readonly capacityBytes: number;
  /** What the source's file system uses. */
  readonly usedBytes: number;
  /** Undefined unless the copy lacks its list of files. */
  readonly storeList: ((packed: string) => Promise<void>) | undefined;
  readonly progress: (progress: { readonly doneBytes: number; readonly totalBytes: number }) => void;
}

export interface Received {
  readonly bytes: number;
  /** The source's data as of the request. */
  readonly snapshot: Snapshot;
}

const MIB = 2 ** 20;
/** For metadata, which btrfs allocates in large chunks. */
const SPARE_BYTES = 64 * MIB;
const SPARE_SHARE = 0.02;
const FULL_SHARE = 0.8;
/** Limits the room that a peer can ask for: kept snapshots, the last copy and the new one. */
const CAPACITIES_MAX = 4;
const SHRINK_BELOW_SHARE = 0.75;

/** The pools whose last transfer ran out of space. */
const cramped = new WeakSet<Pool>();
/** For each pool that is too large: the rounds in which its data has been small enough. */
const shrinkableRounds = new WeakMap<Pool, number>();

/** The snapshot is of the requested kind, unless it had been "received" before. */
export async function receive(pool: Pool, wire: Wire, request: ReceiveRequest, signal: AbortSignal): Promise<Received> {
  const { epoch, kind, requestedAtMs, set, storeList, usedBytes } = request;
  const snapshots = await pool.snapshots();
  const parents = snapshots.filter((each) => each.kind !== "kept").slice(-OFFER_MAX);
  const newest = parents.findLast((each) => each.kind !== "sent" && each.epoch === epoch);
  const offer = { uuids: parents.map(({ uuid }) => uuid), newest: newest?.uuid ?? "", set };
  await wire.send(
    { ...offer, largestBytes: await largestSizeOf(pool.dir), needsList: storeList !== undefined },
    signal,
  );
  const { isIncremental, list, uuid } = await wire.plan(signal);
  if (list !== undefined) await storeList?.(list);
  if (uuid === newest?.uuid) {
    if (newest.kind === "received") return { bytes: 0, snapshot: newest };
    // The attempt that added it may have ended before its sync.
    const snapshot = kind === "pending" ? newest : await pool.editing.run(() => accept(pool, newest), signal);
    await pool.sync(signal);
    return { bytes: 0, snapshot };
  }
  const isSecondCopy = !isIncremental && (snapshots.length > 0 || (await pool.hasLive()));
  await makeRoom(pool, { ...request, isSecondCopy }, signal);
  const into = async (dir: string): Promise<Received> => {
    const onBytes = (doneBytes: number): void =>
      request.progress({ doneBytes, totalBytes: isIncremental ? 0 : Math.max(doneBytes, usedBytes) });
    const bytes = await receiveStream(pool, { dir, wire, onBytes }, signal);
    cramped.delete(pool);
    await checkReceived(dir, uuid, signal);
    await pool.sync(signal);
    const snapshot = await pool.editing.run(async () => {
      const added = await pool.add(dir, { kind, createdAtMs: requestedAtMs, epoch, uuid });
      for (const each of snapshots) if (each.kind === "pending") await pool.delete(each.dir);
      return added;
    }, signal);
    await pool.sync(signal);
    return { bytes, snapshot };
  };
  return pool.withTemporary(into, signal).catch((error: unknown) => {
    if (isDiskFull(error)) cramped.add(pool);
    throw error;
  });
}

/** Removes what the newest received snapshot supersedes. Call it once the record says that the copy is a replica. */
export async function dropSuperseded(
  pool: Pool,
  signal: AbortSignal,
  { keepsHistory = false }: { readonly keepsHistory?: boolean } = {},
): Promise<void> {
  await deleteLive(pool, signal);
  await pool.editing.run(async () => {
    const snapshots = await pool.snapshots();
    const newest = snapshots.findLast(({ kind }) => kind === "received");
    for (const each of snapshots)
      if (each.kind !== "kept" && each !== newest)
        await (keepsHistory ? keepOrDelete(pool, each) : pool.delete(each.dir));
  }, signal);
}

/** Returns the room that a transfer or a restore borrowed to the host, once the data fits without it. */
export async function returnRoom(
  pool: Pool,
  capacityBytes: number,
  signal: AbortSignal,
  hasSameSize: () => boolean = () => true,
): Promise<void> {
  const { lentBytes } = pool;
  const sizeBytes = Math.max(capacityBytes + lentBytes, RESIZED_BYTES_MIN);
  if ((await imageBytes(pool.dir)) <= sizeBytes || cramped.has(pool)) return;
  await pool.sync(signal);
  if ((await spaceOf(pool.dir)).usedBytes > sizeBytes * SHRINK_BELOW_SHARE) return;
  const round = (shrinkableRounds.get(pool) ?? 0) + 1;
  shrinkableRounds.set(pool, round);
  // An attempt moves data, and fails while the chunks do not fit, so the gaps between attempts double.
  if (!Number.isInteger(Math.log2(round))) return;
  try {
    await pool.shrink(sizeBytes, signal, () => pool.lentBytes <= lentBytes && hasSameSize());
    shrinkableRounds.delete(pool);
  } catch (error) {
    if (!isDiskFull(error)) throw error;
  }
}

/**
 * Lets the file outgrow the volume's size if needed. The old copy must stay until a second one is complete, and a full
 * volume may not fit into a file system of the same size, whose chunks are divided differently.
 */
async function makeRoom(
  pool: Pool,
  request: ReceiveRequest & { readonly isSecondCopy: boolean },
  signal: AbortSignal,
): Promise<void> {
  const { capacityBytes, isSecondCopy, usedBytes } = request;
  const { availableBytes, totalBytes } = await spaceOf(pool.dir);
  const isCramped = cramped.has(pool);
  if (!isSecondCopy && !isCramped && usedBytes < totalBytes * FULL_SHARE) return;
  const lackBytes = usedBytes * (1 + SPARE_SHARE) + SPARE_BYTES - (isSecondCopy ? availableBytes : totalBytes);
  const moreBytes = isCramped ? Math.max(lackBytes, capacityBytes / 2) : lackBytes;
  const beforeBytes = await imageBytes(pool.dir);
  const sizeBytes = Math.min(Math.ceil((beforeBytes + moreBytes) / MIB) * MIB, capacityBytes * CAPACITIES_MAX);
  if (moreBytes > 0 && sizeBytes > beforeBytes) await pool.grow(sizeBytes, signal);
}

async function receiveStream(
  { root }: Pool,
  { dir, onBytes, wire }: { readonly dir: string; readonly wire: Wire; readonly onBytes: (bytes: number) => void },
  signal: AbortSignal,
): Promise<number> {
  const stop = new AbortController();
  const until = AbortSignal.any([signal, stop.signal]);
  // `receive` trusts its stream. The chroot keeps it from the other snapshots, and -e from receiving a second one.
  const args = ["receive", "-e", "--chroot", "-m", CONFINED_POOL, join(CONFINED_POOL, relative(root, dir))] as const;
  const { exited, stdin, stdout } = startStreaming(root, args, until);
  stdout.resume();
  let bytes = 0;
  try {
    for (let piece = await wire.read(until); piece !== undefined; piece = await wire.read(until)) {
      onBytes((bytes += piece.length));
      // If it stops reading, its exit status says why.
      if (
        !(await written(stdin, piece).then(
          () => true,
          () => false,
        ))
      )
        break;
    }
    stdin.end();
  } catch (error) {
    stop.abort(error);
  }
  await exited;
  stop.signal.throwIfAborted();
  return bytes;
}

/** A stream that breaks off leaves a writable subvolume without a received UUID. */
async function checkReceived(dir: string, uuid: string, signal: AbortSignal): Promise<void> {
  const isAlone = (await readdir(dir)).length === 1 && (await hasSubvolume(dir));
  const info = isAlone ? await inspectSubvolume(dir, signal) : undefined;
  if (info?.isReadOnly !== true || info.receivedUuid !== uuid)
    throw unavailable("the other node did not send the complete snapshot that it announced");
}
