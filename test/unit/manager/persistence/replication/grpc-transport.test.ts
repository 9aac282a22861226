// Tests Raft messages between managers over real TLS connections on loopback.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { type Message, message } from "raft-ts";
import { abortable } from "../../../../../proto/base/abort.ts";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { RaftFrame, RaftFrameAck, RaftService } from "../../../../../proto/gen/raft.ts";
import { THIS_RELEASE } from "../../../../../proto/model/levels.ts";
import { createClient } from "../../../../../proto/rpc/client.ts";
import { lockedPort } from "../../../../../deploy/daemon/autolock/locked-port.ts";
import { Outbox } from "../../../../../manager/persistence/replication/grpc/outbox.ts";
import { NO_MEMBERSHIP } from "../../../../../manager/persistence/replication/membership.ts";
import { spinUntil } from "../../../../support/time/spin-until.ts";
import { heartbeat, sendIsAccepted, turn, untilConnected, withPair } from "../../../../support/raft/raft-endpoints.ts";

test("messages arrive in order, with the sender's identity and address", async () => {
  await withPair(async ({ a, b }) => {
    a.transport?.setPeers([b.member]);
    await untilConnected(a, b);
    const sent = Array.from({ length: 500 }, (_, index) => heartbeat(index + 1));
    a.transport?.send(sent);
    await spinUntil(() => b.got.filter((each) => each.commit > 0).length === sent.length);
    assert.deepEqual(
      b.got.filter((each) => each.commit > 0),
      sent,
    );
    assert.deepEqual(b.introductions[0], a.member);
    assert.notEqual(b.transport?.lastContactMs(1), undefined);
  });
});

test("messages flow while a stream reopens with a new certificate, and stop if that fails", async () => {
  await withPair(async ({ a, b }) => {
    a.transport?.setPeers([b.member]);
    await untilConnected(a, b);
    a.lost.length = 0;
    a.transport?.reconnect();
    a.transport?.reconnect();
    await spinUntil(() => {
      a.transport?.send([heartbeat(b.introductions.length)]);
      return a.dials === 3 && b.got.some(({ commit }) => commit > 1);
    });
    assert.deepEqual(a.lost, []);
    a.cannotDial = true;
    a.transport?.reconnect();
    await spinUntil(() => b.transport?.lastContactMs(1) === undefined);
  });
});

test("reopens a stream when the peer returns, and reports lost messages", async () => {
  await withPair(async ({ a, b }) => {
    a.transport?.setPeers([b.member]);
    await untilConnected(a, b);
    await b.stopListening();
    await spinUntil(() => {
      a.transport?.send([heartbeat(1)]);
      return a.lost.includes(2);
    });
    assert.equal(b.transport?.lastContactMs(1), undefined);
    b.got.length = 0;
    await b.open(2);
    await untilConnected(a, b);
  });
});

test("logs each cause of an outage once, such as a peer that restarts locked", async (t) => {
  await withPair(async ({ a, b }) => {
    const count = (cause: string): number => a.logged.filter((error) => error.includes(cause)).length;
    const port = lockedPort(b.member.addr, silentLogger);
    t.after(() => port.close());
    await b.stopListening();
    a.transport?.setPeers([b.member]);
    await spinUntil(() => a.lost.length >= 2);
    await port.open();
    await spinUntil(() => count("the manager is locked") === 1);
    assert.equal(count("connection refused"), 1);
    port.close();
    await b.open(2);
    await untilConnected(a, b);
    await b.stopListening();
    await spinUntil(() => count("connection refused") === 2);
  });
});

test("a removed member is notified, and its messages are rejected", async () => {
  await withPair(async ({ a, b }) => {
    a.transport?.setPeers([b.member]);
    await untilConnected(a, b);
    b.removedIds.add(1);
    await spinUntil(() => a.wasRemoved);
    b.got.length = 0;
    a.transport?.send([heartbeat(5)]);
    await spinUntil(() => a.lost.length > 1);
    assert.deepEqual(b.got, []);
  });
});

test("ignores a former manager under any Raft id, and does not tell it that a member was removed", async () => {
  await withPair(async ({ a, b }) => {
    const certified: unknown[] = [];
    a.transport?.setPeers([b.member]);
    await untilConnected(a, b);
    b.checkPeer = (caller) => {
      certified.push("certifiedAtMs" in caller && Math.abs(Date.now() - (caller.certifiedAtMs ?? 0)) < 60_000);
      throw new SwarmError("PermissionDenied", "it is a worker");
    };
    b.got.length = 0;
    await spinUntil(() => {
      a.transport?.send([heartbeat(5)]);
      return a.lost.length > 2;
    });
    assert.deepEqual([b.got, a.wasRemoved, certified.every((each) => each === true)], [[], false, true]);
  });
});

for (const [what, options] of Object.entries({
  "a worker": { role: "worker" } as const,
  "a manager of another cluster": { clusterId: "another" },
})) {
  test(`${what} cannot send Raft messages`, async () => {
    await withPair(async ({ a, b }) => {
      a.transport?.setPeers([b.member]);
      await spinUntil(() => {
        a.transport?.send([heartbeat(1)]);
        return a.lost.length > 2;
      });
      assert.deepEqual(b.got, []);
      assert.deepEqual(b.introductions, []);
    }, options);
  });
}

test("a node cannot send as another node's member", async () => {
  await withPair(async ({ a, b }) => {
    b.transport?.setPeers([{ ...a.member, nodeId: "somebody-else" }]);
    a.transport?.setPeers([b.member]);
    await spinUntil(() => a.lost.length > 2);
    a.transport?.send([heartbeat(1)]);
    assert.deepEqual(b.introductions, []);
    assert.deepEqual(b.got, []);
  });
});

const SNAP_REF = { index: 77, term: 3, conf: NO_MEMBERSHIP.conf, data: new Uint8Array(0) };
const SNAP = message({ type: "snap", from: 1, to: 2, term: 3, snapshot: SNAP_REF });

test("a snapshot arrives complete with its log position, and one that fails midway is reported as lost", async () => {
  await withPair(async ({ a, b }) => {
    a.transport?.setPeers([b.member]);
    const pieces = Array.from({ length: 20 }, (_, index) => new Uint8Array(262_144).fill(index + 1));
    const chunks = async function* (fails: boolean): AsyncGenerator<Uint8Array, void, undefined> {
      for (const piece of pieces) yield await Promise.resolve(piece);
      if (fails) throw new Error("the disk does not read");
    };
    const { signal } = new AbortController();
    const send = (fails: boolean): Promise<boolean> | undefined =>
      a.transport?.sendSnapshot({ message: SNAP, membership: NO_MEMBERSHIP, chunks: chunks(fails) }, signal);
    assert.equal(await send(false), true);
    const digest = createHash("sha256").update(Buffer.concat(pieces)).digest("hex");
    assert.deepEqual(b.snapshot, { index: 77, bytes: 20 * 262_144, digest });
    b.snapshot = undefined;
    assert.equal(await send(true), false);
    assert.equal(b.snapshot, undefined);
  });
});

test("an aborted snapshot is lost at both ends, and is read no faster than it is received", async () => {
  await withPair(async ({ a, b }) => {
    a.transport?.setPeers([b.member]);
    const giveUp = new AbortController();
    let read = 0;
    const endless = async function* (): AsyncGenerator<Uint8Array, void, undefined> {
      for (;;) {
        read += 1;
        if (read === 20) giveUp.abort(new SwarmError("Cancelled", "leadership was lost"));
        yield await Promise.resolve(new Uint8Array(262_144));
      }
    };
    const snapshot = { message: SNAP, membership: NO_MEMBERSHIP, chunks: endless() };
    assert.equal(await a.transport?.sendSnapshot(snapshot, giveUp.signal), false);
    await spinUntil(() => b.snapshotFailure !== undefined);
    assert.ok(read < 40, `${read} chunks were read after all`);
    assert.equal(a.progressTimers, 0);
    assert.equal(b.snapshot, undefined);
  });
});

test("a partial snapshot is not mistaken for a complete one, even if all its chunks arrived", async () => {
  await withPair(async ({ a, b }) => {
    a.transport?.setPeers([b.member]);
    const giveUp = new AbortController();
    const part = async function* (): AsyncGenerator<Uint8Array, void, undefined> {
      for (let count = 0; count < 3; count += 1) yield await Promise.resolve(new Uint8Array(9));
      await abortable(new Promise<never>(() => undefined), giveUp.signal);
    };
    const sent = a.transport?.sendSnapshot({ message: SNAP, membership: NO_MEMBERSHIP, chunks: part() }, giveUp.signal);
    await spinUntil(() => b.snapshotChunks === 3);
    giveUp.abort(new SwarmError("Cancelled", "leadership was lost"));
    assert.equal(await sent, false);
    await spinUntil(() => b.snapshotFailure !== undefined || b.snapshot !== undefined);
    assert.equal(b.snapshot, undefined);
  });
});

test("rejects a snapshot for a previous member at this address, and reports one without a peer address as lost", async () => {
  await withPair(async ({ a, b }) => {
    const chunks = async function* (): AsyncGenerator<Uint8Array, void, undefined> {
      yield await Promise.resolve(new Uint8Array(9));
    };
    const { signal } = new AbortController();
    const send = (to: number): Promise<boolean> | undefined => {
      return a.transport?.sendSnapshot(
        { message: { ...SNAP, to }, membership: NO_MEMBERSHIP, chunks: chunks() },
        signal,
      );
    };
    a.transport?.setPeers([b.member, { ...b.member, raftId: 7 }]);
    assert.equal(await send(7), false);
    assert.equal(b.snapshot, undefined);
    a.cannotDial = true;
    assert.equal(await send(2), false);
    a.cannotDial = false;
    assert.equal(await send(2), true);
  });
});

test("a peer that reads nothing uses limited memory, and the overflow is reported as lost", async () => {
  await withPair(async ({ a, b }) => {
    await b.stopListening();
    await b.open(2, {
      // Sends its hello and then stops reading.
      messages: async function* (frames, { signal }) {
        await frames[Symbol.asyncIterator]().next();
        yield { program: THIS_RELEASE };
        await abortable(new Promise<never>(() => undefined), signal);
      },
    });
    a.transport?.setPeers([b.member]);
    const entry = { term: 3, index: 6, type: 0, data: new Uint8Array(1_048_576) } as const;
    const large = message({ type: "app", from: 1, to: 2, term: 3, index: 5, entries: [entry] });
    // Nothing is accepted until the stream is open. After that, a loss means that the queue is full.
    while (!(await sendIsAccepted(a, heartbeat(0)))) await turn();
    let sent = 0;
    while (await sendIsAccepted(a, large)) {
      sent += 1;
      await turn();
    }
    // The queue's 64 MiB, the 16 frames that a Node.js stream buffers, and the connection's buffers.
    assert.ok(sent >= 63 && sent <= 84, `${sent} MiB were taken`);
  });
});

test("a stopping listener closes its idle streams without waiting for their next frame", async () => {
  await withPair(async ({ a, b }) => {
    a.transport?.setPeers([b.member]);
    await untilConnected(a, b);
    // Neither a next frame nor the end of the grace period ever comes.
    a.dropsTimers = true;
    let isStopped = false;
    void b.stopListening(3_600_000).then(() => (isStopped = true));
    await spinUntil(() => isStopped);
    await spinUntil(() => b.transport?.lastContactMs(1) === undefined);
  });
});

test("an unreadable frame closes only its own stream", async () => {
  await withPair(async ({ a, b }) => {
    const { signal } = new AbortController();
    const channel = a.channelTo(b.member);
    const { messages } = RaftService;
    const garbage = { ...RaftService, messages: { ...messages, requestSerialize: () => Buffer.from([0xff, 0xff, 7]) } };
    const frames = async function* (): AsyncGenerator<never, void, undefined> {
      yield await Promise.resolve({} as never);
      await abortable(new Promise<never>(() => undefined), signal);
    };
    try {
      const acks = createClient(garbage, channel).messages(frames(), { signal });
      await assert.rejects(acks[Symbol.asyncIterator]().next(), SwarmError);
    } finally {
      channel.close();
    }
    assert.deepEqual(b.introductions, []);
    a.transport?.setPeers([b.member]);
    await untilConnected(a, b);
  });
});

test("drops a message sent in another member's name, and accepts the rest of its frame", async () => {
  await withPair(async ({ a, b }) => {
    a.transport?.setPeers([b.member]);
    await untilConnected(a, b);
    a.transport?.send([{ ...heartbeat(4), from: 9 }, heartbeat(5)]);
    await spinUntil(() => b.got.some((each) => each.commit === 5));
    assert.ok(b.got.every((each) => each.from === 1));
  });
});

test("rejects a stream for a member that is no longer at this address", async () => {
  await withPair(async ({ a, b }) => {
    a.transport?.setPeers([{ ...b.member, raftId: 5 }]);
    await spinUntil(() => a.lost.length > 1);
    assert.deepEqual(b.introductions, []);
  });
});

test("retries a stream that cannot be dialled until it connects", async () => {
  await withPair(async ({ a, b }) => {
    a.cannotDial = true;
    a.transport?.setPeers([b.member]);
    await spinUntil(() => a.dials >= 3);
    a.cannotDial = false;
    await untilConnected(a, b);
    a.transport?.close();
    const { dials } = a;
    await spinUntil(() => b.transport?.lastContactMs(1) === undefined);
    assert.equal(a.dials, dials);
  });
});

test("an empty append is superseded only by a later one with at least as much information", () => {
  const bare = message({ type: "app", from: 1, to: 2, term: 3, index: 5, commit: 4 });
  const kept = (next: Message): readonly Message[] => {
    const outbox = new Outbox();
    outbox.add(bare);
    assert.equal(outbox.canWait, true);
    outbox.add(next);
    return outbox.take();
  };
  const entry = { term: 3, index: 6, type: 0, data: new Uint8Array(1) } as const;
  const fuller = message({ type: "app", from: 1, to: 2, term: 3, index: 5, commit: 5, entries: [entry] });
  assert.deepEqual(kept(fuller), [fuller]);
  for (const other of [heartbeat(9), { ...fuller, term: 4 }, { ...fuller, index: 4 }, { ...fuller, commit: 3 }])
    assert.deepEqual(kept(other), [bare, other]);
});

test("each end learns the other's version, and sends nothing to a release that is too old", async () => {
  await withPair(async ({ a, b }) => {
    a.transport?.setPeers([b.member]);
    while (!(await sendIsAccepted(a, heartbeat(0)))) await turn();
    assert.deepEqual(a.transport?.programOf(2), THIS_RELEASE);
    assert.deepEqual(b.transport?.programOf(1), THIS_RELEASE);
    // Reply with bare acknowledgements, as 74fe8e6 does.
    await b.stopListening();
    await b.open(2, {
      messages: async function* (frames) {
        for await (const _ of frames) yield RaftFrameAck.decode(new Uint8Array(0));
      },
    });
    await spinUntil(() => a.transport?.programOf(2)?.level === 1);
    assert.equal(await sendIsAccepted(a, heartbeat(1)), false);
  });
});

test("a manager too old for the stored data is rejected with the reason, and never told that it was removed", async () => {
  await withPair(async ({ a, b, ca }) => {
    b.needsLevel = 2;
    const client = createClient(RaftService, a.channelTo(b.member));
    // The hello of the first release has fields 1 to 4 and no more.
    const hello = RaftFrame.decode(
      RaftFrame.encode({
        part: {
          $case: "hello",
          value: { raftId: 1, clusterId: ca.clusterId, addr: a.member.addr, to: 2, program: undefined },
        },
      }).finish(),
    );
    const frames = async function* (): AsyncGenerator<RaftFrame, void, undefined> {
      yield await Promise.resolve(hello);
    };
    const acks = client.messages(frames(), { signal: new AbortController().signal });
    await assert.rejects(acks[Symbol.asyncIterator]().next(), {
      code: "FailedPrecondition",
      message: "the cluster needs more",
    });
    assert.deepEqual(b.introductions, []);
  });
});
