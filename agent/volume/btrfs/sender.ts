// The home's half of a transfer: takes snapshots, sends them, and deletes those that no peer needs.

import { join, relative } from "node:path";
import { isDiskFull } from "../../../proto/base/disk-full.ts";
import { errorText } from "../../../proto/base/errors.ts";
import { Claims } from "./claims.ts";
import { CONFINED_POOL, startStreaming } from "./commands.ts";
import { spaceOf } from "./image.ts";
import { isUnchangedSince, snapshotLive } from "./live.ts";
import type { Pool, PoolDeps } from "./pool.ts";
import type { Snapshot } from "./snapshots.ts";
import { dataIn, inspectSubvolume } from "./subvolumes.ts";
import type { Offer, SetRequest, Wire } from "./wire.ts";

export interface SendRequest {
  /** The volume's. */
  readonly name: string;
  /** The target's node ID. */
  readonly peer: string;
  readonly epoch: number;
  /** How soon the peer should return. */
  readonly intervalMs: number;
  /** Take a snapshot even if nothing seems to have changed. */
  readonly isFinal: boolean;
  readonly packList: () => Promise<string | undefined>;
  /** Chooses the snapshot if the peer asks for a set. */
  readonly joinSet: ((request: SetRequest, source: SnapshotSource) => Promise<Snapshot>) | undefined;
}

/** The snapshots that one transfer can send. The one that was returned last is safe from deletion. */
export interface SnapshotSource {
  readonly name: string;
  readonly pool: Pool;
  /** The size of the volume's latest stream. */
  readonly sentBytes: number;
  /** The one that will do if the volume has not changed since. */
  readonly reusable: (signal: AbortSignal) => Promise<Snapshot | undefined>;
  readonly take: (signal: AbortSignal) => Promise<Snapshot>;
  /** Adds one that was taken into a temporary directory. */
  readonly add: (dir: string, signal: AbortSignal) => Promise<Snapshot>;
}

interface Choice {
  readonly snapshot: Snapshot;
  readonly parent: Snapshot | undefined;
}

interface Transfer extends Pick<Choice, "parent"> {
  readonly offer: Offer;
  readonly request: SendRequest;
  readonly onFull: () => void;
}

export const SWEEP_EVERY_MS = 5_000;

/** Exists only while the copy is the home, because any other copy needs its snapshots. */
export class Sender {
  /** Aborts when the copy is no longer the home. */
  readonly signal: AbortSignal;
  readonly #pool: Pool;
  readonly #deps: PoolDeps;
  readonly #claims = new Claims();
  #isSweeping = false;
  #sentBytes = 0;
  /** Each round supersedes a snapshot, which holds space, so sweeps keep pace with frequent rounds. */
  #sweepEveryMs = SWEEP_EVERY_MS;

  constructor(pool: Pool, deps: PoolDeps, signal: AbortSignal) {
    this.#pool = pool;
    this.#deps = deps;
    this.signal = signal;
  }

  /** Keeps the existing snapshots for peers that return within `intervalMs`. Call it first. */
  async inherit(intervalMs: number): Promise<void> {
    const uuids = (await this.#parents()).map(({ uuid }) => uuid);
    this.#claims.inherit(uuids, this.#deps.clock.monotonicMs() + intervalMs);
    this.#keepSweeping();
  }

  /** Answers the peer's offer. */
  async send(wire: Wire, request: SendRequest, signal: AbortSignal): Promise<void> {
    const offer = await wire.offer(signal);
    const list = offer.needsList === true ? await request.packList() : undefined;
    const { intervalMs, joinSet, peer } = request;
    this.#sweepEveryMs = Math.min(SWEEP_EVERY_MS, intervalMs);
    const parent = await this.#pool.editing.run(async () => {
      const common = (await this.#parents()).findLast(({ uuid }) => offer.uuids.includes(uuid));
      this.#claims.claim(peer, uuidsOf([common]), Infinity);
      return common;
    }, signal);
    let snapshot: Snapshot | undefined;
    let isFull = false as boolean;
    try {
      const source = this.#source({ offer, parent, request, onFull: () => (isFull = true) });
      snapshot = await (offer.set && joinSet ? joinSet(offer.set, source) : chooseAlone(source, signal));
      await wire.send({ uuid: snapshot.uuid, isIncremental: parent !== undefined, list }, signal);
      this.#sentBytes = snapshot.uuid === offer.newest ? 0 : await this.#stream(wire, { parent, snapshot }, signal);
    } finally {
      // Until the peer returns, it is not known which of the two it has.
      this.#claims.claim(peer, uuidsOf([snapshot, parent]), this.#deps.clock.monotonicMs() + intervalMs);
      // Only the old snapshots can give back the space that a new one needs.
      if (isFull) this.#claims.dropIdle();
      this.#keepSweeping();
    }
  }

  #source({ offer, onFull, parent, request }: Transfer): SnapshotSource {
    const { epoch, isFinal, name, peer } = request;
    const pool = this.#pool;
    const claimed = <T extends Snapshot | undefined>(find: () => Promise<T>, signal: AbortSignal): Promise<T> =>
      pool.editing.run(async () => {
        const snapshot = await find();
        this.#claims.claim(peer, uuidsOf([snapshot, parent]), Infinity);
        return snapshot;
      }, signal);
    const reusable = async (): Promise<Snapshot | undefined> => {
      const last = (await this.#parents()).at(-1);
      const isKnown = last?.uuid === parent?.uuid && last?.uuid !== offer.newest;
      return isFinal || isKnown || last?.kind !== "sent" ? undefined : last;
    };
    const add = async (dir: string, signal: AbortSignal): Promise<Snapshot> => {
      const { uuid } = await inspectSubvolume(dir, signal);
      return pool.add(dir, { kind: "sent", createdAtMs: this.#deps.clock.now(), epoch, uuid });
    };
    const take = (signal: AbortSignal): Promise<Snapshot> =>
      pool
        .withTemporary((dir) => snapshotLive(pool, dir, signal).then(() => add(dir, signal)), signal)
        .catch((error: unknown) => {
          if (isDiskFull(error)) onFull();
          throw error;
        });
    return {
      name,
      pool,
      sentBytes: this.#sentBytes,
      reusable: (signal) => claimed(reusable, signal),
      take: (signal) => claimed(() => take(signal), signal),
      add: (dir, signal) => claimed(() => add(dir, signal), signal),
    };
  }

  /** Returns the bytes sent. */
  async #stream(wire: Wire, { parent, snapshot }: Choice, signal: AbortSignal): Promise<number> {
    const { root } = this.#pool;
    const confined = ({ dir }: Snapshot): string => join(CONFINED_POOL, relative(root, dataIn(dir)));
    const args = [...(parent === undefined ? [] : ["-p", confined(parent)]), confined(snapshot)];
    const stop = new AbortController();
    const { exited, stdin, stdout } = startStreaming(root, ["send", ...args], AbortSignal.any([signal, stop.signal]));
    stdin.end();
    let bytes = 0;
    try {
      for await (const piece of stdout as AsyncIterable<Buffer>) {
        bytes += piece.length;
        await wire.write(piece, signal);
      }
    } catch (error) {
      stop.abort(error);
    }
    await exited;
    stop.signal.throwIfAborted();
    return bytes;
  }

  async #parents(): Promise<readonly Snapshot[]> {
    return (await this.#pool.snapshots()).filter(({ kind }) => kind !== "kept");
  }

  /** Runs for as long as there are snapshots, because a peer that stays away triggers nothing. */
  #keepSweeping(): void {
    if (this.#isSweeping) return;
    const { clock, logger } = this.#deps;
    this.#isSweeping = true;
    const sweep = async (): Promise<void> => {
      for (let isDone = false; !isDone;) {
        await clock.sleep(this.#sweepEveryMs, this.signal);
        isDone = await this.#pool
          .use((signal) => this.#sweep(signal), this.signal)
          .catch((error: unknown) => {
            this.signal.throwIfAborted();
            logger.warn("failed to delete old snapshots", { path: this.#pool.dir, error: errorText(error) });
            return false;
          });
      }
    };
    // It rejects only when it is stopped.
    sweep().catch(() => undefined);
  }

  /** Returns true if no snapshot is left. */
  async #sweep(signal: AbortSignal): Promise<boolean> {
    const unneeded = await this.#pool.editing.run(async () => {
      this.#claims.expire(this.#deps.clock.monotonicMs(), await spaceOf(this.#pool.dir));
      const unclaimed = (await this.#parents()).filter(({ uuid }) => !this.#claims.has(uuid));
      for (const { dir } of unclaimed) await this.#pool.delete(dir);
      return unclaimed;
    }, signal);
    if (unneeded.length > 0) await this.#pool.sync(signal);
    this.#isSweeping = unneeded.length > 0 || !this.#claims.isEmpty;
    return !this.#isSweeping;
  }
}

async function chooseAlone(source: SnapshotSource, signal: AbortSignal): Promise<Snapshot> {
  const last = await source.reusable(signal);
  return last !== undefined && (await isUnchangedSince(source.pool, last.dir, signal)) ? last : source.take(signal);
}

function uuidsOf(snapshots: readonly (Snapshot | undefined)[]): readonly string[] {
  return snapshots.flatMap((each) => each?.uuid ?? []);
}
