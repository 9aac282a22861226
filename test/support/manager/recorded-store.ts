// Stores with history that replicate from a shared log, and an independent record to compare their history with.

import assert from "node:assert/strict";
import type { HistoryStore, HistoryStoreOptions } from "../../../manager/features/history/history-store.ts";
import type { CommitRange, History } from "../../../manager/features/history/types.ts";
import { Store, type StoreCommit } from "../../../manager/persistence/store/store.ts";
import { defined } from "../../../proto/base/assert.ts";
import { Service } from "../../../proto/gen/objects.ts";
import { type NormalizedService, normalizeService } from "../../../proto/model/objects.ts";
import { FakeProposer } from "./fake-proposer.ts";
import { openTestHistory } from "./history.ts";
import { ManualClock } from "../time/manual-clock.ts";
import { SimDisk } from "../sim-disk.ts";

const never = new AbortController().signal;

export interface Replica {
  readonly store: Store;
  readonly disk: SimDisk;
  readonly historyStore: HistoryStore;
  readonly history: History;
}

export class RecordedStore {
  readonly clock: ManualClock = new ManualClock();
  /** The skew of the leader's clock. */
  wrongByMs = 0;
  readonly store: Store = new Store({ now: () => this.clock.now() + this.wrongByMs });
  readonly record: { readonly commit: StoreCommit; readonly services: readonly NormalizedService[] }[] = [];
  readonly #proposer = new FakeProposer();

  constructor() {
    this.store.attach(this.#proposer);
    this.store.subscribe((commit) => this.record.push({ commit, services: this.store.view().services.all() }));
  }

  /** Opens a replica, with an empty store unless one is given. */
  async open(options: Partial<HistoryStoreOptions> & { readonly disk?: SimDisk } = {}): Promise<Replica> {
    const { disk = new SimDisk(), store = new Store({ now: () => this.clock.now() }) } = options;
    const historyStore = await openTestHistory({ clock: this.clock, ...options, disk, store });
    return { store, disk, historyStore, history: historyStore.history };
  }

  /** Creates, updates and removes services, with one change every `minutes`. */
  async change(
    count: number,
    { minutes = 20, text = "" }: { readonly minutes?: number; readonly text?: string } = {},
  ): Promise<void> {
    for (let done = 0; done < count; done++) {
      if (minutes > 0) await this.clock.advance(minutes * 60_000);
      const number = this.store.version;
      const service = normalizeService(
        Service.create({ id: `s${number % 3}`, spec: { name: `name-${number}`, labels: { text } } }),
      );
      await this.store.update(
        ({ services }) => {
          if (services.get(service.id) === undefined) services.create(service);
          else if (number % 5 === 0) services.remove(service.id);
          else services.update(service);
        },
        { author: `user-${number}` },
      );
    }
  }

  replay({ store }: Replica): void {
    for (const changes of this.#proposer.log.slice(store.version)) store.apply(changes, store.version + 1);
  }

  snapshot({ store }: Replica): void {
    store.restore(Buffer.concat([...this.store.save()]), this.store.version);
  }

  timeOf(index: number): number {
    return defined(this.record[index - 1], "the entry").commit.atMs;
  }

  /** Asserts that every commit, and the state at it and just before the next, match the record. */
  async assertWhole({ history }: Replica): Promise<void> {
    const byId = (services: readonly NormalizedService[]): unknown => new Map(services.map((each) => [each.id, each]));
    let count = 0;
    for await (const { view, ...commit } of history.commits({ from: { sinceMs: 0 }, until: "now" }, never)) {
      const wanted = defined(this.record[count++], "the commit");
      assert.deepEqual(commit, wanted.commit);
      const lastMs = (this.record[count]?.commit.atMs ?? Infinity) - 1;
      for (const state of [view, await history.stateAt(commit.atMs, never), await history.stateAt(lastMs, never)])
        assert.deepEqual(byId(state.services.all()), byId(wanted.services));
    }
    assert.equal(count, this.record.length);
    assert.deepEqual(history.reach().gaps, []);
  }
}

export function indexesIn(history: History, range: Partial<CommitRange> = {}): Promise<number[]> {
  return Array.fromAsync(
    history.commits({ from: { sinceMs: 0 }, until: "now", ...range }, never),
    ({ version }) => version,
  );
}

/** Oldest first. */
export function segmentPaths(disk: SimDisk): string[] {
  return disk.paths.filter((path) => path.endsWith(".seg")).sort((a, b) => a.localeCompare(b, "en", { numeric: true }));
}
