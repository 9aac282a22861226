// Tests a node's subnet and address allocation, its nftables table, and the file that stores allocations.

import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fc } from "../../../support/fast-check.ts";

import { ReservationFile, type SavedNetwork } from "../../../../agent/network/bridge/reservations.ts";
import { PASS_RULES, TABLES, passMessages, tableRules } from "../../../../agent/network/bridge/rules.ts";
import {
  addressAt,
  gatewayOf,
  nextAddress,
  offsetOf,
  parseSubnet,
  routesOf,
} from "../../../../agent/network/bridge/subnet.ts";
import { CANDIDATES } from "../../../../agent/network/bridge/choose-subnet.ts";
import { CANDIDATES_V6, isFreeV6, routesV6Of } from "../../../../agent/network/bridge/subnet-v6.ts";
import { encodeMessage } from "../../../../native/network/netlink-bytes.ts";
import { netmaskOf, overlaps, printAddress, printCidr, toIpRange } from "../../../../proto/base/ip.ts";
import { createLogger } from "../../../../proto/base/log.ts";
import { PortConfig, PortConfig_Protocol } from "../../../../proto/gen/specs.ts";
import { portElements, portMessages } from "../../../../agent/network/bridge/port-maps.ts";

const PORT = PortConfig.fromPartial({ publishedPort: 8_080, targetPort: 80 });

test("allocates every address once before reusing any, and never the gateway or broadcast address", async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 24, max: 29 }), fc.integer({ min: 0, max: 300 }), (prefix, last) => {
      const subnet = parseSubnet(`10.1.2.0/${prefix}`);
      const taken = new Set<string>();
      let at = last;
      const count = 2 ** (32 - prefix) - 3;
      for (let given = 0; given < count; given += 1) {
        const address = nextAddress(subnet, { last: at, taken });
        assert.ok(!taken.has(address));
        at = offsetOf(subnet, address);
        assert.ok(at >= 2 && at <= count + 1, address);
        taken.add(address);
      }
      assert.throws(() => nextAddress(subnet, { last: at, taken }), { code: "ResourceExhausted" });
    }),
  );
});

test("a released address is reused only after all others", () => {
  const subnet = parseSubnet("172.30.0.0/16");
  const first = nextAddress(subnet, { last: 0, taken: new Set() });
  assert.equal(first, "172.30.0.2");
  assert.equal(nextAddress(subnet, { last: offsetOf(subnet, first), taken: new Set() }), "172.30.0.3");
  assert.equal(nextAddress(subnet, { last: offsetOf(subnet, "172.30.255.254"), taken: new Set() }), "172.30.0.2");
});

test("parses subnets, and quotes an invalid one in the error", () => {
  const subnet = parseSubnet("172.30.7.9/16");
  assert.equal(printAddress(subnet), "172.30.0.0");
  assert.deepEqual([gatewayOf(subnet), printAddress(netmaskOf(subnet))], ["172.30.0.1", "255.255.0.0"]);
  for (const text of ["172.30.0.0", "172.30.0.0/30", "172.30.0.0/7", "fd00::/64", "172.300.0.0/16", ""])
    assert.throws(() => parseSubnet(text), {
      code: "InvalidArgument",
      message: new RegExp(`invalid subnet "${text}"`),
    });
});

test("subnets overlap when one contains the other", () => {
  const pairs: readonly (readonly [string, string, boolean])[] = [
    ["172.30.0.0/16", "172.30.128.0/20", true],
    ["172.16.0.0/12", "172.30.0.0/16", true],
    ["172.30.0.0/16", "172.31.0.0/16", false],
    ["10.0.0.0/8", "172.30.0.0/16", false],
  ];
  for (const [a, b, expected] of pairs) {
    assert.equal(overlaps(parseSubnet(a), parseSubnet(b)), expected, `${a} ${b}`);
    assert.equal(overlaps(parseSubnet(b), parseSubnet(a)), expected, `${b} ${a}`);
  }
  assert.ok(
    CANDIDATES.every((one) => CANDIDATES.every((two) => one === two || !overlaps(parseSubnet(one), parseSubnet(two)))),
  );
});

test("parses the kernel's route list, without the default route and the bridge's own", () => {
  const table = `Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT
eth0\t00000000\t0100000A\t0003\t0\t0\t0\t00000000\t0\t0\t0
eth0\t0000000A\t00000000\t0001\t0\t0\t0\t0000FFFF\t0\t0\t0
wg0\t00801EAC\t00000000\t0001\t0\t0\t0\t00F0FFFF\t0\t0\t0
wg0\t05801EAC\t00000000\t0005\t0\t0\t0\tFFFFFFFF\t0\t0\t0
tsswarm0\t00001EAC\t00000000\t0001\t0\t0\t0\t0000FFFF\t0\t0\t0
`;
  assert.deepEqual(routesOf(table, "tsswarm0").map(printCidr), ["10.0.0.0/16", "172.30.128.0/20", "172.30.128.5/32"]);
});

test("a container's IPv6 address has the offset of its IPv4 one, in a subnet that no host route covers", () => {
  const [first = "", second = ""] = CANDIDATES_V6;
  assert.equal(gatewayOf(toIpRange(first)), "fd00:254:1::1");
  assert.equal(addressAt(toIpRange(first), offsetOf(parseSubnet("172.30.0.0/16"), "172.30.1.2")), "fd00:254:1::102");
  const line = (address: string, prefix: string, device: string): string =>
    `${address.padEnd(32, "0")} ${prefix} ${"0".repeat(32)} 00 ${"0".repeat(32)} 00000100 00000001 00000000 00000001 ${device.padStart(8)}`;
  const routes = routesV6Of(
    [
      line("", "00", "eth0"),
      line("fd00025400010000", "40", "tsswarm0"),
      line("fd000254000200008", "41", "wg0"),
      line("", "00", "lo"),
      "",
    ].join("\n"),
    "tsswarm0",
  );
  assert.equal(routes.length, 1);
  assert.deepEqual([isFreeV6(first, routes), isFreeV6(second, routes)], [true, false]);
  assert.ok(!CANDIDATES_V6.some((subnet) => isFreeV6(subnet, routesV6Of(line("fd", "08", "wg0"), "tsswarm0"))));
});

test("an address round-trips through its number", async () => {
  await fc.assert(
    fc.property(fc.ipV4(), (address) => {
      assert.equal(printAddress(toIpRange(address)), address);
    }),
  );
});

test("a published port is one element per family, mapping protocol and port to address and port", () => {
  const elements = (port: PortConfig, v6?: string): readonly string[] =>
    portElements({ port, addresses: ["172.30.0.2", v6 ?? []].flat() }).map(
      ({ family, key, data }) => `${family} ${Buffer.from(key).toString("hex")} ${Buffer.from(data).toString("hex")}`,
    );
  assert.deepEqual(elements(PORT), ["v4 060000001f900000 ac1e000200500000"]);
  assert.deepEqual(elements({ ...PORT, protocol: PortConfig_Protocol.UDP }, "fd00:254:1::2"), [
    "v4 110000001f900000 ac1e000200500000",
    "v6 110000001f900000 fd00025400010000000000000000000200500000",
  ]);
  assert.deepEqual(elements({ ...PORT, protocol: PortConfig_Protocol.SCTP }), ["v4 840000001f900000 ac1e000200500000"]);
});

test("thousands of published ports fit into messages", () => {
  const elements = Array.from({ length: 5_500 }, (_, index) =>
    portElements({ port: { ...PORT, publishedPort: index + 1 }, addresses: ["172.30.0.2", "fd00:254:1::2"] }),
  );
  const messages = portMessages(TABLES, "add", elements.flat());
  assert.equal(messages.length, 12);
  for (const message of messages) assert.ok(encodeMessage(message, 1).length < 65_536);
  assert.deepEqual(portMessages(TABLES, "add", []), []);
});

test("the table's rules mention no container, and each has a comment with its purpose", () => {
  for (const [family, subnet] of [
    ["v4", "172.30.0.0/16"],
    ["v6", "fd00:254:1::/64"],
  ] as const) {
    const rules = tableRules({ bridge: "tsswarm0", family, subnet });
    assert.equal(new Set(rules.map(({ chain, comment }) => `${chain} ${comment}`)).size, rules.length);
    for (const { comment } of rules) assert.ok(Buffer.byteLength(comment) < 128, comment);
  }
});

test("adds nothing to a host chain that iptables cannot read", () => {
  const messages = passMessages({ family: 2, table: "filter", chain: "FORWARD" }, { name: "tsswarm0", mark: "ours" });
  assert.equal(messages.length, PASS_RULES);
  for (const message of messages) {
    const bytes = encodeMessage(message, 1).toString("latin1");
    assert.ok(["meta", "cmp", "immediate"].every((name) => bytes.includes(`${name}\0`)));
    assert.ok(["ct", "lookup", "fib"].every((name) => !bytes.includes(`\0${name}\0`)));
  }
});

test("allocations are read back, and a corrupt file is reported and treated as empty", async (t) => {
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-reservations-"));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  const logged: string[] = [];
  const logger = createLogger({ component: "n", level: "info", now: () => 0, write: (line) => logged.push(line) });
  const file = new ReservationFile({ dir: join(dir, "network"), logger });
  const empty: SavedNetwork = { subnet: undefined, subnetV6: undefined, lastOffset: 0, reserved: new Map() };
  assert.deepEqual(await file.read(), empty);
  const states = [1, 2, 3].map((lastOffset): SavedNetwork => ({
    subnet: "172.30.0.0/16",
    subnetV6: "fd00:254:1::/64",
    lastOffset,
    reserved: new Map([["a", { address: "172.30.0.2", addressV6: "fd00:254:1::2", ports: [PORT] }]]),
  }));
  await Promise.all(states.map((state) => file.write(state)));
  assert.deepEqual(await file.read(), states[2]);
  assert.deepEqual(logged, []);
  const path = join(dir, "network", "reservations.json");
  // As written by a daemon whose bridge had no IPv6.
  const earlier = { subnet: "172.30.0.0/16", lastOffset: 2, reserved: { a: { address: "172.30.0.2", ports: [PORT] } } };
  writeFileSync(path, JSON.stringify(earlier));
  assert.deepEqual(await file.read(), {
    ...earlier,
    subnetV6: undefined,
    reserved: new Map(Object.entries(earlier.reserved)),
  });
  writeFileSync(path, readFileSync(path, "utf8").slice(0, -10));
  assert.deepEqual(await file.read(), empty);
  assert.match(logged.join(""), /failed to read address reservations/);
  writeFileSync(path, JSON.stringify({ ...earlier, reserved: { a: { address: "172.30.0", ports: [] } } }));
  assert.deepEqual(await file.read(), empty);
  assert.match(logged.join(""), /invalid address for container a/);
  const blocked = new ReservationFile({ dir: join(path, "below"), logger });
  await assert.rejects(blocked.write(empty), {
    message: /failed to save container address reservations: ENOTDIR/,
  });
});
