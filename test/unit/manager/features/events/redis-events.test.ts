// Tests writing cluster events to Redis, and reading them back when the history does not have them.

import assert from "node:assert/strict";
import { test } from "node:test";
import { EventReader } from "../../../../../manager/features/events/reader.ts";
import { shipEvents } from "../../../../../manager/features/events/ship.ts";
import type { History } from "../../../../../manager/features/history/types.ts";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { Group } from "../../../../../proto/base/task-group.ts";
import { silentLogger as logger } from "../../../../../proto/base/log.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { ClusterEvent } from "../../../../../proto/gen/events.ts";
import { recordText } from "../../../../../proto/model/redis/helpers.ts";
import { CLUSTER_EVENTS, CONTAINER_EVENTS, eventRecord } from "../../../../../proto/model/redis/events.ts";
import { addNode, memoryStore } from "../../../../support/manager/cluster-state.ts";
import { spinUntil } from "../../../../support/time/spin-until.ts";
import { fastClock } from "../../../../support/time/fast-clock.ts";
import { openTestHistory } from "../../../../support/manager/history.ts";
import { MemorySink } from "../../../../support/agent/memory-sink.ts";

const never = new AbortController().signal;

interface Bench extends Disposable {
  readonly archive: MemorySink;
  readonly history: History;
  /** Adds a node for each letter: "a" at 10 s, "b" at 11 s. */
  add(letters: string): Promise<void>;
  expect(letters: string): Promise<void>;
  elect(): void;
}

async function openBench(): Promise<Bench> {
  let nowMs = 5_000;
  const clock = { ...fastClock, now: () => nowMs };
  const [store, archive] = [memoryStore(clock), new MemorySink()];
  const { history } = await openTestHistory({ store, clock });
  const sent = (): string => archive.records.map((record) => recordText(record, "id")).join("");
  let leader = new Group(never);
  return {
    archive,
    history,
    add: async (letters) => {
      for (const letter of letters) {
        nowMs = Number.parseInt(letter, 36) * 1_000;
        await addNode(store, letter);
      }
    },
    expect: (letters) => spinUntil(() => sent() === letters, sent),
    elect: () => {
      leader.stop();
      leader = new Group(never);
      leader.spawn((stop) =>
        shipEvents({ redis: archive, history, store, clock, logger, random: seededRandom(1) }, stop),
      );
    },
    [Symbol.dispose]: () => leader.stop(),
  };
}

test("each event arrives once despite a new leader with a slow clock, a lost reply and an emptied Redis", async (t) => {
  using bench = await openBench();
  const { archive } = bench;
  await bench.add("az");
  bench.elect();
  await bench.expect("az");
  archive.isAway = true;
  await bench.add("b");
  bench.elect();
  await bench.add("c");
  archive.isAway = false;
  await bench.expect("azbc");
  const write = archive.write.bind(archive);
  const unanswered: typeof write = (...all) =>
    write(...all).then(() => Promise.reject(new SwarmError("Unavailable", "cut")));
  t.mock.method(archive, "write", unanswered, { times: 1 });
  await bench.add("d");
  await bench.expect("azbcd");
  await bench.add("e");
  await bench.expect("azbcde");
  archive.records.length = 0;
  await bench.add("f");
  await bench.expect("azbcdef");
});

for (const index of [2, 900])
  test(`a cluster that was restored sends all its events after an earlier one of index ${index}`, async () => {
    using bench = await openBench();
    bench.archive.offer(CLUSTER_EVENTS, eventRecord(ClusterEvent.create({ id: "x", index, atUs: 1_000 })));
    await bench.add("ab");
    bench.elect();
    await bench.expect("xab");
  });

test("Redis fills gaps in the history, interleaved with container events", async () => {
  using bench = await openBench();
  const { archive } = bench;
  await bench.add("abcdefg");
  bench.elect();
  await bench.expect("abcdefg");
  for (const [id, atUs] of [
    ["2", 14.5e6],
    ["1", 10.5e6],
  ] as const)
    archive.offer(CONTAINER_EVENTS, eventRecord(ClusterEvent.create({ id, atUs })));
  const history: History = {
    stateAt: () => assert.fail(),
    reach: () => ({ fromMs: 12_000, gaps: [{ fromMs: 13_000, toMs: 15_000 }], diskBytes: 0 }),
    commits: async function* (range, signal) {
      for await (const commit of bench.history.commits(range, signal))
        if ([3, 4, 7].includes(commit.version)) yield commit;
    },
  };
  const ask = async (sinceMs: number, untilMs = Infinity): Promise<string> => {
    const reader = new EventReader({ history, redis: archive, index: 7, changedAtMs: 0 });
    const told = await Array.fromAsync(reader.past({ sinceMs, untilMs }, never));
    return told.map((each) => ("id" in each ? each.id : "!")).join("");
  };
  assert.equal(await ask(10_000), "a1bcde2fg");
  assert.equal(await ask(1, 11_000), "!a1b");
  assert.equal(await ask(11_000, 14_000), "bcde");
  archive.isAway = true;
  assert.equal(await ask(10_000), "!!cdg!");
});
