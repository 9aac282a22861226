// Deploys Compose files on the fake cluster, and checks their static addresses, DNS names and ports on one address.

import assert from "node:assert/strict";
import { test } from "node:test";
import { AddressDirectory } from "../../../../../agent/network/direct/address-directory.ts";
import { NameIndex } from "../../../../../agent/network/dns/name-index.ts";
import { NO_CHANGES } from "../../../../../agent/network/table/change-tracker.ts";
import {
  endpointEntry,
  networkEntry,
  pathMtu,
  serviceEntry,
} from "../../../../../manager/mechanisms/dispatcher/network/entries.ts";
import { stripPrefixLength } from "../../../../../proto/base/ip.ts";
import { type PortConfig, PortConfig_PublishMode } from "../../../../../proto/gen/specs.ts";
import type { StackSpec } from "../../../../../proto/gen/stacks.ts";
import { TunnelSupport } from "../../../../../proto/gen/tunnel.ts";
import { type NormalizedTask, normalizeCluster } from "../../../../../proto/model/objects.ts";
import { DeploymentState } from "../../../../../proto/model/service/stack.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { Cluster, NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";
import { shop } from "../../../deploy/docker/compose/support/project.ts";
import { Bench, assertDenied } from "../../control/users/deployer/support/bench.ts";

function file(services: Readonly<Record<string, object>>, { isUp = true, networks = {} } = {}): StackSpec {
  const all = Object.entries(services).map(
    ([key, each]) => [key, { image: "web:1", restart: "always", ...each }] as const,
  );
  return shop(JSON.stringify({ services: Object.fromEntries(all), networks }), { isUp }).spec;
}

async function deploy(cluster: StackCluster, stack: StackSpec): Promise<void> {
  const { reason, state } = await cluster.deploy(stack);
  assert.equal(state, DeploymentState.COMPLETE, reason);
}

const tasksOf = (cluster: StackCluster, key: string) =>
  cluster.fake.view.tasks.byService(cluster.service(`shop_${key}`).id);
const taskOf = (cluster: StackCluster, key: string) =>
  cluster.fake.running(cluster.service(`shop_${key}`).id)[0] ?? assert.fail(`${key} is not running`);
const addressesOf = ({ networks }: NormalizedTask) =>
  networks.flatMap(({ addresses }) => addresses.map(stripPrefixLength));
const fixed = (last: number, ...after: string[]) => ({
  depends_on: after,
  networks: { default: { ipv4_address: `10.213.7.${last}` } },
});
const subnet = (more = {}) => ({ default: { ipam: { config: [{ subnet: "10.213.7.0/24", ...more }] } } });

/** What the name resolves to for a task, and what its node knows about the addresses of its first network. */
function lookUp({ fake: { view } }: StackCluster, from: NormalizedTask, name: string) {
  const state = { node: view.nodes.get("n1"), isHostGone: false, withdrawn: false, announced: false };
  const table = {
    nodes: new Map(),
    networks: new Map(
      view.networks.all().map((each) => [each.id, networkEntry(each, { cluster: undefined, path: pathMtu([]) })]),
    ),
    services: new Map(view.services.all().map((each) => [each.id, serviceEntry(each, view.tasks.byService(each.id))])),
    endpoints: new Map(view.tasks.all().map((each) => [each.id, endpointEntry(each, state)])),
  };
  const [names, directory] = [new NameIndex(from.nodeId), new AddressDirectory(from.nodeId)];
  for (const each of [names, directory]) each.follow(table, NO_CHANGES);
  const networks = from.networks.flatMap(({ networkId }) => table.networks.get(networkId) ?? []);
  const record = names.find(names.linkTarget(name, { taskId: from.id }), networks, addressesOf(from));
  return { addresses: record?.addresses, directory, networkId: networks[0]?.id ?? "" };
}

/** The addresses at which a task's connections to the name arrive. */
function reached(cluster: StackCluster, from: NormalizedTask, name: string): readonly string[] | undefined {
  const { addresses, directory, networkId } = lookUp(cluster, from, name);
  return addresses?.flatMap((address) => {
    const target = directory.meaningOf(networkId, address);
    return target?.kind === "service" ? target.backends : address;
  });
}

test("only under up, names resolve to the addresses that connections come from", async () => {
  for (const isUp of [false, true]) {
    const cluster = new StackCluster();
    const services = { one: { hostname: "box" }, two: { deploy: { replicas: 2 } }, dns: fixed(53), agent: {} };
    await deploy(cluster, file(services, { isUp, networks: subnet() }));
    const agent = taskOf(cluster, "agent");
    const { directory, networkId } = lookUp(cluster, agent, "");
    const groups = directory.callersOn(networkId);
    const sourcesOf = (key: string): ReadonlySet<string> => {
      const own = tasksOf(cluster, key).flatMap(addressesOf);
      return new Set(own.map((address) => groups.find(({ tasks }) => tasks.includes(address))?.virtual ?? address));
    };
    const resolved = (name: string): ReadonlySet<string> => new Set(lookUp(cluster, agent, name).addresses);
    for (const key of ["one", "two", "dns"]) assert.equal(resolved(key).isSupersetOf(sourcesOf(key)), isUp, key);
    assert.deepEqual(resolved("box"), sourcesOf("one"));
    // Only Compose has fixed addresses.
    assert.equal(sourcesOf("dns").has("10.213.7.53"), isUp);
    assert.equal(sourcesOf("dns").size, 1);
    assert.deepEqual(groups.map(({ isSingle }) => isSingle).sort(), isUp ? [false, true, true] : []);
    const one = taskOf(cluster, "one");
    assert.deepEqual(lookUp(cluster, one, "box").addresses, addressesOf(one));
    if (isUp)
      assert.equal(resolved("shop-two-2").intersection(new Set(tasksOf(cluster, "two").flatMap(addressesOf))).size, 1);
  }
});

test("automatic addresses avoid those of services that the deployment creates later", async () => {
  const cluster = new StackCluster();
  const options = { networks: subnet() };
  const first = { dns: fixed(200), web: { depends_on: ["dns"] }, relay: fixed(201, "web"), low: fixed(2, "web") };
  await deploy(cluster, file(first, options));
  const second = { ...first, more: { scale: 5 }, late: fixed(10, "more"), next: fixed(202) };
  await deploy(cluster, file(second, options));
  assert.deepEqual(addressesOf(taskOf(cluster, "late")), ["10.213.7.10"]);
  const taken = fixed(Number(addressesOf(taskOf(cluster, "web"))[0]?.split(".")[3]));
  await assert.rejects(cluster.send(file({ ...second, taken }, options)), /is already in use by service shop_web/);
  await assert.rejects(cluster.send(file({ ...second, taken: fixed(3) }, options)), /in use by service shop_dns/);
  await deploy(cluster, file({ ...second, web: taken }, options));
});

test("a static address can be outside the IP range", async () => {
  const cluster = new StackCluster();
  const options = { networks: subnet({ ip_range: "10.213.7.128/25" }) };
  for (const image of ["web:1", "web:2"]) await deploy(cluster, file({ dns: { ...fixed(53), image } }, options));
  assert.deepEqual(addressesOf(taskOf(cluster, "dns")), ["10.213.7.53"]);
  await assert.rejects(cluster.send(file({ dns: fixed(255) }, options)), /assigns addresses from/);
});

test("up rejects an existing bridge, whether it is the stack's or external", async () => {
  const cluster = new StackCluster();
  const networks = { default: { driver: "bridge" } };
  await deploy(cluster, file({ web: {} }, { isUp: false, networks }));
  await assert.rejects(cluster.send(file({ web: {} }, { networks })), /exists as a bridge.*"tsswarm down"/);
  await cluster.remove();
  await deploy(cluster, file({ web: {} }, { networks }));
  cluster.fake.createNetwork("edge", { driver: "bridge" });
  await assert.rejects(
    cluster.send(file({ web: {} }, { networks: { default: { name: "edge", external: true } } })),
    /create -d overlay edge/,
  );
});

test("container names, hostnames and each client's own links resolve", async () => {
  const cluster = new StackCluster();
  await deploy(
    cluster,
    file({ a: { container_name: "My.App", hostname: "box" }, b: { links: ["a:DB"] }, c: { links: ["b:db"] } }),
  );
  const [a, b, c] = [taskOf(cluster, "a"), taskOf(cluster, "b"), taskOf(cluster, "c")];
  for (const name of ["my.app", "My.App", "box", "shop-a-1", "db"])
    assert.deepEqual(reached(cluster, b, name), addressesOf(a), name);
  assert.deepEqual(reached(cluster, c, "db"), addressesOf(b));
  for (const name of ["db", "constructor"]) assert.equal(reached(cluster, a, name), undefined);
});

for (const mode of ["vip", "dnsrr"])
  test(`an unready task gets connections only under up, and only while none is ready (${mode})`, async () => {
    for (const isUp of [false, true]) {
      const cluster = new StackCluster();
      await cluster.send(
        file({ app: { image: "stuck", deploy: { replicas: 2, endpoint_mode: mode } }, proxy: {} }, { isUp }),
      );
      cluster.until(() => cluster.running()["shop_proxy"]?.length === 1);
      const proxy = taskOf(cluster, "proxy");
      const [one = assert.fail(), two = assert.fail()] = tasksOf(cluster, "app");
      assert.deepEqual(reached(cluster, proxy, "app")?.toSorted(), isUp ? [one, two].flatMap(addressesOf).sort() : []);
      cluster.fake.commit((tx) => tx.tasks.update({ ...one, status: { ...one.status, state: TaskState.RUNNING } }));
      assert.deepEqual(reached(cluster, proxy, "app"), addressesOf(one));
      assert.deepEqual(
        reached(cluster, two, "app"),
        (isUp ? (mode === "vip" ? [two] : [two, one]) : [one]).flatMap(addressesOf),
      );
    }
  });

test("a deployer's names resolve on its own networks only, and its loopback ports need a grant", async () => {
  const bench = await Bench.open();
  const web = {
    container_name: "bank_db",
    hostname: "example.com",
    networks: ["default", "proxy"],
    ports: ["127.0.0.1:80:80"],
  };
  const stack = file(
    { web, inside: {}, outside: { networks: ["proxy"] } },
    { networks: { proxy: { external: true } } },
  );
  bench.allow("network=proxy");
  await assertDenied(bench.submit(stack), /publishing port 80/);
  bench.allow("network=proxy", "port=80");
  await bench.submit(stack);
  assert.equal(bench.finish().state, DeploymentState.COMPLETE);
  for (const name of ["bank_db", "example.com", "shop-web-1"]) {
    assert.equal(reached(bench, taskOf(bench, "inside"), name)?.length, 1, name);
    assert.equal(reached(bench, taskOf(bench, "outside"), name), undefined, name);
  }
});

test("a port's address selects the node, which can have the same port on another address", async () => {
  const cluster = new StackCluster();
  const services = { a: { ports: ["192.0.2.1:80:80", "127.0.0.1:80:80"] }, b: { ports: ["192.0.2.2:80:80"] } };
  await assert.rejects(cluster.send(file(services), { dryRun: true }), /shop_a: no node has the address 192.0.2.1/);
  cluster.fake.commit((tx) => tx.clusters.create(normalizeCluster(Cluster.create({ id: "c1", needsLevel: 3 }))));
  const tunnel = { ...TunnelSupport.create(), ownAddrs: ["192.0.2.1", "192.0.2.2"] };
  cluster.fake.changeNode("n3", (node) => ({ ...node, description: { ...node.description, tunnel } }));
  await deploy(cluster, file(services));
  assert.deepEqual([taskOf(cluster, "a").nodeId, taskOf(cluster, "b").nodeId], ["n3", "n3"]);
  await assert.rejects(cluster.send(file({ ...services, c: { ports: ["80:80"] } })), /port '80' is already in use/);
  await assert.rejects(cluster.send(file({ c: { ports: ["81:80", "127.0.0.1:81:80"] } })), /published twice/);
  assert.match(
    (await cluster.deploy(file({ ...services, c: services.b }), { timeoutMs: 5_000 })).reason,
    /port already in use/,
  );
});

test("a loopback port stays on its busy node through updates and crashes, until that is down", async () => {
  const cluster = new StackCluster();
  const order = { order: "start-first" };
  const web = { ports: ["127.0.0.1:80:80"], deploy: { update_config: order, rollback_config: order } };
  await deploy(cluster, file({ web }));
  const { nodeId, serviceId } = taskOf(cluster, "web");
  const nextNode = (): string => {
    cluster.fake.settle();
    cluster.until(() => cluster.fake.running(serviceId).length === 1);
    return taskOf(cluster, "web").nodeId;
  };
  await deploy(cluster, file({ web, load: { deploy: { placement: { constraints: [`node.id==${nodeId}`] } } } }));
  await deploy(cluster, file({ web: { ...web, image: "web:2" } }));
  assert.equal(nextNode(), nodeId, "update");
  await cluster.deploy(file({ web: { ...web, image: "crash" } }));
  assert.equal(nextNode(), nodeId, "rollback");
  cluster.fake.report(taskOf(cluster, "web"), TaskState.FAILED);
  assert.equal(nextNode(), nodeId, "crash");
  cluster.fake.setState(nodeId, NodeStatus_State.DOWN);
  cluster.until(() => cluster.fake.running(serviceId).some((task) => task.nodeId !== nodeId));
});

test("replicas with a loopback port each keep their node", async () => {
  const cluster = new StackCluster();
  const nodesAt = async (image: string): Promise<readonly string[]> => {
    const settings = { replicas: 2, update_config: { parallelism: 0 } };
    await deploy(cluster, file({ web: { image, ports: ["127.0.0.1:80:80"], deploy: settings } }));
    return cluster.fake
      .running(cluster.service("shop_web").id)
      .map(({ nodeId, slot }) => `${slot} ${nodeId}`)
      .sort();
  };
  assert.deepEqual(await nodesAt("web:1"), await nodesAt("web:2"));
});

test("a deployer can update a stack with its own subnet once an admin has deployed it", async () => {
  const bench = await Bench.open();
  const networks = subnet({ subnet: "172.22.1.0/24" });
  const stack = (image: string): StackSpec =>
    file({ dns: { image, networks: { default: { ipv4_address: "172.22.1.254" } } } }, { networks });
  await assertDenied(bench.submit(stack("web:1")), /172.22.1.0\/24.*have an admin deploy the stack the first time/);
  await deploy(bench, stack("web:1"));
  await bench.submit(stack("web:2"));
  assert.equal(bench.finish().state, DeploymentState.COMPLETE);
});

test("a client that drops the new fields neither widens a port nor loses the links", async () => {
  const bench = await Bench.open();
  await deploy(
    bench,
    file({ db: {}, web: { links: ["db:sql"], ports: ["127.0.0.1:80:80", "[::1]:80:80", "127.0.0.1::81"] } }),
  );
  const { spec } = bench.service("shop_web");
  const dropped = spec.endpoint.ports.map((port) => ({ ...port, hostIp: undefined }));
  const update = (ports: readonly PortConfig[]) =>
    bench.update(
      { ...spec, task: { ...spec.task, discovery: undefined }, endpoint: { ...spec.endpoint, ports } },
      {},
      bench.control,
    );
  await update(dropped);
  assert.deepEqual(bench.service("shop_web").spec, spec);
  for (const change of [{ publishMode: PortConfig_PublishMode.INGRESS }, { publishedPort: 90 }, { targetPort: 90 }])
    await assert.rejects(
      update(dropped.slice(1, 2).map((port) => ({ ...port, ...change }))),
      /would open it on all addresses/,
    );
});
