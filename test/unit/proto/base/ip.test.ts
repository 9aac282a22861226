// Parsing, matching and encoding of IP addresses and subnets.

import assert from "node:assert/strict";
import { isIP } from "node:net";
import { test } from "node:test";
import {
  ipBytes,
  isInRange,
  netmaskOf,
  networkOf,
  parseIpRange,
  printAddress,
  printCidr,
  toIpRange,
} from "../../../../proto/base/ip.ts";
import { fc } from "../../../support/fast-check.ts";

function holds(range: string, address: string): boolean {
  const parsed = parseIpRange(range);
  assert.ok(parsed, range);
  return isInRange(address, parsed);
}

test("an address is in a subnet when its leading bits match", () => {
  assert.ok(holds("10.0.0.0/8", "10.255.1.2"));
  assert.ok(!holds("10.0.0.0/8", "11.0.0.1"));
  assert.ok(holds("0.0.0.0/0", "11.0.0.1:2377"));
  assert.ok(holds("2001:db8::/32", "[2001:db8:0:1::7]:2377"));
  assert.ok(!holds("2001:db8::/32", "2001:db9::1"));
  assert.ok(holds("::ffff:10.0.0.7", "10.0.0.7"));
  assert.ok(!holds("::/0", "10.0.0.7"), "the two kinds of addresses do not mix");
  assert.ok(!holds("10.0.0.0/8", ""), "a node without an address is in no subnet");
});

test("accepts the same addresses as the platform", async () => {
  const part = fc.oneof(
    fc.nat(300).map(String),
    fc.integer({ min: 0, max: 70_000 }).map((n) => n.toString(16)),
    fc.constant(""),
  );
  const texts = fc.oneof(
    fc.ipV4(),
    fc.ipV6().filter((text) => !text.includes(".")),
    fc.array(part, { maxLength: 9 }).map((parts) => parts.join(":")),
    fc.array(part, { maxLength: 5 }).map((parts) => parts.join(".")),
  );
  await fc.assert(
    fc.property(texts, (text) => {
      // Some parsers treat a leading zero as octal and others reject it. This one treats it as decimal.
      fc.pre(!/(^|\.)0\d/.test(text));
      assert.equal(parseIpRange(text) !== undefined, isIP(text) !== 0, text);
    }),
    { numRuns: 500 },
  );
});

test("addresses are encoded in the family of their notation, and invalid ones throw", () => {
  const hex = (text: string) => ipBytes(text).toString("hex");
  assert.equal(hex("10.0.0.7"), "0a000007");
  assert.equal(hex("::ffff:10.0.0.7"), "00000000000000000000ffff0a000007");
  assert.equal(hex("fe80::1%eth0"), "fe800000000000000000000000000001");
  for (const text of ["", "node1", "10.0.0.256", "1::2::3"]) assert.throws(() => ipBytes(text), /valid IP address/);
});

test("masks cover the prefix, also when it ends inside a byte", () => {
  for (const [cidr, network, netmask] of [
    ["200.1.2.3/0", "0.0.0.0/0", "0.0.0.0"],
    ["172.31.255.9/20", "172.31.240.0/20", "255.255.240.0"],
    ["200.1.2.3/32", "200.1.2.3/32", "255.255.255.255"],
    ["fd00:0:0:ffff::9/57", "fd00:0:0:ff80::/57", "ffff:ffff:ffff:ff80::"],
  ] as const) {
    assert.equal(printCidr(networkOf(toIpRange(cidr))), network);
    assert.equal(printAddress(netmaskOf(toIpRange(cidr))), netmask);
  }
});
