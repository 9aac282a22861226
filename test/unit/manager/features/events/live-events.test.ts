// Tests many event listeners that share one history reader.

import assert from "node:assert/strict";
import { test } from "node:test";
import { LiveEvents } from "../../../../../manager/features/events/live.ts";
import { Network } from "../../../../../proto/gen/objects.ts";
import { normalizeNetwork } from "../../../../../proto/model/objects.ts";
import { RecordedStore } from "../../../../support/manager/recorded-store.ts";

const never = new AbortController().signal;

test("listeners share one reader, and one that is late or falls far behind misses nothing", async (t) => {
  const log = new RecordedStore();
  const { history, historyStore } = await log.open({ store: log.store });
  const commits = t.mock.method(history, "commits").mock;
  const live = new LiveEvents(history, log.store, log.clock);
  const listen = async (stall?: Promise<unknown>): Promise<number[]> => {
    const seen: number[] = [];
    const reading = Array.fromAsync(live.after(0, never), ({ version }) => {
      seen.push(version);
      return stall;
    });
    await assert.rejects(reading, /the manager is stopping/);
    return seen;
  };
  const goOn = Promise.withResolvers<undefined>();
  const listeners = [listen(goOn.promise), ...Array.from({ length: 50 }, () => listen())];
  await log.change(2);
  assert.equal(commits.callCount(), 1);
  listeners.push(listen());
  const network = normalizeNetwork(Network.create({ spec: {} }));
  for (let entry = 0; entry < 102; entry++) {
    await log.store.update(({ networks }) => {
      for (let place = 0; place < 200; place++) networks.create({ ...network, id: `${entry}.${place}` });
    });
    await log.clock.advance(100);
  }
  goOn.resolve(undefined);
  await log.change(2);
  await log.clock.advance(100);
  assert.equal(commits.callCount(), 3);
  await historyStore.close();
  const all = log.record.map(({ commit }) => commit.version);
  for (const seen of await Promise.all(listeners)) assert.deepEqual(seen, all);
});

test("reading stops after the last listener leaves, and restarts with the next one", async (t) => {
  const log = new RecordedStore();
  const { history } = await log.open({ store: log.store });
  const commits = t.mock.method(history, "commits").mock;
  const live = new LiveEvents(history, log.store, log.clock);
  for (const index of [0, 1]) {
    const entries = live.after(index, never);
    const [first] = await Promise.all([entries.next(), log.change(1)]);
    assert.partialDeepStrictEqual(first.value, { version: index + 1 });
    await entries.return(undefined);
    assert.equal(commits.calls[index]?.arguments[1]?.aborted, true);
  }
});
