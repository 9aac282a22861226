// A leader's real store and passes, without Raft or sessions. The log is in memory, outside the JavaScript heap.

import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { PassRunner } from "../../../manager/mechanisms/passes/pass-runner.ts";
import { leaderPasses } from "../../../manager/features/catalog.ts";
import { Store } from "../../../manager/persistence/store/store.ts";
import type { ReadTx, WriteTx } from "../../../manager/persistence/store/tx.ts";
import { silentLogger } from "../../../proto/base/log.ts";
import { seededRandom } from "../../../proto/base/random.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { newId } from "../../../proto/model/ids.ts";
import { decodeStored, encodeStored } from "../../../proto/model/stored-changes.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import type { Meter } from "./meter.ts";
import { reported } from "./objects.ts";

const BATCH = 100;
const ROUNDS_MAX = 1_000;
const NOW_MS = 1_700_000_000_000;

export class ScaleCluster {
  readonly #meter: Meter;
  readonly #random = seededRandom(1);
  /** The entries since the last snapshot. */
  #log: Uint8Array[] = [];
  #runner: PassRunner | undefined;
  #store: Store = this.#emptyStore();

  constructor(meter: Meter) {
    this.#meter = meter;
  }

  get view(): ReadTx {
    return this.#store.view();
  }

  newId(): string {
    return newId(this.#random);
  }

  /** Starts a term with new passes. */
  async lead(): Promise<void> {
    this.#runner = new PassRunner({ passes: leaderPasses(() => this.newId()), logger: silentLogger, strict: true });
    this.#runner.showAll(this.view);
    await this.rest();
  }

  /** Replaces the store with one that has applied the log, like a follower. There must have been no snapshot. */
  replayLog(): void {
    this.#store = this.#emptyStore();
    for (const [position, entry] of this.#log.entries()) this.#store.apply(decodeStored(entry), position + 1);
  }

  /** Replaces the store with one that has loaded its snapshot. Returns the snapshot's size in bytes. */
  reloadSnapshot(): number {
    this.#log = [];
    const { version } = this.#store;
    const snapshot = Buffer.concat([...this.#store.save()]);
    this.#store = this.#emptyStore();
    this.#store.restore(snapshot, version);
    return snapshot.length;
  }

  /** Commits the writes in batches, without running the passes. */
  async write<T>(items: readonly T[], write: (tx: WriteTx, item: T) => void): Promise<void> {
    for (let from = 0; from < items.length; from += BATCH) {
      await this.#update((tx) => {
        for (const item of items.slice(from, from + BATCH)) write(tx, item);
      });
    }
  }

  /** Runs the passes until nothing changes and none asks to run again at once. */
  async rest(): Promise<void> {
    const runner = this.#runner;
    assert.ok(runner !== undefined, "the cluster has a leader");
    for (;;) {
      const { changed, next } = await this.#update((tx) => runner.run(tx, NOW_MS));
      if (!changed && (next === null || next > NOW_MS)) return;
    }
  }

  /** Runs until agents have nothing to report and the passes have nothing to do. */
  async settle(): Promise<void> {
    for (let round = 0; round < ROUNDS_MAX; round += 1) {
      await this.rest();
      if ((await this.#report()) === 0) return;
    }
    assert.fail(`the cluster does not come to rest in ${ROUNDS_MAX} rounds`);
  }

  /** Reports as healthy agents would: desired tasks run and the others stop. */
  async #report(): Promise<number> {
    const due = this.view.tasks.all().flatMap(({ id, status, desiredState }) => {
      if (status.state < TaskState.ASSIGNED || isTerminal(status.state)) return [];
      return wantsToRun(desiredState) && status.state >= TaskState.RUNNING ? [] : [id];
    });
    for (let from = 0; from < due.length; from += BATCH) {
      await this.write(due.slice(from, from + BATCH), (tx, id) => {
        const task = tx.tasks.get(id);
        if (task !== undefined) tx.tasks.update(reported(task, NOW_MS));
      });
      await this.rest();
    }
    return due.length;
  }

  #emptyStore(): Store {
    this.#runner = undefined;
    const store = new Store({ now: () => NOW_MS });
    store.attach({
      propose: (changes, onCommit) => {
        const entry = encodeStored(changes);
        assert.ok(entry.length <= DEFAULTS.transactionBytesMax, "a transaction is within its limit");
        this.#log.push(entry);
        const index = store.version + 1;
        onCommit(index);
        return Promise.resolve({ kind: "committed", index });
      },
    });
    store.subscribe(({ events }) => this.#runner?.observe(events));
    return store;
  }

  /** Runs the function, encodes and commits it, and notifies the passes in one turn of the event loop, then yields. */
  async #update<T>(fn: (tx: WriteTx) => T): Promise<T> {
    const result = await this.#meter.turn(() => this.#store.update(fn));
    // Yield like a real commit that waits for the disk, so that garbage collection runs here and not in the next turn.
    await setImmediate();
    return result;
  }
}
