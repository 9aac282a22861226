// Tests the append thread on a full disk. Completed writes are not repeated, and nothing is acknowledged until
// everything is durable.

import assert from "node:assert/strict";
import { test } from "node:test";
import { EMPTY_CONF_STATE, type Entry, type HardState, type Message, message } from "raft-ts";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { AppendLoop } from "../../../../../manager/persistence/replication/append-loop.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";

interface Work {
  readonly hard: HardState | null;
  readonly entries: readonly Entry[];
}

/** A storage whose calls have space or not as `room` lists. Later calls always have space. */
class Disk {
  readonly clock = new ManualClock();
  readonly calls: string[] = [];
  readonly full: (string | undefined)[] = [];
  readonly said: string[] = [];
  readonly failures: unknown[] = [];
  readonly loop: AppendLoop;
  readonly #room: boolean[];

  constructor(room: readonly boolean[]) {
    this.#room = [...room];
    this.loop = new AppendLoop({
      storage: {
        initialState: () => ({ hard: { term: 1, vote: 0, commit: 0 }, conf: EMPTY_CONF_STATE }),
        append: (work) =>
          Promise.resolve(this.#takes("append", work) ? { kind: "durable" } : { kind: "full", reason: "no room" }),
      },
      clock: this.clock,
      random: seededRandom(1),
      deliver: (responses) => this.said.push(...responses.map((each) => each.type)),
      install: (work) =>
        this.#takes("install", work)
          ? Promise.resolve()
          : Promise.reject(new SwarmError("ResourceExhausted", "no room for the snapshot")),
      onFull: (reason) => this.full.push(reason),
      onDurable: () => undefined,
      onFailure: (error) => this.failures.push(error),
    });
  }

  #takes(call: string, { hard, entries }: Work): boolean {
    const at = hard === null ? "-" : `${hard.term}/${hard.vote}/${hard.commit}`;
    this.calls.push(`${call} ${at} ${entries.map((entry) => entry.index).join()}`.trimEnd());
    return this.#room.shift() ?? true;
  }
}

const snapshot = { index: 7, term: 2, conf: EMPTY_CONF_STATE, data: new Uint8Array(0) };
const installing = message({
  type: "storageAppend",
  term: 3,
  vote: 2,
  commit: 7,
  snapshot,
  responses: [message({ type: "appResp" })],
});
const entry: Entry = { index: 8, term: 3, type: 0, data: new Uint8Array(0) };
const following = message({
  type: "storageAppend",
  term: 3,
  vote: 2,
  commit: 8,
  entries: [entry],
  responses: [message({ type: "storageAppendResp" })],
});

test("retries a snapshot that does not fit on the disk until it fits", async () => {
  const disk = new Disk([false, false]);
  disk.loop.push(installing);
  await disk.clock.advance(0);
  assert.deepEqual(disk.calls, ["install 3/2/7"]);
  assert.deepEqual([disk.full, disk.said], [["no room for the snapshot"], []]);
  await disk.clock.advance(10_000);
  assert.deepEqual(disk.calls, ["install 3/2/7", "install 3/2/7", "install 3/2/7"]);
  assert.equal(disk.full.at(-1), undefined);
  assert.deepEqual([disk.said, disk.failures], [["appResp"], []]);
});

test("does not reinstall a snapshot when the entries after it did not fit", async () => {
  // The first write blocks the others, so that the snapshot and the following entries form one batch.
  const disk = new Disk([true, true, false, false]);
  disk.loop.push(message({ type: "storageAppend", term: 2, vote: 2, commit: 0 }));
  disk.loop.push(installing);
  disk.loop.push(following);
  await disk.clock.advance(0);
  assert.deepEqual(disk.calls, ["append 2/2/0", "install 3/2/7", "append 3/2/8 8"]);
  assert.deepEqual(disk.said, [], "nothing is said before all of it is durable");
  await disk.clock.advance(10_000);
  assert.deepEqual(disk.calls.slice(3), ["append 3/2/8 8", "append 3/2/8 8"]);
  assert.deepEqual(disk.said, ["appResp", "storageAppendResp"]);
  assert.deepEqual([disk.full.at(-1), disk.failures], [undefined, []]);
});

test("a vote is durable before it is sent, even in an existing term, and a commit index alone blocks nothing", async () => {
  const disk = new Disk([false]);
  const answer = message({ type: "voteResp" });
  disk.loop.push(message({ type: "storageAppend", term: 1, vote: 2, commit: 0, responses: [answer] }));
  await disk.clock.advance(0);
  assert.deepEqual([disk.calls, disk.said], [["append 1/2/0"], []]);
  await disk.clock.advance(10_000);
  assert.deepEqual(disk.said, ["voteResp"]);
  disk.loop.push(message({ type: "storageAppend", term: 1, vote: 2, commit: 1, responses: [answer] }));
  assert.deepEqual(disk.said, ["voteResp", "voteResp"]);
  assert.deepEqual(disk.calls, ["append 1/2/0", "append 1/2/0"]);
});

test("a commit index that advances during a write is written with the next entries or on flush", async () => {
  const disk = new Disk([]);
  const committed = (commit: number): Message =>
    message({ type: "storageAppend", term: 1, vote: 0, commit, responses: [message({ type: "appResp" })] });
  disk.loop.push(message({ ...following, term: 1, vote: 0, commit: 0 }));
  disk.loop.push(committed(1));
  disk.loop.push(committed(2));
  assert.deepEqual(disk.said, [], "what was asked for before is said before");
  await disk.clock.advance(0);
  assert.deepEqual(disk.calls, ["append 1/0/0 8"]);
  assert.deepEqual(disk.said, ["storageAppendResp", "appResp", "appResp"]);
  disk.loop.flush();
  disk.loop.flush();
  await disk.clock.advance(0);
  assert.deepEqual(disk.calls.slice(1), ["append 1/0/2"]);
  disk.loop.push(message({ ...following, term: 1, vote: 0, commit: 2, entries: [{ ...entry, index: 9 }] }));
  disk.loop.push(committed(3));
  await disk.clock.advance(0);
  disk.loop.push(message({ type: "storageAppend", entries: [{ ...entry, index: 10 }] }));
  await disk.clock.advance(0);
  assert.deepEqual(disk.calls.slice(2), ["append 1/0/2 9", "append 1/0/3 10"]);
});

test("entries that a later write replaces before they are written are never written", async () => {
  const disk = new Disk([]);
  const writing = (term: number, ...indices: readonly number[]): Message =>
    message({ type: "storageAppend", term, entries: indices.map((index) => ({ ...entry, term, index })) });
  disk.loop.push(writing(1, 4));
  disk.loop.push(writing(1, 5, 6, 7));
  disk.loop.push(writing(2, 6));
  disk.loop.push(writing(3, 5, 6));
  disk.loop.push(writing(3, 7));
  await disk.clock.advance(0);
  assert.deepEqual(disk.calls, ["append 1/0/0 4", "append 3/0/0 5,6,7"]);
  assert.deepEqual(disk.failures, []);
});
