// Tests handling of the kernel's replies to a batch, using synthetic messages: completeness and error messages.

import assert from "node:assert/strict";
import { test } from "node:test";

import {
  NETLINK_GENERIC,
  NETLINK_NETFILTER,
  NETLINK_ROUTE,
  NETLINK_SOCK_DIAG,
  NetlinkReplies,
} from "../../../../native/network/netlink-replies.ts";
import type { ReceivedMessage } from "../../../../native/network/netlink-bytes.ts";

const ERROR = 2;
const DONE = 3;
const INTERRUPTED = 0x10;
const EPERM = 1;

function message(type: number, change: Partial<ReceivedMessage> = {}): ReceivedMessage {
  return { type, flags: 0, sequence: 7, payload: Buffer.alloc(4), ...change };
}

function asking({ protocol = NETLINK_ROUTE, type = 18 } = {}): NetlinkReplies {
  const asked = { type, flags: 0x300, header: Buffer.alloc(16), attributes: [] };
  return new NetlinkReplies({ protocol, waiting: new Map([[7, asked]]), first: 7 });
}

test("a dump that was interrupted by a change is incomplete, even if only its last message has the flag", () => {
  for (const [marked, flags] of [
    ["nothing", [0, 0]],
    ["a part", [INTERRUPTED, 0]],
    ["the end", [0, INTERRUPTED]],
  ] as const) {
    const answers = asking();
    answers.take(message(16, { flags: flags[0] }));
    assert.equal(answers.isComplete, false);
    answers.take(message(DONE, { flags: flags[1] }));
    assert.equal(answers.isComplete, true);
    assert.equal(answers.isInterrupted, marked !== "nothing", marked);
    assert.deepEqual(
      answers.all().map(({ type }) => type),
      [16],
    );
  }
});

test("ignores leftovers from an earlier exchange", () => {
  const answers = asking();
  answers.take(message(16, { sequence: 6, flags: INTERRUPTED }));
  answers.take(message(DONE, { sequence: 6 }));
  assert.deepEqual([answers.isComplete, answers.isInterrupted, answers.all()], [false, false, []]);
});

test("an error names the request in its protocol's terms", () => {
  const payload = Buffer.alloc(4);
  payload.writeInt32LE(-EPERM);
  for (const [protocol, type, words] of [
    [NETLINK_ROUTE, 20, "adding an address"],
    [NETLINK_SOCK_DIAG, 20, "listing sockets"],
    [NETLINK_SOCK_DIAG, 21, "closing a socket"],
    [NETLINK_GENERIC, 20, "message 20 of netlink protocol 16"],
    [NETLINK_NETFILTER, (10 << 8) | 6, "nf_tables message 6"],
    [NETLINK_NETFILTER, (1 << 8) | 2, "connection tracking message 2"],
  ] as const) {
    const answers = asking({ protocol, type });
    answers.take(message(ERROR, { payload }));
    assert.throws(() => answers.all(), {
      message: `the kernel rejected ${words}: Operation not permitted (EPERM)`,
      details: { errno: "EPERM" },
    });
  }
});
