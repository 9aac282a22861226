// Tests the dispatcher's batch writer at the end of its leader's term.

import assert from "node:assert/strict";
import { test } from "node:test";
import { BatchWindow } from "../../../../../manager/mechanisms/dispatcher/batch-window.ts";
import { BatchWriter } from "../../../../../manager/mechanisms/dispatcher/batch-writer.ts";
import { Store } from "../../../../../manager/persistence/store/store.ts";
import { addNode } from "../../../../support/manager/cluster-state.ts";
import { FakeProposer } from "../../../../support/manager/fake-proposer.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";

test("a writer ends with its term, without waiting for the log or writing what was queued", async () => {
  const [clock, proposer, term] = [new ManualClock(), new FakeProposer(), new AbortController()];
  const store = new Store({ now: () => clock.now() });
  store.attach(proposer);
  for (const id of ["a", "b"]) await addNode(store, id);
  proposer.hold = true;
  const writer = new BatchWriter({ store, window: new BatchWindow({ clock, windowMs: 10, burst: 5 }) });
  const ends = [assert.rejects(writer.run(term.signal))];
  for (const id of ["a", "b"]) {
    const written = writer.write([
      (tx) => {
        tx.nodes.remove(id);
        return 1;
      },
    ]);
    ends.push(assert.rejects(written));
    await clock.advance(1);
  }
  term.abort();
  await Promise.all(ends);
  assert.equal(proposer.held, 1);
});
