// Tests asynchronous storage. Each test is one race between the core and its two storage threads.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type ConfState, type Message, decodeConfChange, encodeConfChange } from "../../manager/raft/index.ts";
import { SingleNode, entries } from "./support/single-node.ts";

const ASYNC = { voters: [1, 2, 3], config: { asyncStorageWrites: true } };
const NO_BYTES = new Uint8Array(0);

/** Returns the storage work in the next Ready, and the messages that can be sent at once. */
function nextWork(node: SingleNode): { append?: Message; apply?: Message; sent: readonly Message[] } {
  const { messages } = node.raw.ready();
  const append = messages.find((m) => m.type === "storageAppend");
  const apply = messages.find((m) => m.type === "storageApply");
  const sent = messages.filter((m) => m !== append && m !== apply);
  return { ...(append && { append }), ...(apply && { apply }), sent };
}

/** Performs an append and notifies the core. Returns the messages that may now be sent. */
function store(node: SingleNode, work: Message | undefined): readonly Message[] {
  assert.ok(work !== undefined, "there is work for the append thread");
  const { term, vote, commit, snapshot } = work;
  if (term !== 0) node.storage.setHardState({ term, vote, commit });
  if (snapshot !== null) node.storage.applySnapshot(snapshot);
  node.storage.append(work.entries);
  for (const m of work.responses) if (m.to === 1) node.raw.step(m);
  return work.responses.filter((m) => m.to !== 1);
}

test("ignores a storage response from an earlier term for an entry that was replaced and restored", () => {
  const node = new SingleNode(ASYNC);
  const append = (from: number, term: number, terms: readonly number[]): Message | undefined => {
    node.receive({ type: "app", from, term, index: 1, logTerm: 1, entries: entries({ after: 1, terms }) });
    return nextWork(node).append;
  };
  const first = append(2, 2, [2]);
  const second = append(3, 3, [3]);
  append(2, 4, [2, 4]);
  store(node, first);
  store(node, second);
  // Storage briefly has entry 2 with term 3, while the in-memory log has it with term 2.
  assert.deepEqual(node.terms, [3]);
  node.receive({ type: "app", term: 4, index: 2, logTerm: 2, entries: [] });
  const answers = nextWork(node).append?.responses.filter((m) => m.type === "appResp");
  assert.deepEqual(
    answers?.map(({ reject }) => reject),
    [false],
  );
});

test("committed entries are applied only once this node has stored them", () => {
  const node = new SingleNode(ASYNC);
  node.receive({
    type: "app",
    term: 1,
    index: 1,
    logTerm: 1,
    entries: entries({ after: 1, terms: [1, 1] }),
    commit: 3,
  });
  const { append, apply } = nextWork(node);
  assert.equal(node.raw.status().hard.commit, 3);
  assert.equal(apply, undefined);
  store(node, append);
  assert.deepEqual(
    nextWork(node).apply?.entries.map(({ index }) => index),
    [2, 3],
  );
});

test("a membership change overtaken by a snapshot before it is applied has no effect", () => {
  const node = new SingleNode(ASYNC);
  const removal = { transition: "auto", changes: [{ type: "removeNode", nodeId: 3 }], context: NO_BYTES } as const;
  const entry = { term: 1, index: 2, ...encodeConfChange(removal, "batch") };
  node.receive({ type: "app", term: 1, index: 1, logTerm: 1, entries: [entry], commit: 2 });
  store(node, nextWork(node).append);
  const { apply } = nextWork(node);
  assert.ok(apply !== undefined);
  // At index 9, member 3 is back and member 4 is a learner.
  const conf: ConfState = { voters: [1, 2, 3], learners: [4], votersOutgoing: [], learnersNext: [], autoLeave: false };
  node.receive({ type: "snap", term: 1, snapshot: { index: 9, term: 1, conf, data: NO_BYTES } });
  const late = decodeConfChange(2, apply.entries[0]?.data ?? NO_BYTES);
  assert.ok(late !== null);
  assert.equal(node.raw.applyConfChange(late, 2), null);
  assert.deepEqual(node.raw.status().conf, conf);
});

test("a snapshot is acknowledged, and later entries applied, only after it is stored", () => {
  const node = new SingleNode(ASYNC);
  const conf: ConfState = { voters: [1, 2, 3], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
  node.receive({ type: "snap", term: 1, snapshot: { index: 5, term: 1, conf, data: NO_BYTES } });
  node.receive({
    type: "app",
    term: 1,
    index: 5,
    logTerm: 1,
    entries: entries({ after: 5, terms: [1] }),
    commit: 6,
  });
  const { append, apply, sent } = nextWork(node);
  assert.deepEqual(sent, []);
  assert.equal(apply, undefined);
  assert.equal(node.raw.status().applied, 1);
  assert.deepEqual(
    store(node, append).map(({ type, index }) => [type, index]),
    [
      ["appResp", 5],
      ["appResp", 6],
    ],
  );
  assert.equal(node.raw.status().applied, 5);
  assert.deepEqual(
    nextWork(node).apply?.entries.map(({ index }) => index),
    [6],
  );
});

test("a state stored ahead of its commit index counts as committed when the node starts from it", () => {
  const node = new SingleNode({ ...ASYNC, terms: [1, 1, 1], commit: 1, config: { ...ASYNC.config, applied: 3 } });
  assert.deepEqual([node.raw.status().applied, node.raw.status().hard.commit], [3, 3]);
  assert.equal(node.raw.hasReady(), false);
});
