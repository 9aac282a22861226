// Tests round trips of overlay routes, rules, neighbours and links, and the text form of addresses of both families.

import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../support/fast-check.ts";

import { decodeMessages, encodeMessage } from "../../../../native/network/netlink-bytes.ts";
import { ipBytes, ipText } from "../../../../proto/base/ip.ts";
import * as links from "../../../../native/network/rtnetlink-links.ts";
import * as neighbours from "../../../../native/network/rtnetlink-neighbours.ts";
import * as routing from "../../../../native/network/rtnetlink-routing.ts";
import * as rtnetlink from "../../../../native/network/rtnetlink.ts";

type Message = Parameters<typeof encodeMessage>[0];

function received(...messages: readonly Message[]): ReturnType<typeof decodeMessages> {
  return decodeMessages(Buffer.concat(messages.map((each) => encodeMessage(each, 1))));
}

test("an IPv6 address round-trips through its shortest text form", async () => {
  const known = {
    "::": "::",
    "::1": "::1",
    "fe80::1": "fe80::1",
    "fd00:255::1:21": "fd00:255::1:21",
    "2001:DB8:0:0:1:0:0:1": "2001:db8::1:0:0:1",
    "1:0:2:0:0:3:4:5": "1:0:2::3:4:5",
    "1:0:2:3:4:5:6:7": "1:0:2:3:4:5:6:7",
    "10:0:0:0:0:0:0:0": "10::",
  };
  for (const [given, shortest] of Object.entries(known)) assert.equal(ipText(ipBytes(given)), shortest);
  const group = fc.oneof(fc.constant(0), fc.integer({ min: 0, max: 0xffff }));
  await fc.assert(
    fc.property(fc.array(group, { minLength: 8, maxLength: 8 }), (groups) => {
      const text = groups.map((each) => each.toString(16)).join(":");
      const bytes = ipBytes(text);
      assert.equal(bytes.length, 16);
      assert.equal(ipBytes(ipText(bytes)).compare(bytes), 0);
      assert.equal(new URL(`http://[${text}]/`).hostname, `[${ipText(bytes)}]`);
    }),
  );
});

test("routes of both families round-trip", () => {
  const told: readonly routing.Route[] = [
    { to: "10.255.1.3/32", via: "10.255.0.2", index: 7, onlink: true },
    { to: "fd00:255::3/128", via: "fe80::aff:2", index: 7, onlink: true, metric: 1_024 },
    { to: "0.0.0.0/0", via: "169.254.8.1", index: 7, table: 100 },
    { to: "::/0", via: "fe80::ff", index: 7, table: 1_000, isProtected: true },
    { to: "10.255.0.0/16", type: "unreachable", metric: 4_096 },
  ];
  assert.deepEqual(
    routing.routesOf(received(...told.map(routing.putRoute))),
    told.map(({ to, via, index, table = 254, metric = 0, type, isProtected = false }) => ({
      isProtected,
      to,
      via,
      index,
      table,
      metric,
      type: type === "unreachable" ? 7 : 1,
    })),
  );
  assert.deepEqual(routing.routesOf(received(...told.map(routing.deleteRoute))), []);
});

test("rules that match a mark round-trip", () => {
  const rule = {
    family: rtnetlink.AF.INET6,
    priority: 100,
    table: 100,
    mark: 0xff0a,
    markMask: 0xffff,
    isProtected: true,
  };
  const { family, ...known } = rule;
  const message = routing.addRule(rule);
  assert.equal(message.header[0], family);
  assert.deepEqual(routing.rulesOf(received(message)), [known]);
  assert.equal(routing.addRule({ family: 2, priority: 1, table: 5, from: "10.0.0.0/8" }).header[2], 8);
});

test("neighbours and forwarding entries are permanent, and round-trip", () => {
  const neighbour = { index: 3, address: "fe80::aff:2", mac: "02:42:0a:ff:00:02" };
  const forward = { index: 3, mac: "02:42:0a:ff:00:02", underlay: "192.0.2.2" };
  const put = received(neighbours.putNeighbour(neighbour));
  assert.deepEqual(neighbours.neighboursOf(put), [neighbour]);
  const learnt = put.map((each) => ({ ...each, payload: Buffer.from(each.payload) }));
  for (const { payload } of learnt) payload.writeUInt16LE(2, 8);
  assert.deepEqual(neighbours.neighboursOf(learnt), []);
  assert.deepEqual(neighbours.forwardsOf(received(neighbours.putForward(forward))), [forward]);
  assert.equal(neighbours.putForward(forward).header[10], 2, "of the device itself, not of a bridge above it");
});

test("addresses of both families round-trip, and IPv6 skips duplicate address detection", () => {
  const told = [
    { index: 4, address: "10.255.0.1", prefix: 32 },
    { index: 4, address: "fd00:255::1", prefix: 128 },
  ];
  const messages = told.map(rtnetlink.addAddress);
  assert.deepEqual(rtnetlink.addressesOf(received(...messages)), told);
  assert.deepEqual(
    messages.map(({ header }) => [header[0], header[2]]),
    [
      [2, 0],
      [10, 2],
    ],
  );
});

test("a VXLAN device has learning disabled, and a source address of either family", () => {
  const options = { name: "vx0", mtu: 1_450, mac: "02:42:0a:ff:00:01", vni: 4_096, local: "192.0.2.1", port: 4_789 };
  const hex = (message: Message): string => encodeMessage(message, 1).toString("hex");
  const v4 = hex(links.makeVxlan(options));
  for (const part of ["0800010000100000", "08000400c0000201", "0500070000000000", "06000f0012b50000"])
    assert.ok(v4.includes(part), part);
  assert.ok(hex(links.makeVxlan({ ...options, local: "2001:db8::1" })).includes("1400110020010db8"));
  const veth = {
    mtu: 1_450,
    here: { name: "c-1", mac: "ee:ee:ee:ee:ee:ee" },
    there: { name: "eth1", mac: "02:42:0a:ff:01:01", pid: 7 },
  };
  const [made] = received(links.makeVethPair(veth));
  assert.equal(rtnetlink.linksOf(made === undefined ? [] : [made])[0]?.name, "c-1");
});
