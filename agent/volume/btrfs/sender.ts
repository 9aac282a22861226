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
import type { Offer, Wire } from "./wire.ts";

export interface SendRequest {
  /** The target's node ID. */
  readonly peer: string;
  readonly epoch: number;
  /** How soon the peer should return. */
  readonly intervalMs: number;
  /** Take a snapshot even if nothing seems to have changed. */
  readonly isFinal: boolean;
  readonly packList: () => Promise<string | undefined>;
}

interface Choice {
  readonly snapshot: Snapshot;
  readonly parent: Snapshot | undefined;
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
    let uuids: readonly string[] | undefined;
    try {
      const choice = await this.#pool.editing.run(async () => {
        const { parent, snapshot } = await this.#choose(offer, request, signal);
        // Until the peer returns, it is not known which of the two it has.
        uuids = [snapshot.uuid, ...(parent === undefined ? [] : [parent.uuid])];
        this.#claims.claim(request.peer, uuids, Infinity);
        return { parent, snapshot };
      }, signal);
      const { parent, snapshot } = choice;
      await wire.send({ uuid: snapshot.uuid, isIncremental: parent !== undefined, list }, signal);
      if (snapshot.uuid !== offer.newest) await this.#stream(wire, choice, signal);
    } finally {
      if (uuids !== undefined)
        this.#claims.claim(request.peer, uuids, this.#deps.clock.monotonicMs() + request.intervalMs);
      this.#keepSweeping();
    }
  }

  async #choose(offer: Offer, { epoch, isFinal }: SendRequest, signal: AbortSignal): Promise<Choice> {
    const candidates = await this.#parents();
    const parent = candidates.findLast(({ uuid }) => offer.uuids.includes(uuid));
    const last = candidates.at(-1);
    const isReusable = !isFinal && last?.kind === "sent" && (last !== parent || last.uuid === offer.newest);
    if (isReusable && (await isUnchangedSince(this.#pool, last.dir, signal))) return { snapshot: last, parent };
    try {
      const snapshot = await this.#pool.withTemporary(async (dir) => {
        await snapshotLive(this.#pool, dir, signal);
        const { uuid } = await inspectSubvolume(dir, signal);
        return this.#pool.add(dir, { kind: "sent", createdAtMs: this.#deps.clock.now(), epoch, uuid });
      }, signal);
      return { snapshot, parent };
    } catch (error) {
      // Only the old snapshots can give back the space that a new one needs.
      if (isDiskFull(error)) this.#claims.dropIdle();
      throw error;
    }
  }

  async #stream(wire: Wire, { parent, snapshot }: Choice, signal: AbortSignal): Promise<void> {
    const { root } = this.#pool;
    const confined = ({ dir }: Snapshot): string => join(CONFINED_POOL, relative(root, dataIn(dir)));
    const args = [...(parent === undefined ? [] : ["-p", confined(parent)]), confined(snapshot)];
    const stop = new AbortController();
    const { exited, stdin, stdout } = startStreaming(root, ["send", ...args], AbortSignal.any([signal, stop.signal]));
    stdin.end();
    try {
      for await (const piece of stdout) await wire.write(piece as Buffer, signal);
    } catch (error) {
      stop.abort(error);
    }
    await exited;
    stop.signal.throwIfAborted();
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
        await clock.sleep(SWEEP_EVERY_MS, this.signal);
        const once = (signal: AbortSignal): Promise<boolean> =>
          this.#pool.editing.run(() => this.#sweep(signal), signal);
        isDone = await this.#pool.use(once, this.signal).catch((error: unknown) => {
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
    this.#claims.expire(this.#deps.clock.monotonicMs(), await spaceOf(this.#pool.dir));
    const unneeded = (await this.#parents()).filter(({ uuid }) => !this.#claims.has(uuid));
    for (const { dir } of unneeded) await this.#pool.delete(dir);
    if (unneeded.length > 0) await this.#pool.sync(signal);
    this.#isSweeping = !this.#claims.isEmpty;
    return !this.#isSweeping;
  }
}
