// Tests the nf_tables expressions and messages that the mesh uses, byte by byte against the kernel's headers.

import assert from "node:assert/strict";
import { test } from "node:test";

import { decodeMessages, encodeAttributes, encodeMessage } from "../../../../native/network/netlink-bytes.ts";
import * as sets from "../../../../native/network/nftables-sets.ts";
import * as statements from "../../../../native/network/nftables-statements.ts";
import { packetOf } from "../../../../native/network/packet-queue.ts";

const TABLE = { family: 1, table: "m" } as const;
const KEY = { type: (sets.TYPE.PROTOCOL << 6) | sets.TYPE.SERVICE, length: 8 };

/** Whitespace is only for readability. */
function hex(text: string): string {
  return text.replaceAll(/\s/g, "");
}

/** Returns an expression's attributes without the envelope that has its name. */
function inner(expression: Parameters<typeof encodeAttributes>[0][number], name: string): string {
  const bytes = encodeAttributes([expression]);
  const named = Buffer.from(`${name}\0`);
  assert.deepEqual(bytes.subarray(8, 8 + named.length), named);
  const head = 4 + ((4 + named.length + 3) & ~3);
  return bytes.subarray(head + 4).toString("hex");
}

test("a mark, a one-directional zone and header bytes are written from a register", () => {
  assert.equal(inner(statements.setMeta(3, 8), "meta"), hex("0800 0200 00000003 0800 0300 00000008"));
  assert.equal(
    inner(statements.setConntrack({ key: statements.CT.ZONE, direction: statements.DIRECTION.ORIGINAL }, 8), "ct"),
    hex("0800 0200 00000011 0500 0300 00 000000 0800 0400 00000008"),
  );
  assert.equal(
    inner(statements.setConntrack({ key: statements.CT.MARK }, 8), "ct"),
    hex("0800 0200 00000003 0800 0400 00000008"),
  );
  assert.equal(
    inner(statements.setPayload({ base: "link", offset: 2, length: 4 }, 8), "payload"),
    hex("0800 0200 00000000 0800 0300 00000002 0800 0400 00000004 0800 0500 00000008 0800 0600 00000000"),
  );
  assert.equal(
    inner(statements.immediate(8, Buffer.from([10, 0, 0, 1])), "immediate"),
    hex("0800 0100 00000008 0c00 0280 0800 0100 0a000001"),
  );
});

test("backends are chosen round-robin, and the packet goes to the one in a register", () => {
  assert.equal(
    inner(statements.numberIncrement(6, 8), "numgen"),
    hex("0800 0100 00000008 0800 0200 00000006 0800 0300 00000000 0800 0400 00000000"),
  );
  assert.equal(
    inner(statements.lookupAnonymous({ id: 1_000, from: 8, to: 8 }), "lookup"),
    hex("0c00 0100 5f5f6d61702564 00 0800 0200 00000008 0800 0300 00000008 0800 0400 000003e8"),
  );
  const v6 = { to: "destination", family: 10, address: 8, port: 12 } as const;
  assert.equal(
    inner(statements.translate(v6), "nat"),
    hex("0800 0100 00000001 0800 0200 0000000a 0800 0300 00000008 0800 0500 0000000c 0800 0700 00000002"),
  );
  assert.equal(
    inner(statements.translate({ to: "source", family: 2, address: 8 }), "nat"),
    hex("0800 0100 00000000 0800 0200 00000002 0800 0300 00000008"),
  );
});

test("encodes route lookups, and the immediate rejection of unroutable packets", () => {
  assert.equal(
    inner(statements.fibDestinationPresent(8), "fib"),
    hex("0800 0100 00000008 0800 0200 00000001 0800 0300 00000022"),
  );
  assert.equal(inner(statements.reject("tcpReset"), "reject"), hex("0800 0100 00000001"));
  assert.equal(inner(statements.reject("unreachable"), "reject"), hex("0800 0100 00000002 0500 0200 01 000000"));
  assert.equal(inner(statements.notrack(), "notrack"), "");
});

test("verdicts name their chain", () => {
  assert.equal(
    inner(statements.returned(), "immediate"),
    hex("0800 0100 00000000 1000 0280 0c00 0280 0800 0100 fffffffb"),
  );
  assert.equal(
    inner(statements.jump("c"), "immediate"),
    hex("0800 0100 00000000 1800 0280 1400 0280 0800 0100 fffffffd 0600 0200 6300 0000"),
  );
  assert.ok(inner(statements.goto("c"), "immediate").includes(hex("0800 0100 fffffffc 0600 0200 6300")));
  assert.equal(
    inner(statements.verdictOfMap({ name: "p", from: 8 }), "lookup"),
    hex("0600 0100 7000 0000 0800 0200 00000008 0800 0300 00000000"),
  );
  assert.equal(
    inner(statements.inSet({ name: "p", from: 8, not: true }), "lookup"),
    hex("0600 0100 7000 0000 0800 0200 00000008 0800 0500 00000001"),
  );
});

test("verdict map elements round-trip, and many are split across messages", () => {
  const elements = Array.from({ length: 2_500 }, (_, index) => {
    const key = Buffer.alloc(8);
    key.writeUInt16BE(index, 4);
    return { key, chain: `p${index}` };
  });
  const sent = sets.addVerdicts({ ...TABLE, set: "ports" }, elements);
  assert.equal(sent.length, 3);
  const bytes = sent.map((each) => encodeMessage(each, 1));
  assert.ok(bytes.every((each) => each.length < 65_536));
  assert.deepEqual(sets.verdictsOf(decodeMessages(Buffer.concat(bytes))), elements);
  const keys = sets.addKeys({ ...TABLE, set: "local4" }, [Buffer.from([10, 0, 0, 1])]);
  assert.deepEqual(sets.verdictsOf(decodeMessages(Buffer.concat(keys.map((each) => encodeMessage(each, 1))))), [
    { key: Buffer.from([10, 0, 0, 1]), chain: "" },
  ]);
});

test("an anonymous map is identified by its number in the batch", () => {
  const [made, filled, ...rest] = sets.addAnonymousMap(TABLE, {
    id: 1_000,
    key: { type: sets.TYPE.INTEGER, length: 4 },
    data: KEY,
    elements: [{ key: Buffer.alloc(4), data: Buffer.alloc(8) }],
  });
  assert.ok(made !== undefined && filled !== undefined);
  assert.deepEqual(rest, []);
  const flags = "0800 0300 0000000b";
  const size = "0c00 0980 0800 0100 00000001";
  for (const part of [flags, size, "0800 0a00 000003e8"])
    assert.ok(encodeMessage(made, 1).toString("hex").includes(hex(part)), part);
  assert.ok(encodeMessage(filled, 1).toString("hex").endsWith(hex("0800 0400 000003e8")));
});

test("a device chain names its device, and a chain is flushed before it is deleted", () => {
  const name = { family: sets.FAMILY_NETDEV, table: "m", chain: "e" };
  const egress = encodeMessage(sets.addDeviceChain(name, { hook: sets.DEVICE_HOOK.EGRESS, device: "vx0" }), 1);
  const hook = "1c00 0480 0800 0100 00000001 0800 0200 00000000 0800 0300 76783000";
  assert.ok(egress.toString("hex").includes(hex(hook)), egress.toString("hex"));
  assert.equal(egress[16], 5);
  assert.equal(sets.flushChain(name).type & 0xff, 8);
  assert.equal(sets.deleteChain(name).type & 0xff, 5);
  assert.equal(sets.addChain(name).type & 0xff, 3);
  assert.equal(
    encodeMessage(sets.addVerdictMap({ ...TABLE, set: "p" }, KEY), 1).includes(Buffer.from("ffffff00", "hex")),
    true,
  );
});

test("encodes the queue statement as nft does, and as iptables does", () => {
  // What nft 1.0.6 sends for "queue flags bypass to 4711".
  assert.equal(
    inner(statements.queue("queue", 4_711), "queue"),
    hex("0600 0100 1267 0000 0600 0200 0001 0000 0600 0300 0001 0000"),
  );
  assert.equal(
    inner(statements.queue("target", 4_711), "target"),
    hex("0c00 0100 4e46515545554500 0800 0200 00000003 0c00 0300 6712 0100 0100 0000"),
  );
});

test("a queued packet has its source and destination", () => {
  const packet = (hook: number, payload: string): ReturnType<typeof packetOf> => {
    const header = Buffer.from([0, 0, 0, 7, 0x08, 0x00, hook]);
    const attributes = encodeAttributes([
      [1, header],
      [10, Buffer.from(hex(payload), "hex")],
    ]);
    const message = { type: 0x300, flags: 0, sequence: 0, payload: Buffer.concat([Buffer.alloc(4), attributes]) };
    return packetOf(message);
  };
  const v4 = "45000034 00004000 40060000 0a000002 0a000009";
  assert.deepEqual(packet(3, v4), { id: 7, isOwn: true, source: "10.0.0.2", destination: "10.0.0.9" });
  const v6 = "60000000 00280640 fd000000000000000000000000000002 fd000000000000000000000000000009";
  assert.deepEqual(packet(1, v6), { id: 7, isOwn: false, source: "fd00::2", destination: "fd00::9" });
});
