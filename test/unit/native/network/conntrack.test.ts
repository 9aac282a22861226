// Tests parsing of conntrack entries, and the messages that list and delete them.

import assert from "node:assert/strict";
import { test } from "node:test";

import * as conntrack from "../../../../native/network/conntrack.ts";
import {
  type Attribute,
  decodeMessages,
  encodeMessage,
  u16be,
  u32be,
} from "../../../../native/network/netlink-bytes.ts";
import { ipBytes } from "../../../../proto/base/ip.ts";

function tuple(of: conntrack.Tuple, zone?: number): readonly Attribute[] {
  const v6 = of.source.includes(":") ? 2 : 0;
  return [
    [
      1,
      [
        [1 + v6, ipBytes(of.source)],
        [2 + v6, ipBytes(of.destination)],
      ],
    ],
    [
      2,
      [
        [1, Buffer.from([of.protocol])],
        [2, u16be(of.sourcePort)],
        [3, u16be(of.destinationPort)],
      ],
    ],
    [3, zone === undefined ? undefined : u16be(zone)],
  ];
}

function listed(connection: conntrack.Connection, zone?: number): ReturnType<typeof decodeMessages> {
  const { original, reply, isTranslated } = connection;
  const attributes: readonly Attribute[] = [
    [1, tuple(original, zone)],
    [2, tuple(reply)],
    [3, u32be(isTranslated ? 0x1a8 : 0x188)],
  ];
  return decodeMessages(encodeMessage({ type: 1 << 8, flags: 2, header: Buffer.from([2, 0, 0, 0]), attributes }, 1));
}

const ends = { protocol: 17, sourcePort: 40_000, destinationPort: 53 };
const back = { protocol: 17, sourcePort: 53, destinationPort: 40_000 };

test("parses both directions of a connection, and skips those with a zone or without ports", () => {
  for (const connection of [
    {
      original: { ...ends, source: "192.0.2.9", destination: "192.0.2.1" },
      reply: { ...back, source: "10.255.1.2", destination: "192.0.2.9" },
      isTranslated: true,
    },
    {
      original: { ...ends, source: "2001:db8::9", destination: "2001:db8::1" },
      reply: { ...back, source: "2001:db8::1", destination: "2001:db8::9" },
      isTranslated: false,
    },
  ]) {
    assert.deepEqual(conntrack.connectionsOf(listed(connection)), [connection]);
    assert.deepEqual(conntrack.connectionsOf(listed(connection, 7)), []);
  }
  const [message] = listed({
    original: { ...ends, source: "192.0.2.9", destination: "192.0.2.1" },
    reply: { ...back, source: "192.0.2.1", destination: "192.0.2.9" },
    isTranslated: false,
  });
  assert.ok(message !== undefined);
  assert.deepEqual(conntrack.connectionsOf([{ ...message, payload: message.payload.subarray(0, 20) }]), []);
});

test("deletes a connection by its original direction", () => {
  const original = { ...ends, source: "192.0.2.9", destination: "192.0.2.1" };
  const message = encodeMessage(conntrack.deleteConnection({ original }), 1);
  assert.equal(
    message.toString("hex"),
    `48000000 0201 0500 01000000 00000000 02 00 0000
     3400 0180
       1400 0180 0800 0100 c0000209 0800 0200 c0000201
       1c00 0280 0500 0100 11 000000 0600 0200 9c40 0000 0600 0300 0035 0000`.replaceAll(/\s/g, ""),
  );
});

test("requests the list for one protocol and family", () => {
  const { header, attributes } = conntrack.dumpConnections({ protocol: 17, family: 10 });
  assert.equal(header[0], 10);
  assert.deepEqual(
    attributes.map(([type]) => type),
    [1, 25],
  );
});
