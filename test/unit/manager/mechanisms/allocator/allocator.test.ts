// Tests the allocation of slot addresses, virtual IPs and published ports, including exhaustion. checkClusterInvariants
// (test/support) verifies in every state that each address is unique and inside its network.

import assert from "node:assert/strict";
import { test } from "node:test";
import { overlaps, parseCidr } from "../../../../../proto/base/ip.ts";
import { assertProperty, fc } from "../../../../support/fast-check.ts";
import { Network, NodeStatus_State, UpdateStatus_State } from "../../../../../proto/gen/objects.ts";
import {
  EndpointSpec,
  EndpointSpec_Mode,
  type IpamConfig,
  NetworkAttachmentConfig,
  NetworkSpec,
  PortConfig,
  ServiceSpec,
  UpdateConfig,
  UpdateConfig_Order,
} from "../../../../../proto/gen/specs.ts";
import { allocateSubnets, poolsOf } from "../../../../../manager/mechanisms/addresses/subnets.ts";
import {
  type NormalizedServiceSpec,
  normalizeNetwork,
  normalizeNode,
  normalizeServiceSpec,
} from "../../../../../proto/model/objects.ts";
import { TaskState, isTerminal } from "../../../../../proto/model/task/state.ts";
import { FakeCluster } from "../../../../support/clusters/fake-cluster.ts";

interface Asked {
  readonly replicas?: number;
  readonly networks?: readonly (string | Partial<NetworkAttachmentConfig>)[];
  readonly ports?: readonly Partial<PortConfig>[];
  readonly mode?: EndpointSpec_Mode;
  readonly order?: UpdateConfig_Order;
}

function spec(name: string, asked: Asked = {}): NormalizedServiceSpec {
  const whole = normalizeServiceSpec(ServiceSpec.create({ name }));
  const networks = (asked.networks ?? []).map((each) => ({
    ...NetworkAttachmentConfig.create(),
    ...(typeof each === "string" ? { target: each } : each),
  }));
  return {
    ...whole,
    task: { ...whole.task, networks },
    mode: { $case: "replicated", value: { replicas: asked.replicas ?? 1 } },
    endpoint: {
      ...EndpointSpec.create({ mode: asked.mode ?? EndpointSpec_Mode.VIP }),
      ports: (asked.ports ?? []).map((port) => ({ ...PortConfig.create(), ...port })),
    },
    update: { ...UpdateConfig.create(), parallelism: 0, ...(asked.order === undefined ? {} : { order: asked.order }) },
  };
}

function subnet(text: string, change: Partial<IpamConfig> = {}): Pick<NetworkSpec, "ipam"> {
  return { ipam: [{ subnet: text, ipRange: "", gateway: "", ...change }] };
}

function cluster(nodes = 2): FakeCluster {
  const fake = new FakeCluster();
  for (let index = 1; index <= nodes; index += 1) fake.addNode(`n${index}`);
  return fake;
}

/** Addresses of the running tasks on a network, by slot. */
function addresses(fake: FakeCluster, service: string, networkId: string): readonly string[] {
  return fake
    .running(service)
    .map(({ networks }) => networks.find((each) => each.networkId === networkId)?.addresses.join() ?? "");
}

function newImage(fake: FakeCluster, service: string, image: string): void {
  fake.updateService(service, (before) => ({
    ...before,
    task: { ...before.task, container: { ...before.task.container, image } },
  }));
}

test("a cluster has an ingress network from the start, and every node keeps a permanent address on it", () => {
  const fake = cluster(3);
  fake.settle();
  const names = fake.view.networks.all().map((network) => network.spec.name);
  assert.deepEqual(names.sort(), ["host", "ingress", "none"]);
  const [ingress] = fake.view.networks.byName("ingress");
  assert.deepEqual(
    ingress?.ipam.map((each) => each.subnet),
    ["10.57.0.0/18", "fd00:255::/64"],
  );
  assert.equal(ingress.vni, 0x800000, "Docker Swarm counts from 4,096 on");
  const before = fake.view.nodes.all().map((node) => node.ingressAddresses);
  assert.equal(new Set(before.flat()).size, 6);
  fake.newLeader();
  fake.settle();
  assert.deepEqual(
    fake.view.nodes.all().map((node) => node.ingressAddresses),
    before,
  );
});

test("the ingress subnet avoids the nodes' routes", () => {
  const fake = new FakeCluster();
  fake.addNode("n1");
  fake.changeNode("n1", (node) => ({
    ...node,
    description: {
      ...node.description,
      dataPath: { addr: "", mtu: 1500, segmentsTunnels: true, subnets: ["0.0.0.0/0", "10.57.3.0/24"] },
    },
  }));
  fake.settle();
  assert.equal(fake.view.networks.byName("ingress")[0]?.ipam[0]?.subnet, "10.57.64.0/18");
});

test("the ingress subnet lies outside 10.0.0.0/8 if a node has a route to all of it", () => {
  const fake = new FakeCluster();
  fake.addNode("n1");
  const dataPath = { addr: "", mtu: 1500, segmentsTunnels: true, subnets: ["10.0.0.0/8"] };
  fake.changeNode("n1", (node) => ({ ...node, description: { ...node.description, dataPath } }));
  fake.settle();
  assert.equal(fake.view.networks.byName("ingress")[0]?.ipam[0]?.subnet, "172.29.128.0/18");
});

test("a service gets a virtual IP on each of its networks, and each task an address", () => {
  const fake = cluster();
  fake.createNetwork("a", subnet("10.20.0.0/24"));
  fake.createNetwork("b", { ipv6: true });
  fake.createService("s1", spec("web", { replicas: 3, networks: ["a", "b"] }));
  fake.settle();
  const virtual = fake.service("s1").endpoint?.virtualAddresses ?? [];
  assert.deepEqual(
    virtual.map((each) => each.networkId),
    ["a", "b", "b"],
  );
  assert.equal(new Set(addresses(fake, "s1", "a")).size, 3);
  assert.ok(addresses(fake, "s1", "b").every((text) => /^10\.0\.\d+\.\d+\/16,fd00:100:80:2::\w+\/64$/.test(text)));
  const kept = fake.service("s1").endpoint;
  fake.newLeader();
  fake.scale("s1", 5);
  fake.settle();
  assert.deepEqual(fake.service("s1").endpoint, kept);
});

test("a dnsrr service has no virtual IP, and gets one when its mode changes", () => {
  const fake = cluster();
  fake.createNetwork("a");
  fake.createService("s1", spec("web", { networks: ["a"], mode: EndpointSpec_Mode.DNSRR }));
  fake.settle();
  assert.deepEqual(fake.service("s1").endpoint?.virtualAddresses ?? [], []);
  const tasks = fake.running("s1").map(({ id }) => id);
  fake.updateService("s1", (before) => ({ ...before, endpoint: { ...before.endpoint, mode: EndpointSpec_Mode.VIP } }));
  fake.settle();
  assert.equal(fake.service("s1").endpoint?.virtualAddresses.length, 1);
  assert.deepEqual(
    fake.running("s1").map(({ id }) => id),
    tasks,
  );
});

test("a slot keeps its address across a restart, and both tasks of a start-first pair have their own", () => {
  const fake = cluster();
  fake.createNetwork("a", subnet("10.20.0.0/28"));
  fake.createService("s1", spec("web", { replicas: 3, networks: ["a"], order: UpdateConfig_Order.START_FIRST }));
  fake.settle();
  const before = addresses(fake, "s1", "a");
  for (const task of fake.running("s1")) fake.report(task, TaskState.FAILED);
  fake.settle();
  assert.deepEqual(addresses(fake, "s1", "a"), before);
  newImage(fake, "s1", "web:2");
  fake.settle();
  assert.equal(new Set([...before, ...addresses(fake, "s1", "a")]).size, 6);
});

test("an exhausted subnet blocks tasks with a message until an address is released", () => {
  const fake = cluster();
  fake.createNetwork("small", subnet("10.20.0.0/29"));
  fake.createService("s1", spec("web", { replicas: 6, networks: ["small"] }));
  fake.settle();
  assert.equal(fake.running("s1").length, 4, "a gateway and a virtual address are the rest");
  const waiting = fake.wanted("s1").filter((task) => task.status.state === TaskState.NEW);
  assert.equal(waiting.length, 2);
  for (const { status } of waiting)
    assert.match(
      status.error,
      /^could not find an available IP on network small: the 5 addresses of 10\.20\.0\.0\/29 \(10\.20\.0\.1 to 10\.20\.0\.6\) are in use; /,
    );
  fake.createService("s2", spec("shop", { networks: ["small"] }));
  fake.settle();
  assert.match(fake.tasksOf("s2")[0]?.status.error ?? "", /^could not find an available IP on network small/);
  fake.newLeader();
  fake.scale("s1", 3);
  fake.settle();
  assert.equal(fake.running("s1").length, 3);
  assert.equal(fake.running("s2").length, 0, "its virtual address took the only one that came free");
  fake.scale("s1", 2);
  fake.settle();
  assert.equal(fake.running("s2").length, 1);
  assert.equal(fake.running("s2")[0]?.status.error, "");
});

test("the address of a task on a down node stays allocated until the node is given up", () => {
  const fake = cluster(2);
  fake.createNetwork("small", subnet("10.20.0.0/29"));
  fake.createService("s1", spec("web", { replicas: 4, networks: ["small"] }));
  fake.settle();
  const lost = fake.running("s1").filter(({ nodeId }) => nodeId === "n1");
  assert.ok(lost.length > 0);
  fake.setState("n1", NodeStatus_State.DOWN);
  fake.settle();
  assert.equal(fake.running("s1").filter(({ nodeId }) => nodeId === "n2").length, 4 - lost.length);
  fake.removeNode("n1");
  fake.settle();
  assert.equal(fake.running("s1").filter(({ nodeId }) => nodeId === "n2").length, 4);
});

test("an address assigned to a slot is exclusive, and is reused only after the previous task", () => {
  const fake = cluster();
  fake.createNetwork("a", subnet("10.20.0.0/28"));
  fake.createService(
    "s1",
    spec("db", { replicas: 3, networks: [{ target: "a", addresses: ["10.20.0.9", "10.20.0.7"] }] }),
  );
  fake.createService("s2", spec("web", { replicas: 8, networks: ["a"] }));
  fake.settle();
  assert.deepEqual(addresses(fake, "s1", "a").slice(0, 2), ["10.20.0.9/28", "10.20.0.7/28"]);
  assert.ok(!addresses(fake, "s2", "a").includes("10.20.0.9/28"));
  fake.scale("s1", 0);
  fake.scale("s2", 20);
  fake.settle();
  assert.ok(!addresses(fake, "s2", "a").includes("10.20.0.9/28"), "they are kept for slots that are not there");
  fake.scale("s1", 2);
  fake.settle();
  newImage(fake, "s1", "db:2");
  fake.settle();
  assert.deepEqual(addresses(fake, "s1", "a"), ["10.20.0.9/28", "10.20.0.7/28"]);
  fake.removeService("s1");
  fake.settle();
  assert.ok(addresses(fake, "s2", "a").includes("10.20.0.9/28"));
});

test("a task with a static address stops before its replacement gets it, in either update order", () => {
  const fake = cluster(2);
  fake.createNetwork("a");
  fake.createService(
    "s1",
    spec("db", { networks: [{ target: "a", addresses: ["10.0.0.9"] }], order: UpdateConfig_Order.START_FIRST }),
  );
  fake.settle();
  newImage(fake, "s1", "db:2");
  fake.settle();
  assert.equal(fake.running("s1")[0]?.spec.container.image, "db:2");
  assert.equal(fake.service("s1").updateStatus?.state, UpdateStatus_State.COMPLETED);
  const [before] = fake.running("s1");
  fake.changeNode(before?.nodeId ?? "", (node) => ({ ...node, spec: { ...node.spec, availability: 2 } }));
  fake.settle();
  const [after] = fake.running("s1");
  assert.notEqual(after?.nodeId, before?.nodeId);
  assert.deepEqual(after?.networks, before?.networks);
});

test("the address of a slot on a lost node moves from the old task to its replacement", () => {
  const fake = cluster(2);
  fake.createNetwork("a");
  fake.createNetwork("b");
  fake.createService("s1", spec("db", { networks: [{ target: "a", addresses: ["10.0.0.9"] }, "b"] }));
  fake.settle();
  const [before] = fake.running("s1");
  fake.setState(before?.nodeId ?? "", NodeStatus_State.DOWN);
  fake.settle();
  const [after] = fake.running("s1");
  assert.notEqual(after?.nodeId, before?.nodeId);
  assert.deepEqual(after?.networks[0], before?.networks[0]);
  assert.notDeepEqual(
    after?.networks[1],
    before?.networks[1],
    "one that nobody asked for stays with the task that has it",
  );
  const left = fake.view.tasks.get(before?.id ?? "");
  assert.deepEqual(
    left?.networks.map(({ networkId }) => networkId),
    ["b"],
  );
  fake.setState(before?.nodeId ?? "", NodeStatus_State.READY);
  fake.settle();
  assert.deepEqual(addresses(fake, "s1", "a"), ["10.0.0.9/16"]);
});

test("a task waiting for its slot's address gets it when the previous task's node is lost", () => {
  const fake = cluster(2);
  fake.createNetwork("a");
  fake.createService("s1", spec("db", { networks: [{ target: "a", addresses: ["10.0.0.9"] }] }));
  fake.settle();
  fake.stubborn.add("s1");
  const [before] = fake.running("s1");
  newImage(fake, "s1", "db:2");
  while (fake.run() || fake.step());
  assert.match(
    fake.wanted("s1")[0]?.status.error ?? "",
    /^address 10\.0\.0\.9 of slot 1 on network a is still in use by task db\.1 /,
  );
  fake.setState(before?.nodeId ?? "", NodeStatus_State.DOWN);
  fake.settle();
  assert.equal(fake.running("s1")[0]?.spec.container.image, "db:2");
});

test("unspecified ports are allocated once and released with their service", () => {
  const fake = cluster();
  fake.createService(
    "s1",
    spec("web", { ports: [{ targetPort: 80 }, { targetPort: 80 }, { targetPort: 53, protocol: 1 }] }),
  );
  fake.createService("s2", spec("shop", { ports: [{ targetPort: 80, publishedPort: 30_001 }] }));
  fake.settle();
  const ports = (id: string): readonly number[] =>
    (fake.service(id).endpoint?.ports ?? []).map((port) => port.publishedPort);
  assert.deepEqual(ports("s1"), [30_000, 30_002, 30_000]);
  assert.deepEqual(ports("s2"), [30_001]);
  const tasks = fake.running("s1").map(({ id, networks }) => [id, networks.length]);
  fake.newLeader();
  fake.updateService("s1", (before) => ({
    ...before,
    endpoint: {
      ...before.endpoint,
      ports: [...before.endpoint.ports, { ...PortConfig.create(), targetPort: 81, publishedPort: 8_081 }],
    },
  }));
  fake.settle();
  assert.deepEqual(ports("s1"), [30_000, 30_002, 30_000, 8_081]);
  assert.deepEqual(
    fake.running("s1").map(({ id, networks }) => [id, networks.length]),
    tasks,
    "no task is replaced",
  );
  fake.createService("s3", spec("late", { ports: [{ targetPort: 80, publishedPort: 8_081 }] }));
  fake.settle();
  assert.match(
    fake.tasksOf("s3")[0]?.status.error ?? "",
    /^port '8081' is already in use by service 'web' \(s1\) as an ingress port$/,
  );
  fake.removeService("s1");
  fake.settle();
  assert.equal(fake.running("s3").length, 1);
});

test("publishing a first port replaces a service's tasks with ones on the ingress network", () => {
  const fake = cluster();
  fake.createService("s1", spec("web", { replicas: 2 }));
  fake.settle();
  assert.deepEqual(
    fake.running("s1").map(({ networks }) => networks.length),
    [0, 0],
  );
  fake.updateService("s1", (before) => ({
    ...before,
    endpoint: { ...before.endpoint, ports: [{ ...PortConfig.create(), targetPort: 80, publishedPort: 8_080 }] },
  }));
  fake.settle();
  assert.deepEqual(
    fake.running("s1").map(({ networks }) => networks[0]?.addresses.length),
    [2, 2],
  );
});

/** Whether each /16 of 10.0.0.0/8 overlaps one of these subnets. */
function fillPool(subnets: readonly string[]): boolean {
  const touches = (subnet: string, second: number): boolean => {
    const shift = Math.max(0, 16 - Number(subnet.split("/")[1]));
    return Number(subnet.split(".")[1]) >> shift === second >> shift;
  };
  return Array.from({ length: 256 }).every((_, second) => subnets.some((subnet) => touches(subnet, second)));
}

test("network subnets come from the pools and do not overlap", async () => {
  const range = fc.record({ second: fc.nat(255), prefix: fc.integer({ min: 9, max: 24 }) });
  const wholePool = [
    { second: 128, prefix: 9 },
    { second: 0, prefix: 10 },
    { second: 64, prefix: 10 },
  ];
  await assertProperty(
    fc.property(fc.array(range, { maxLength: 6 }), fc.integer({ min: 1, max: 12 }), (routes, count) => {
      const hosts = routes.map(({ prefix, second }) => `10.${second}.7.0/${prefix}`);
      const node = normalizeNode({
        ...normalizeNode({ id: "n1" } as never),
        description: { hostname: "h", dataPath: { addr: "", mtu: 0, segmentsTunnels: true, subnets: hosts } } as never,
      });
      const networks: ReturnType<typeof normalizeNetwork>[] = [];
      const view = {
        clusters: { all: () => [] },
        networks: { all: () => networks },
        nodes: { all: () => [node] },
      } as never;
      for (let index = 0; index < count; index += 1) {
        const made = allocateSubnets(view, NetworkSpec.create({ name: `x${index}` }), poolsOf(view));
        const ofNetworks = networks.flatMap(({ ipam }) => ipam.map((each) => each.subnet));
        // Node routes are ignored if they cover the rest of the pool.
        const isFull = fillPool([...hosts, ...ofNetworks]);
        const ranges = [...(isFull ? [] : hosts), ...ofNetworks].map(parseCidr);
        const chosen = parseCidr(made.ipam[0]?.subnet ?? "");
        assert.ok(chosen?.prefix === 16);
        assert.ok(ranges.every((other) => other !== undefined && !overlaps(other, chosen)));
        assert.ok(!networks.some(({ vni }) => vni === made.vni));
        networks.push(normalizeNetwork({ ...Network.create({ id: `x${index}` }), ...made }));
      }
    }),
    { numRuns: 60, examples: [[wholePool, 1]] },
  );
});

type Op =
  | { readonly kind: "scale"; readonly service: string; readonly replicas: number }
  | { readonly kind: "image" | "remove" | "create"; readonly service: string }
  | { readonly kind: "state"; readonly node: string; readonly up: boolean }
  | { readonly kind: "end"; readonly pick: number }
  | { readonly kind: "run" | "step" | "leader" | "replaceNode" };

const service = fc.constantFrom("s1", "s2", "s3");
const op: fc.Arbitrary<Op> = fc.oneof(
  { weight: 6, arbitrary: fc.record({ kind: fc.constantFrom("run" as const, "step" as const) }) },
  fc.record({ kind: fc.constant("scale" as const), service, replicas: fc.nat(6) }),
  fc.record({ kind: fc.constantFrom("image" as const, "remove" as const, "create" as const), service }),
  fc.record({ kind: fc.constant("state" as const), node: fc.constantFrom("n1", "n2"), up: fc.boolean() }),
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("end" as const), pick: fc.nat(100) }) },
  fc.record({ kind: fc.constantFrom("leader" as const, "replaceNode" as const) }),
);

const ASKED: Readonly<Record<string, Asked>> = {
  s1: { networks: ["small", "wide"], ports: [{ targetPort: 80 }], order: UpdateConfig_Order.START_FIRST },
  s2: { networks: [{ target: "small", addresses: ["10.20.0.4"] }], ports: [{ targetPort: 80, publishedPort: 8_080 }] },
  s3: { networks: ["wide", "small"], ports: [{ targetPort: 81 }], mode: EndpointSpec_Mode.DNSRR },
};

test("addresses and ports are always unique, and waiting objects get one when it becomes available", async () => {
  await assertProperty(
    fc.property(fc.array(op, { maxLength: 60 }), (ops) => {
      const fake = cluster();
      fake.createNetwork("small", subnet("10.20.0.0/29"));
      fake.createNetwork("wide", { ...subnet("10.21.0.0/24", { ipRange: "10.21.0.64/28" }), ipv6: true });
      let images = 0;
      let nodes = 0;
      for (const each of ops) {
        switch (each.kind) {
          case "run":
            fake.run();
            break;
          case "step":
            fake.step();
            break;
          case "leader":
            fake.newLeader();
            break;
          case "replaceNode":
            if (nodes > 0) fake.removeNode(`extra${nodes}`);
            fake.addNode(`extra${(nodes += 1)}`);
            break;
          case "scale":
            fake.scale(each.service, each.replicas);
            break;
          case "image":
            newImage(fake, each.service, `a:${(images += 1)}`);
            break;
          case "state":
            fake.setState(each.node, each.up ? NodeStatus_State.READY : NodeStatus_State.DOWN);
            break;
          case "remove":
            fake.removeService(each.service);
            break;
          case "create":
            if (fake.view.services.get(each.service) === undefined)
              fake.createService(each.service, spec(each.service, { ...ASKED[each.service], replicas: 2 }));
            break;
          case "end": {
            const tasks = fake.view.tasks
              .all()
              .filter(({ status }) => status.state >= TaskState.ASSIGNED && !isTerminal(status.state));
            const task = tasks[each.pick % Math.max(1, tasks.length)];
            if (task !== undefined) fake.report(task, TaskState.FAILED);
          }
        }
      }
      for (const id of ["n1", "n2"]) fake.setState(id, NodeStatus_State.READY);
      fake.settle();
      for (const id of ["s1", "s2", "s3"]) if (fake.view.services.get(id) !== undefined) fake.scale(id, 1);
      fake.settle();
      for (const { id } of fake.view.services.all()) {
        assert.equal(fake.running(id).length, 1, `service ${id} runs now that there is room`);
        assert.ok(fake.running(id).every(({ status }) => status.error === ""));
      }
    }),
    { numRuns: 150 },
  );
});
