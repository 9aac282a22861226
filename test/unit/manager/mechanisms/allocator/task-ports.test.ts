// Tests that each task keeps the published ports and networks of its version through updates, canaries and rollbacks,
// from the store to a node's routing mesh and DNS names.

import assert from "node:assert/strict";
import { test } from "node:test";
import { planMesh } from "../../../../../agent/network/mesh/plan.ts";
import { namesOf } from "../../../../../agent/network/dns/records.ts";
import { findName } from "../../../../../agent/network/dns/network-names.ts";
import { NetworkTableCopy } from "../../../../../agent/network/table/table.ts";
import { NetworkCatalog } from "../../../../../manager/mechanisms/dispatcher/network/catalog.ts";
import { NetworkSubscription } from "../../../../../manager/mechanisms/dispatcher/network/subscription.ts";
import {
  EndpointSpec_Mode,
  PortConfig_Protocol,
  PortConfig_PublishMode,
  UpdateConfig,
  UpdateConfig_Order,
} from "../../../../../proto/gen/specs.ts";
import type { NormalizedServiceSpec } from "../../../../../proto/model/objects.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { FakeCluster } from "../../../../support/clusters/fake-cluster.ts";
import { type ServiceNetworking, web } from "../../../../support/clusters/network-control.ts";

type Version = ServiceNetworking & { readonly image?: string; readonly replicas?: number };

function specOf(name: string, { image = "web:1", replicas = 3, ...asked }: Version): NormalizedServiceSpec {
  const spec = web(name, asked);
  return {
    ...spec,
    mode: { $case: "replicated", value: { replicas } },
    task: { ...spec.task, container: { ...spec.task.container, image } },
    update: { ...UpdateConfig.create(), order: UpdateConfig_Order.START_FIRST },
  };
}

/** A cluster whose one node follows the table change by change. A client keeps the node on the networks "a" and "b". */
class Scene {
  readonly fake = new FakeCluster();
  readonly #table = new NetworkTableCopy();
  readonly #subscription: NetworkSubscription;

  constructor(first: Version) {
    const { fake } = this;
    const catalog = new NetworkCatalog(() => fake.view);
    const subscription = (this.#subscription = new NetworkSubscription("n1", catalog));
    fake.store.subscribe(({ events }) => {
      for (const { keys, nodeIds } of catalog.observe(events))
        if (nodeIds === "all" || nodeIds.has("n1")) subscription.mark(keys);
    });
    fake.addNode("n1");
    for (const id of ["a", "b"]) fake.createNetwork(id);
    this.create("client", { replicas: 1, places: [{ target: "a" }, { target: "b" }] });
    this.create("web", first);
  }

  create(name: string, version: Version): void {
    this.fake.createService(name, specOf(name, version));
    this.fake.settle();
  }

  update(version: Version, canary = 0): void {
    this.fake.updateService("web", () => specOf("web", version), canary);
    this.fake.settle();
  }

  get table(): NetworkTableCopy {
    for (let message = this.#subscription.next(); message !== undefined; message = this.#subscription.next())
      this.#table.take(message);
    return this.#table;
  }

  /** For each published port, the image and target port of each task that it routes to. */
  mesh(): Readonly<Record<string, readonly string[]>> {
    const ports = planMesh(this.table, "n1")?.ports ?? [];
    return Object.fromEntries(
      ports.map(({ backends, port, protocol }) => [
        `${port}/${protocol}`,
        backends.map((each) => `${this.#imageAt(each.address.v4)} ${each.port}`).sort(),
      ]),
    );
  }

  /** Resolves a name for the client: "a" stands for a virtual IP on that network, and an image for a task's address. */
  resolve(name: string): readonly string[] | undefined {
    const names = namesOf(this.table, "n1");
    const record = findName(
      name,
      ["a", "b"].map((id) => ({ name: id, names: names.get(id) })),
    );
    const virtual = this.fake.service("web").endpoint?.virtualAddresses ?? [];
    return record?.addresses.map(
      (text) => virtual.find(({ address }) => address.startsWith(`${text}/`))?.networkId ?? this.#imageAt(text),
    );
  }

  virtualNetworks(): readonly string[] {
    return (this.fake.service("web").endpoint?.virtualAddresses ?? []).map(({ networkId }) => networkId).sort();
  }

  crash(image: string): void {
    for (const task of this.fake.running("web"))
      if (task.spec.container.image === image) this.fake.report(task, TaskState.FAILED);
    this.fake.settle();
  }

  #imageAt(text: string): string {
    const task = this.fake.view.tasks
      .all()
      .filter(({ status }) => status.state === TaskState.RUNNING)
      .find(({ networks }) => networks.some(({ addresses }) => addresses.some((each) => each.startsWith(`${text}/`))));
    return task?.spec.container.image ?? "nobody";
  }
}

const port = (publishedPort: number, targetPort: number): NonNullable<ServiceNetworking["ports"]>[number] => ({
  publishedPort,
  targetPort,
});
const thrice = (text: string): readonly string[] => [text, text, text];

test("each task is reached at its own target port in a canary, after a restart and after a rollback", () => {
  const scene = new Scene({ ports: [port(8_080, 80)] });
  scene.update({ image: "web:2", ports: [port(8_080, 81)] }, 1);
  const mixed = { "8080/tcp": ["web:1 80", "web:1 80", "web:2 81"] };
  assert.deepEqual(scene.mesh(), mixed);
  scene.fake.newLeader();
  scene.crash("web:1");
  assert.deepEqual(scene.mesh(), mixed);
  scene.update({ ports: [port(8_080, 80)] });
  assert.deepEqual(scene.mesh(), { "8080/tcp": thrice("web:1 80") });
});

test("a removed port routes to old tasks until they are gone, and an added one only to new tasks", () => {
  const scene = new Scene({ ports: [port(8_080, 80)] });
  const next = { image: "web:2", ports: [{ ...port(8_080, 53), protocol: PortConfig_Protocol.UDP }] };
  scene.update(next, 1);
  assert.deepEqual(scene.mesh(), { "8080/tcp": ["web:1 80", "web:1 80"], "8080/udp": ["web:2 53"] });
  scene.update({ ...next, image: "web:3" });
  assert.deepEqual(scene.mesh(), { "8080/udp": thrice("web:3 53") });
});

test("earlier tasks that restart keep their ports when the new version has none, and get none when only it has some", () => {
  const closing = new Scene({ ports: [port(8_080, 80)] });
  closing.update({ image: "web:2" }, 1);
  closing.crash("web:1");
  assert.deepEqual(closing.mesh(), { "8080/tcp": ["web:1 80", "web:1 80"] });
  const opening = new Scene({});
  opening.update({ image: "web:2", ports: [port(8_080, 80)] }, 1);
  opening.crash("web:1");
  assert.deepEqual(opening.mesh(), { "8080/tcp": ["web:2 80"] });
});

test("an earlier task that restarts does not get back a port that was removed from its version", () => {
  const scene = new Scene({ replicas: 2, ports: [port(8_080, 80)] });
  scene.crash("web:1");
  scene.update({ replicas: 2 });
  scene.update({ replicas: 2, image: "web:2" }, 1);
  scene.crash("web:1");
  assert.equal(scene.fake.running("web").length, 2);
  assert.deepEqual(scene.mesh(), {});
});

test("tasks that scaling adds during a canary have the ports of the earlier version, also when no task has it any more", () => {
  for (const ports of [[port(8_080, 80)], []]) {
    const scene = new Scene({ replicas: 2, ports });
    const scaled = (replicas: number): readonly string[] | undefined => {
      scene.fake.scale("web", replicas);
      scene.fake.settle();
      assert.equal(scene.fake.running("web").length, replicas);
      return scene.mesh()["8080/tcp"];
    };
    const earlier = ports.length > 0 ? thrice("web:1 80") : [];
    scene.update({ replicas: 2, image: "web:2", ports: [port(8_080, 81)] }, 1);
    assert.deepEqual(scaled(4), [...earlier, "web:2 81"]);
    assert.deepEqual(scaled(0), []);
    assert.deepEqual(scaled(3), earlier);
  }
});

test("a ports-only change restarts nothing, and tasks keep those ports during the next update", () => {
  const scene = new Scene({ ports: [port(8_080, 80)] });
  const ids = (): readonly string[] => scene.fake.running("web").map(({ id }) => id);
  const before = ids();
  scene.update({});
  assert.deepEqual(scene.mesh(), {});
  scene.update({ ports: [port(9_090, 81)] });
  assert.deepEqual([scene.mesh(), ids()], [{ "9090/tcp": thrice("web:1 81") }, before]);
  scene.update({ image: "web:2", ports: [port(9_090, 82)] }, 1);
  assert.deepEqual(scene.mesh(), { "9090/tcp": ["web:1 81", "web:1 81", "web:2 82"] });
});

test("an allocated port keeps its number when the target changes, and is held for a rollback while tasks use it", () => {
  const scene = new Scene({ ports: [port(0, 80)] });
  scene.update({ image: "web:2", ports: [port(0, 81)] });
  assert.deepEqual(scene.mesh(), { "30000/tcp": thrice("web:2 81") });
  scene.update({ image: "web:3" }, 1);
  scene.fake.newLeader();
  scene.create("shop", { image: "shop:1", replicas: 1, ports: [port(0, 80)] });
  scene.update({ image: "web:2", ports: [port(0, 81)] });
  assert.deepEqual(scene.mesh(), { "30000/tcp": thrice("web:2 81"), "30001/tcp": ["shop:1 80"] });
});

test("a port taken by another service never routes to the first service's old tasks", () => {
  const scene = new Scene({ ports: [port(8_080, 80), port(9_090, 90)] });
  const { fake } = scene;
  const kept = { "9090/tcp": ["web:1 90", "web:1 90"] };
  scene.update({ image: "web:2" }, 1);
  scene.create("shop", { image: "shop:1", replicas: 1, ports: [port(8_080, 81)] });
  assert.deepEqual(scene.mesh(), { "8080/tcp": ["shop:1 81"], ...kept });
  fake.updateService("shop", () => specOf("shop", { image: "shop:1", replicas: 0, ports: [port(8_080, 81)] }));
  fake.settle();
  assert.deepEqual(scene.mesh(), { "8080/tcp": [], ...kept });
  fake.scale("shop", 2);
  fake.settle();
  fake.updateService("shop", () => specOf("shop", { image: "shop:2", replicas: 2 }), 1);
  fake.settle();
  assert.deepEqual(scene.mesh(), { "8080/tcp": ["shop:1 81"], ...kept });
  fake.removeService("shop");
  fake.settle();
  assert.deepEqual(scene.mesh(), kept);
});

test("a node routes a port only to the service that publishes it, even before it learns that other tasks lost it", () => {
  const scene = new Scene({ ports: [port(8_080, 80)] });
  scene.update({ image: "web:2" }, 1);
  const endpoints = new Map(scene.table.endpoints);
  scene.create("shop", { replicas: 0, ports: [port(8_080, 81)] });
  const { networks, nodes, services } = scene.table;
  assert.deepEqual(planMesh({ networks, nodes, services, endpoints }, "n1")?.ports, [
    { protocol: "tcp", port: 8_080, backends: [] },
  ]);
});

test("the mesh releases an earlier port that a service wants in host mode, and a rollback publishes it again", () => {
  const first = { ports: [port(8_080, 80), port(9_090, 90)] };
  const host = (published: number): Version => ({
    ports: [{ ...port(published, 80), publishMode: PortConfig_PublishMode.HOST }],
  });
  const scene = new Scene(first);
  scene.update({ image: "web:2", ...host(8_080) }, 1);
  assert.deepEqual(scene.mesh(), { "9090/tcp": ["web:1 90", "web:1 90"] });
  scene.create("shop", { replicas: 1, ...host(9_090) });
  assert.deepEqual(scene.mesh(), {});
  scene.fake.removeService("shop");
  scene.update(first);
  assert.deepEqual(scene.mesh(), { "8080/tcp": thrice("web:1 80"), "9090/tcp": thrice("web:1 90") });
});

test("tasks without ports of their own in the table are reached at the ports of their service", () => {
  const { table } = new Scene({ ports: [port(8_080, 80)] });
  const endpoints = new Map([...table.endpoints].map(([id, entry]) => [id, { ...entry, routes: undefined }]));
  const { networks, nodes, services } = table;
  const [published] = planMesh({ networks, nodes, services, endpoints }, "n1")?.ports ?? [];
  assert.deepEqual(
    published?.backends.map((each) => each.port),
    [80, 80, 80],
  );
});

test("a service keeps its address and aliases on a network until its last task has left it", () => {
  const scene = new Scene({ places: [{ target: "a", aliases: ["old"] }] });
  const next = { image: "web:2", places: [{ target: "b", aliases: ["new"] }] };
  scene.update(next, 1);
  scene.fake.newLeader();
  scene.crash("web:1");
  assert.deepEqual(scene.virtualNetworks(), ["a", "b"]);
  const names = ["web", "web.b", "old", "new", "tasks.old", "tasks.new"];
  assert.deepEqual(
    names.map((name) => scene.resolve(name)),
    [["a"], ["b"], ["a"], ["b"], ["web:1", "web:1"], ["web:2"]],
  );
  scene.update({ ...next, image: "web:3" });
  assert.deepEqual([scene.virtualNetworks(), scene.resolve("web"), scene.resolve("old")], [["b"], ["b"], undefined]);
});

test("a client on both networks is never sent to one without a serving task, and leaves the old one before its last task", () => {
  for (const [from, to] of [
    ["a", "b"],
    ["b", "a"],
  ] as const)
    for (const mode of [EndpointSpec_Mode.VIP, EndpointSpec_Mode.DNSRR]) {
      const scene = new Scene({ mode, replicas: 1, places: [{ target: from }] });
      const [before, after] = mode === EndpointSpec_Mode.VIP ? [from, to] : ["web:1", "web:2"];
      const check = (): void => {
        const hasNew = scene.fake.running("web").some(({ spec }) => spec.container.image === "web:2");
        assert.deepEqual(scene.resolve("web"), [hasNew ? after : before]);
      };
      scene.fake.afterRun = check;
      scene.fake.fate = () => {
        check();
        return undefined;
      };
      scene.update({ mode, replicas: 1, image: "web:2", places: [{ target: to }] });
      assert.deepEqual(scene.resolve("web"), [after]);
    }
});

test("a shared alias resolves only to services that have a serving task", () => {
  const scene = new Scene({ places: [{ target: "b", aliases: ["www"] }] });
  scene.fake.fate = ({ serviceId, status }) =>
    serviceId === "next" && status.state === TaskState.STARTING ? status.state : undefined;
  scene.create("next", { places: ["a", "b"].map((target) => ({ target, aliases: ["www"] })) });
  assert.deepEqual([scene.resolve("www"), scene.resolve("www.b")], [["b"], ["b"]]);
  assert.equal(scene.resolve("next")?.length, 1, "a name that nobody serves still resolves");
  scene.fake.fate = () => undefined;
  scene.fake.settle();
  assert.equal(scene.resolve("www.b")?.length, 2);
});

test("after a change to dnsrr the virtual address works for as long as clients may have cached it", () => {
  const places = [{ target: "a" }];
  const scene = new Scene({ places });
  const { fake } = scene;
  fake.updateService("web", () => specOf("web", { places, mode: EndpointSpec_Mode.DNSRR }));
  fake.run();
  fake.nowMs += 5_000;
  fake.run();
  assert.deepEqual([scene.virtualNetworks(), scene.resolve("web")], [["a"], thrice("web:1")]);
  fake.settle();
  assert.deepEqual(scene.virtualNetworks(), []);
});

test("a dnsrr service keeps its name while it has no tasks, so that no container can take it", () => {
  const scene = new Scene({ mode: EndpointSpec_Mode.DNSRR, replicas: 0, places: [{ target: "a" }] });
  for (const name of ["web", "tasks.web", "web.a"]) assert.deepEqual(scene.resolve(name), [], name);
  assert.equal(scene.resolve("web.b"), undefined);
});
