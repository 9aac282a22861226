// The limits on the views and streams of one page.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { ServerMessage } from "../../../../../deploy/dashboard/api/protocol.ts";
import { CALL_LIMITS, PageCalls } from "../../../../../deploy/dashboard/server/http/page-calls.ts";
import { fakeAccess, fakeAccount } from "../../../../support/servers/dashboard-server.ts";
import { ManualClock, settled } from "../../../../support/time/manual-clock.ts";

function setUp(t: TestContext) {
  const sent: ServerMessage[] = [];
  const network = { isCongested: false };
  const output = {
    send: (json: string) => void sent.push(JSON.parse(json) as ServerMessage),
    isCongested: () => network.isCongested,
  };
  const clock = new ManualClock();
  const calls = new PageCalls(fakeAccount(fakeAccess()), output, clock);
  t.after(() => calls.close());
  return {
    calls,
    clock,
    network,
    open: (id: number) => calls.receive({ type: "stream", id, name: "echo", params: {} }, 1),
    input: (sizeBytes = 1) => calls.receive({ type: "input", id: 0, value: "a" }, sizeBytes),
    takeErrors: () =>
      sent.splice(0).flatMap((each) => (each.type === "end" ? [`${each.id}: ${each.error?.message}`] : [])),
    countSent: () => settled().then(() => sent.length),
  };
}

test("a stream pauses while items are unacknowledged or the network is congested", async (t) => {
  const { calls, countSent, input, network, open } = setUp(t);
  const { stream: window } = CALL_LIMITS.window;
  open(0);
  for (let count = 0; count < 2 * window; count++) input();
  assert.equal(await countSent(), window);
  calls.receive({ type: "ack", id: 0 }, 1);
  assert.equal(await countSent(), window + 1);
  network.isCongested = true;
  calls.receive({ type: "ack", id: 0 }, 1);
  assert.equal(await countSent(), window + 1);
  network.isCongested = false;
  calls.resume();
  assert.equal(await countSent(), window + 2);
});

test("a repeated ID or an extra acknowledgment violates the protocol, and a late message does not", (t) => {
  const { calls, input, open } = setUp(t);
  assert.deepEqual([input(), open(0), open(0), calls.receive({ type: "ack", id: 0 }, 1)], [true, true, false, false]);
});

test("a page has a limited number of open calls", (t) => {
  const { calls, open, takeErrors } = setUp(t);
  for (let id = 0; id <= CALL_LIMITS.calls; id++) open(id);
  calls.receive({ type: "close", id: 0 }, 1);
  open(100);
  assert.deepEqual(takeErrors(), ["64: the page has 64 open requests: reload it"]);
});

test("a page opens calls at a limited rate", async (t) => {
  const { calls, clock, open, takeErrors } = setUp(t);
  for (const allowed of [CALL_LIMITS.rate.burst, CALL_LIMITS.rate.perSecond]) {
    for (let id = 0; id <= allowed; id++) {
      open(id);
      calls.receive({ type: "close", id }, 1);
    }
    assert.deepEqual(takeErrors(), [`${allowed}: the page sends requests too fast: wait and try again`]);
    await clock.advance(1_000);
  }
});

test("only input that was not read counts toward the limit", async (t) => {
  const { input, open, takeErrors } = setUp(t);
  open(0);
  for (let count = 0; count < 3; count++) {
    input(CALL_LIMITS.heldBytes / 2);
    await settled();
  }
  assert.deepEqual(takeErrors(), []);
  for (let count = 0; count < 2; count++) input(CALL_LIMITS.heldBytes / 2);
  assert.deepEqual(takeErrors(), ["0: input arrives faster than it is read: send less at once"]);
});
