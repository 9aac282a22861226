// Tests the routing mesh that a node derives from the network table: backends per port, routes to other nodes, and that
// incremental updates match a full rebuild.

import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../support/fast-check.ts";

import { entriesOf, entryChanges, entryText } from "../../../../agent/network/mesh/entries.ts";
import { changedProtocols, staleFlows } from "../../../../agent/network/mesh/flows.ts";
import { ingressRules, markOf } from "../../../../agent/network/mesh/ingress-rules.ts";
import { type MeshPlan, linkLocalOf, macOf, planMesh, withoutV6 } from "../../../../agent/network/mesh/plan.ts";
import { hostRules, portElements, portMessages, portRuleTexts } from "../../../../agent/network/mesh/host-rules.ts";
import { within } from "../../../../agent/network/rule-helpers.ts";
import type { NetworkTable } from "../../../../agent/network/component.ts";
import type { Connection } from "../../../../native/network/conntrack.ts";
import { encodeAttributes, encodeMessage } from "../../../../native/network/netlink-bytes.ts";
import { EndpointEntry, NetworkEntry, NodeEntry, ServiceEntry } from "../../../../proto/gen/networks.ts";
import { PortConfig, PortConfig_Protocol, PortConfig_PublishMode } from "../../../../proto/gen/specs.ts";

const INGRESS: NetworkEntry = {
  ...NetworkEntry.create(),
  id: "ingress",
  name: "ingress",
  vni: 4_096,
  subnets: ["10.255.0.0/16", "fd00:255::/64"],
  ingress: true,
  mtu: 1_450,
};

function node(number: number): NodeEntry {
  return {
    ...NodeEntry.create(),
    id: `n${number}`,
    dataPathAddr: `192.0.2.${number}`,
    ingressAddresses: [`10.255.0.${number}/16`, `fd00:255::${number}/64`],
  };
}

function task(
  number: number,
  options: { readonly on: number; readonly of?: string; readonly serving?: boolean },
): EndpointEntry {
  return {
    ...EndpointEntry.create(),
    taskId: `t${number}`,
    serviceId: options.of ?? "web",
    nodeId: `n${options.on}`,
    addresses: [
      { networkId: "other", address: `10.0.1.${number}/24` },
      { networkId: "ingress", address: `10.255.1.${number}/16` },
      { networkId: "ingress", address: `fd00:255::1:${number}/64` },
    ],
    serving: options.serving ?? true,
  };
}

function port(published: number, options: Partial<PortConfig> = {}): PortConfig {
  return PortConfig.fromPartial({
    publishedPort: published,
    targetPort: 80,
    publishMode: PortConfig_PublishMode.INGRESS,
    ...options,
  });
}

function tableOf(rows: {
  readonly nodes?: readonly NodeEntry[];
  readonly services?: readonly ServiceEntry[];
  readonly endpoints?: readonly EndpointEntry[];
}): NetworkTable {
  const { nodes = [node(1), node(2), node(3)], services = [], endpoints = [] } = rows;
  return {
    networks: new Map([[INGRESS.id, INGRESS]]),
    nodes: new Map(nodes.map((each) => [each.id, each])),
    services: new Map(services.map((each) => [each.id, each])),
    endpoints: new Map(endpoints.map((each) => [each.taskId, each])),
  };
}

function web(...ports: readonly PortConfig[]): ServiceEntry {
  return { ...ServiceEntry.create(), id: "web", name: "web", ports };
}

function planned(table: NetworkTable, nodeId = "n1"): MeshPlan {
  return planMesh(table, nodeId) ?? assert.fail("there is a plan");
}

test("there is no mesh without an ingress network, or an address in it", () => {
  const table = tableOf({});
  assert.equal(planMesh({ ...table, networks: new Map() }, "n1"), undefined);
  assert.equal(planMesh(table, "n9"), undefined);
  const bare = NodeEntry.fromPartial({ id: "n1", dataPathAddr: "192.0.2.1" });
  assert.equal(planMesh(tableOf({ nodes: [bare] }), "n1"), undefined);
});

test("a node's ingress address determines its MAC, its link-local address and the marks", () => {
  assert.equal(macOf("10.255.0.1"), "02:42:0a:ff:00:01");
  assert.equal(linkLocalOf("10.255.0.1"), "fe80::aff:1");
  const plan = planned(tableOf({}));
  assert.deepEqual(plan.self, { address: { v4: "10.255.0.1", v6: "fd00:255::1" }, mac: "02:42:0a:ff:00:01" });
  assert.deepEqual(markOf(plan), { mask: Buffer.from("ffff0000", "hex"), value: Buffer.from("0aff0000", "hex") });
  assert.deepEqual(
    [...entriesOf(plan).keys()],
    [2, 3].flatMap((number) => [
      `forward 02:42:0a:ff:00:0${number} to 192.0.2.${number}`,
      `neighbour 10.255.0.${number} is 02:42:0a:ff:00:0${number}`,
      `neighbour fe80::aff:${number} is 02:42:0a:ff:00:0${number}`,
    ]),
  );
});

test("ports are balanced over all serving tasks on any node, and each node starts with a different one", () => {
  const endpoints = [task(1, { on: 1 }), task(2, { on: 2 }), task(3, { on: 3, serving: false }), task(4, { on: 3 })];
  const services = [
    web(
      port(8_080),
      port(8_080, { protocol: PortConfig_Protocol.UDP, targetPort: 53 }),
      port(8_081, { publishMode: PortConfig_PublishMode.HOST }),
      port(0),
    ),
    { ...ServiceEntry.create(), id: "empty", ports: [port(9_090, { protocol: PortConfig_Protocol.SCTP })] },
  ];
  const table = tableOf({ endpoints, services });
  const answers = ["n1", "n2", "n3"].map((id) => {
    const { ports } = planned(table, id);
    assert.deepEqual(
      ports.map(({ protocol, port: number }) => `${protocol} ${number}`),
      ["tcp 8080", "udp 8080", "sctp 9090"],
    );
    assert.deepEqual(ports[2]?.backends, []);
    assert.ok(ports[1]?.backends.every((each) => each.port === 53));
    return ports[0]?.backends.map(({ address }) => address.v4) ?? [];
  });
  assert.equal(new Set(answers.map(([first]) => first)).size, 3);
  for (const list of answers) assert.deepEqual([...list].sort(), ["10.255.1.1", "10.255.1.2", "10.255.1.4"]);
});

test("tasks on other nodes are routed through their node, and those on this node or an unknown one have no route", () => {
  const endpoints = [task(1, { on: 1 }), task(2, { on: 2, serving: false }), task(3, { on: 9 })];
  const texts = [...entriesOf(planned(tableOf({ endpoints }))).keys()].filter((text) => text.startsWith("route"));
  assert.deepEqual(texts, ["route 10.255.1.2 via 10.255.0.2", "route fd00:255::1:2 via fe80::aff:2"]);
});

test("a kernel without IPv6 is sent no IPv6 address", () => {
  const table = tableOf({ endpoints: [task(1, { on: 1 }), task(2, { on: 2 })], services: [web(port(8_080))] });
  const plan = planned(table);
  assert.ok(JSON.stringify(plan.ports).includes("fd00:255::1:1"));
  const bare = withoutV6(plan);
  assert.doesNotMatch(JSON.stringify(bare), /fd00/);
  assert.ok([...entriesOf(bare).keys()].every((text) => !/fd00|fe80/.test(text)));
});

test("UDP flows are deleted when their task is gone or another one serves, or their port is published or removed", () => {
  const udp = port(53, { protocol: PortConfig_Protocol.UDP });
  const from = planned(tableOf({ endpoints: [task(1, { on: 1 }), task(2, { on: 2 })], services: [web(udp)] }));
  const drained = [task(1, { on: 1, serving: false }), task(2, { on: 2 })];
  const to = planned(tableOf({ endpoints: drained.slice(0, 1), services: [web(udp)] }));
  const draining = planned(tableOf({ endpoints: drained, services: [web(udp)] }));
  const empty = planned(tableOf({}));
  for (const change of [
    { from, to },
    { from, to: draining },
    { from: draining, to },
    { from: empty, to },
    { from, to: empty },
  ])
    assert.deepEqual(changedProtocols(change), [17]);
  assert.deepEqual(changedProtocols({ from, to: from }), []);
  const flow = (
    destination: string,
    options: { readonly to?: string; readonly protocol?: number } = {},
  ): Connection => {
    const { to: translated = destination, protocol = 17 } = options;
    const ports = { protocol, sourcePort: 40_000, destinationPort: 53 };
    return {
      original: { ...ports, source: "192.0.2.9", destination },
      reply: { ...ports, source: translated, destination: "192.0.2.9", sourcePort: 53, destinationPort: 40_000 },
      isTranslated: translated !== destination,
    };
  };
  const gone = [flow("192.0.2.1", { to: "10.255.1.2" }), flow("fd77::1", { to: "fd00:255::1:2" }), flow("192.0.2.1")];
  const kept = [
    flow("192.0.2.1", { to: "10.255.1.1" }),
    flow("192.0.2.1", { to: "10.255.1.2", protocol: 6 }),
    flow("192.0.2.1", { to: "172.30.0.2" }),
    flow("198.51.100.1"),
  ];
  const own = new Set(["192.0.2.1", "fd77::1"]);
  assert.deepEqual(staleFlows([...kept, ...gone], { plan: to, own }), gone);
  assert.deepEqual(staleFlows(kept, { plan: draining, own }), kept.slice(0, 1));
  assert.deepEqual(staleFlows(kept, { plan: empty, own }), kept.slice(0, 1));
});

const anyTable = fc
  .record({
    nodes: fc.uniqueArray(fc.integer({ min: 1, max: 9 }), { maxLength: 9 }),
    tasks: fc.uniqueArray(
      fc.record({
        number: fc.integer({ min: 1, max: 30 }),
        on: fc.integer({ min: 1, max: 9 }),
        of: fc.constantFrom("web", "api"),
        serving: fc.boolean(),
      }),
      { selector: (each) => each.number, maxLength: 30 },
    ),
    ports: fc.uniqueArray(fc.integer({ min: 1, max: 20 }), { maxLength: 10 }),
  })
  .map(({ nodes, tasks, ports }) =>
    tableOf({
      nodes: [...new Set([1, ...nodes])].map(node),
      endpoints: tasks.map((each) => task(each.number, each)),
      services: [
        web(...ports.filter((each) => each % 2 === 0).map((each) => port(each))),
        {
          ...ServiceEntry.create(),
          id: "api",
          ports: ports.filter((each) => each % 2 === 1).map((each) => port(each)),
        },
      ],
    }),
  );

test("an incremental update matches a fresh start, and nothing is sent twice", async () => {
  await fc.assert(
    fc.property(anyTable, anyTable, (one, two) => {
      const [from, to] = [entriesOf(planned(one)), entriesOf(planned(two))];
      const { gone, added } = entryChanges(from, to);
      const texts = new Set(from.keys());
      for (const entry of gone) assert.ok(texts.delete(entryText(entry)));
      for (const entry of added) assert.ok(!texts.has(entryText(entry)) && texts.add(entryText(entry)));
      assert.deepEqual([...texts].sort(), [...to.keys()].sort());
    }),
  );
});

test("ports are changed in place, and only those whose tasks have changed", async () => {
  await fc.assert(
    fc.property(anyTable, anyTable, (one, two) => {
      const [from, to] = [planned(one).ports, planned(two).ports];
      assert.deepEqual(portMessages({ from, to: from }), []);
      const touched = new Set(
        portMessages({ from, to }).flatMap(({ attributes }) => attributes.map(([, value]) => value)),
      );
      const before = new Map(from.map((each) => [`tcp_${each.port}`, portRuleTexts([each]).join()]));
      const after = new Map(to.map((each) => [`tcp_${each.port}`, portRuleTexts([each]).join()]));
      for (const key of new Set([...before.keys(), ...after.keys()]))
        assert.equal(touched.has(key), before.get(key) !== after.get(key), key);
      assert.equal(portElements(to).length, to.length);
    }),
  );
});

test("the rules mention no task or other node, and each is identified by its comment", () => {
  const small = planned(tableOf({}));
  const many = Array.from({ length: 200 }, (_, index) => task(index + 1, { on: (index % 9) + 1 }));
  const large = planned(
    tableOf({
      nodes: Array.from({ length: 9 }, (_, index) => node(index + 1)),
      endpoints: many,
      services: [web(port(80))],
    }),
  );
  const options = { device: 7, dataPathAddr: "192.168.77.1", dataPathPort: 4_789, bridge: "tsswarm0" };
  const devices = { ingress: 2, vxlan: 3 };
  const bytes = (plan: MeshPlan): string =>
    [...hostRules({ plan, ...options }), ...ingressRules({ plan, devices })]
      .map(({ expressions }) => encodeAttributes(expressions).toString("hex"))
      .join();
  assert.equal(bytes(small), bytes(large));
  for (const rules of [hostRules({ plan: small, ...options }), ingressRules({ plan: small, devices })]) {
    const texts = rules.map(({ chain, comment }) => `${chain}: ${comment}`);
    assert.equal(new Set(texts).size, texts.length);
    assert.ok(rules.every(({ comment }) => Buffer.byteLength(comment) <= 250));
  }
});

test("a port with very many tasks is sent in messages that fit the kernel's limit", () => {
  const endpoints = Array.from({ length: 3_000 }, (_, index) => ({
    ...EndpointEntry.create(),
    taskId: `t${index}`,
    serviceId: "web",
    nodeId: "n2",
    addresses: [{ networkId: "ingress", address: `10.255.${10 + (index >> 8)}.${index & 255}/16` }],
    serving: true,
  }));
  const { ports } = planned(tableOf({ endpoints, services: [web(port(80))] }));
  assert.equal(ports[0]?.backends.length, 3_000);
  for (const message of portMessages({ from: [], to: ports })) assert.ok(encodeMessage(message, 1).length < 65_536);
});

test("a subnet of any length is matched on its prefix bits", () => {
  const hex = (subnet: string): string => encodeAttributes(within(subnet, { v4: 12, v6: 8 })).toString("hex");
  assert.ok(hex("10.255.7.9/20").includes("0aff0000") && hex("10.255.7.9/20").includes("fffff000"));
  assert.ok(hex("fd00:255::1/60").includes("fffffffffffffff00000000000000000"));
  assert.ok(hex("fd00:255::1/60").includes("fd000255000000000000000000000000"));
});
