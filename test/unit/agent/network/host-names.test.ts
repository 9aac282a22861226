// Tests host names, short container IDs and `tasks.ALIAS` on cluster networks, and their precedence. The index is
// queried as a node's DNS server queries it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { NameIndex } from "../../../../agent/network/dns/name-index.ts";
import { SERVICE_KINDS } from "../../../../agent/network/dns/network-names.ts";
import { Members } from "../../../../agent/network/local/members.ts";
import { standaloneResolver } from "../../../../agent/network/local/resolver.ts";
import { NO_CHANGES } from "../../../../agent/network/table/change-tracker.ts";
import { containerIdOf } from "../../../../proto/base/container-id.ts";
import { EndpointEntry, NetworkEntry, ServiceEntry } from "../../../../proto/gen/networks.ts";
import { EndpointSpec_Mode } from "../../../../proto/gen/specs.ts";

const NETWORKS = ["front", "back"].map((id) => NetworkEntry.create({ id, name: id }));
const STARTING = { serving: false, starting: true };
const STOPPING = { serving: false, starting: false };

const db = {
  ...ServiceEntry.create(),
  id: "db",
  name: "shop_db",
  mode: EndpointSpec_Mode.VIP,
  virtualAddresses: [{ networkId: "front", address: "10.1.0.100/24" }],
  aliases: ["db", "Store", "store"].map((name) => ({ networkId: "front", name })),
};

/** The task's address ends in `number`. */
function task(number: number, change: Partial<EndpointEntry> = {}): EndpointEntry {
  const addresses = [{ networkId: "front", address: `10.1.0.${number}/24` }];
  const names = { taskId: `t${number}`, serviceId: "db", name: `shop_db.${number}.t${number}` };
  return { ...EndpointEntry.create(), ...names, addresses, serving: true, ...change };
}

function indexOf(endpoints: readonly EndpointEntry[], services: readonly ServiceEntry[] = [db]): NameIndex {
  const index = new NameIndex("node");
  const table = {
    networks: new Map(NETWORKS.map((each) => [each.id, each])),
    nodes: new Map(),
    services: new Map(services.map((each) => [each.id, each])),
    endpoints: new Map(endpoints.map((each) => [each.taskId, each])),
  };
  index.follow(table, NO_CHANGES);
  return index;
}

/** Returns the last number of each address found. */
function find(index: NameIndex, name: string, own: readonly string[] = []): readonly number[] | undefined {
  return index.find(name, NETWORKS, own)?.addresses.map((address) => Number(address.split(".")[3]));
}

test("tasks.ALIAS resolves to each serving task once, only on the alias's network", () => {
  const index = indexOf([task(1), task(2), task(3, STARTING)]);
  for (const name of ["tasks.shop_db", "tasks.db", "TASKS.store", "tasks.db.front"])
    assert.deepEqual(find(index, name), [1, 2], name);
  assert.equal(find(index, "tasks.db.back"), undefined);
});

test("a host name and a short container ID resolve before the task is healthy", () => {
  const index = indexOf([task(1, { hostname: "Node-1.Example.test", ...STARTING }), task(2, STARTING)]);
  for (const name of ["node-1.example.test", "NODE-1.example.test.", "node-1.example.test.front"])
    assert.deepEqual(find(index, name), [1], name);
  assert.deepEqual(find(index, containerIdOf("t2").slice(0, 12)), [2]);
  assert.equal(find(index, "node-1"), undefined);
  assert.equal(find(index, "."), undefined);
  assert.equal(index.reverse("10.1.0.1", NETWORKS), "shop_db.1.t1.front");
});

test("a shared host name resolves to the serving tasks, else the starting ones, else any", () => {
  const shared = (...states: readonly Partial<EndpointEntry>[]): readonly number[] | undefined =>
    find(indexOf(states.map((state, at) => task(at + 1, { hostname: "member", ...state }))), "member");
  assert.deepEqual(shared({}, {}), [1, 2]);
  assert.deepEqual(shared({}, STARTING), [1]);
  assert.deepEqual(shared(STOPPING, {}), [2]);
  assert.deepEqual(shared(STOPPING, STARTING), [2]);
  assert.deepEqual(shared(STOPPING), [1]);
});

test("a task that looks up its own host name gets itself, even if others share it", () => {
  const index = indexOf([task(1, { hostname: "member" }), task(2, { hostname: "member", ...STARTING })]);
  assert.deepEqual(find(index, "member", ["10.1.0.2"]), [2]);
  assert.deepEqual(find(index, "member", ["10.1.0.9"]), [1]);
});

test("service names win over host names and containers, also from a later network", () => {
  const cache = {
    ...ServiceEntry.create(),
    id: "cache",
    name: "cache",
    mode: EndpointSpec_Mode.VIP,
    virtualAddresses: [{ networkId: "back", address: "10.2.0.200/24" }],
  };
  const winners = { db: [100], shop_db: [100], "db.front": [100], "tasks.db": [1], "shop_db.1": [1], cache: [200] };
  for (const [name, addresses] of Object.entries(winners)) {
    const rivals = [task(2, { serviceId: "other", hostname: name }), task(3, { serviceId: "", name, aliases: [name] })];
    assert.deepEqual(find(indexOf([task(1), ...rivals], [db, cache]), name), addresses, name);
  }
  const container = task(2, { serviceId: "", name: "member", aliases: ["tool"] });
  const index = indexOf([task(1, { hostname: "member" }), container]);
  assert.deepEqual([find(index, "member"), find(index, "tool")], [[1], [2]]);
});

test("a dnsrr service without a serving task yields to its own tasks of that host name, and to no others", () => {
  const services = [{ ...db, mode: EndpointSpec_Mode.DNSRR, virtualAddresses: [] }];
  const member = task(1, { hostname: "db", ...STARTING });
  const others = [task(2, STARTING), task(3, { serviceId: "other", hostname: "db" })];
  assert.deepEqual(find(indexOf([member, ...others], services), "db"), [1]);
  assert.deepEqual(find(indexOf(others, services), "db"), []);
  assert.deepEqual(find(indexOf([member, task(2)], services), "db"), [2]);
  assert.deepEqual(find(indexOf([member]), "db"), [100], "a virtual address stays, since clients keep it");
});

test("an unrendered template is not a name", () => {
  assert.equal(find(indexOf([task(1, { hostname: "db-{{.Task.Slot}}" })]), "db-{{.Task.Slot}}"), undefined);
});

test("while a service moves to another network, a client on both gets the task that is furthest along", () => {
  const back = { addresses: [{ networkId: "back", address: "10.2.0.2/24" }], name: "shop_db.1.t2" };
  const moving = (first: Partial<EndpointEntry>, second: Partial<EndpointEntry>, hostname = "member"): NameIndex =>
    indexOf(
      [task(1, { hostname, ...first }), task(2, { hostname, ...back, ...second })],
      [{ ...db, mode: EndpointSpec_Mode.DNSRR, virtualAddresses: [] }],
    );
  for (const state of [STARTING, STOPPING])
    for (const name of ["member", "shop_db.1"]) assert.deepEqual(find(moving(state, {}), name), [2], name);
  assert.deepEqual(find(moving(STOPPING, STARTING), "member"), [2]);
  assert.deepEqual(find(moving(STARTING, {}, "shop_db"), "shop_db"), [2]);
  assert.deepEqual(find(moving(STOPPING, STARTING, "shop_db"), "shop_db"), [2]);
  assert.deepEqual(find(moving({}, STARTING), "member", ["10.2.0.2"]), [2], "its own host name is the task itself");
});

test("a query that contains a comma does not change later answers", () => {
  const index = indexOf([task(1)]);
  assert.equal(find(index, "db.front,db"), undefined);
  assert.deepEqual(find(index, "db.front"), [100]);
});

test("service names win over containers on a client's local network, but not over the client's own links", () => {
  const index = indexOf([task(1), task(3, { serviceId: "", name: "tool" })]);
  const member = (names: readonly string[], links: readonly string[] = []) => ({
    id: names[0],
    containerId: names[0],
    scope: "local",
    addresses: ["172.20.0.7/16"],
    names,
    links,
    network: NetworkEntry.create({ id: "own", name: "front" }),
  });
  const members = new Members();
  members.put(member(["rival", "DB", "shop_db", "tasks.db", "shop_db.1", "tool"]));
  const cluster = () => ({
    find: (name: string) => index.find(name, NETWORKS),
    findService: (name: string) => index.find(name, NETWORKS, [], { kinds: SERVICE_KINDS }),
  });
  const resolve = (name: string, links?: readonly string[]) =>
    standaloneResolver(
      { id: "client", pid: 1, dnsServers: [], members: [member(["client"], links)] },
      { members, cluster },
    )
      .find(name)
      ?.addresses.join();
  for (const name of ["db", "Db.", "shop_db", "db.front"]) assert.equal(resolve(name), "10.1.0.100", name);
  for (const name of ["tasks.db", "shop_db.1"]) assert.equal(resolve(name), "10.1.0.1", name);
  assert.equal(resolve("tool"), "172.20.0.7");
  assert.equal(resolve("db", ["rival:db"]), "172.20.0.7");
});
