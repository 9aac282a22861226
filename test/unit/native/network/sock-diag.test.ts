// Tests the request that destroys a socket, byte by byte against linux/inet_diag.h.

import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeMessage } from "../../../../native/network/netlink-bytes.ts";
import { destroySocket } from "../../../../native/network/sock-diag.ts";

const PORTS = { sourcePort: 0x1234, destinationPort: 80, protocol: 6 };

test("identifies a socket by family, protocol, ports and addresses, in any state and with any cookie", () => {
  const bytes = encodeMessage(destroySocket({ ...PORTS, source: "10.0.0.1", destination: "10.0.0.2" }), 1);
  assert.equal(bytes.readUInt32LE(0), 16 + 56);
  assert.equal(bytes.readUInt16LE(4), 21);
  const request = bytes.subarray(16).toString("hex");
  const none = "00".repeat(12);
  assert.equal(request, `02060000ffffffff123400500a000001${none}0a000002${none}00000000${"ff".repeat(8)}`);
});

test("IPv6 addresses fill their fields", () => {
  const { header } = destroySocket({ ...PORTS, source: "fd00::1", destination: "fd00::2" });
  const request = Buffer.from(header);
  assert.equal(request[0], 10);
  assert.equal(request.subarray(12, 28).toString("hex"), "fd000000000000000000000000000001");
  assert.equal(request.subarray(28, 44).toString("hex"), "fd000000000000000000000000000002");
});
