// Tests how the control API stores and validates the networks, addresses and ports of services.

import assert from "node:assert/strict";
import { ManagerStatus } from "../../../../proto/gen/objects.ts";
import { test } from "node:test";
import { defined } from "../../../../proto/base/assert.ts";
import {
  type ContainerSpec,
  EndpointSpec_Mode,
  PortConfig,
  PortConfig_Protocol,
  PortConfig_PublishMode,
} from "../../../../proto/gen/specs.ts";
import {
  type ServiceNetworking,
  LOCAL,
  set,
  refusal,
  make,
  web,
  create,
} from "../../../support/clusters/network-control.ts";

test("a service refers to networks by name or id, and stores their ids", async () => {
  const { control } = await set();
  const id = await make(control, "app");
  for (const [index, target] of ["app", id, id.slice(0, 8)].entries()) {
    const service = await create(control, `web${index}`, { places: [{ target }] });
    assert.equal(service.spec?.task?.networks[0]?.target, id);
  }
  const refused = async (asked: ServiceNetworking, code: string, message: RegExp | string): Promise<void> =>
    assert.rejects(create(control, "late", asked), refusal(code, message));
  await refused({ places: [{ target: "foo" }] }, "NotFound", "network foo not found");
  await refused(
    { places: [{ target: "app" }, { target: id, addresses: ["10.0.0.9"] }] },
    "InvalidArgument",
    /^network app is specified more than once/,
  );
  await refused(
    { places: [{ target: "ingress" }] },
    "InvalidArgument",
    /^service cannot be explicitly attached to the ingress network/,
  );
  await refused(
    { places: [{ target: "host" }, { target: "app" }] },
    "InvalidArgument",
    /^network host cannot be combined with other networks/,
  );
  await refused(
    { places: [{ target: "host" }], ports: [{ targetPort: 80 }] },
    "InvalidArgument",
    /^port 80 cannot be published: on network host, /,
  );
  await refused(
    { places: [{ target: "app", aliases: ["a\0"] }] },
    "InvalidArgument",
    /^task\.networks\[0\]\.aliases\[0\] .* NUL character$/,
  );
  await refused(
    { places: [{ target: "app", addresses: ["10.0.0.1"] }] },
    "InvalidArgument",
    /the gateway 10\.0\.0\.1$/,
  );
  await refused(
    { places: [{ target: "app", addresses: ["10.9.0.1"] }] },
    "InvalidArgument",
    /assigns addresses from 10\.0\.0\.0\/16/,
  );
  await create(control, "db", { places: [{ target: "app", addresses: ["10.0.0.9"] }] });
  await refused(
    { places: [{ target: "app", addresses: ["10.0.0.9"] }] },
    "InvalidArgument",
    /^address 10\.0\.0\.9 is already in use by a slot of service 'db' /,
  );
});

test("rejects network settings on a node-local network, except those that the service already had", async () => {
  const { control, store } = await set();
  const sysctls = { "net.core.somaxconn": "1024", "kernel.shmmax": "1" };
  const onHost = { places: [{ target: "host" }] };
  const refused = refusal("InvalidArgument", /^sysctl "net\.core\.somaxconn" is not allowed on network host: /);
  await assert.rejects(create(control, "new", { ...onHost, sysctls }), refused);
  const service = await create(control, "old", { ...onHost, sysctls: { "kernel.shmmax": "1" } });
  await make(control, "app");
  await create(control, "elsewhere", { places: [{ target: "app" }], sysctls });
  // Store it as an earlier release did.
  await store.update((tx) => {
    const stored = defined(tx.services.get(service.id), "the service");
    const container = { ...stored.spec.task.container, sysctls };
    tx.services.update({ ...stored, spec: { ...stored.spec, task: { ...stored.spec.task, container } } });
  });
  const update = async (change: Partial<ContainerSpec>): Promise<void> => {
    const { id, spec, meta } = defined(store.view().services.get(service.id), "the service");
    const container = { ...spec.task.container, ...change };
    const changed = { ...spec, task: { ...spec.task, container } };
    await control.updateService({ id, version: meta.version, spec: changed }, LOCAL);
  };
  await update({ env: ["A=1"] });
  await assert.rejects(update({ sysctls: { ...sysctls, "net.core.somaxconn": "2048" } }), refused);
  await update({ sysctls: {} });
  await assert.rejects(update({ sysctls }), refused);
});

test("attachments to the same network are merged", async () => {
  const { control } = await set();
  const id = await make(control, "app");
  const { spec } = await create(control, "web", {
    places: [
      { target: "app", aliases: ["a"] },
      { target: id, aliases: ["a", "b"] },
    ],
  });
  assert.deepEqual(spec?.task?.networks, [{ target: id, aliases: ["a", "b"], addresses: [], driverOptions: {} }]);
});

test("a plan shows networks by name and reports invalid settings at once", async () => {
  const { control } = await set();
  await make(control, "app");
  const { id } = await create(control, "web", { ports: [{ targetPort: 80, publishedPort: 8_080 }] });
  const planned = await control.planService({ id, spec: web("web", { places: [{ target: "app" }] }) }, LOCAL);
  assert.ok(planned.differences.includes("+ task.networks: target=app"));
  await assert.rejects(
    control.planService({ id: "", spec: web("late", { ports: [{ targetPort: 80, publishedPort: 8_080 }] }) }, LOCAL),
    refusal("InvalidArgument", /^port '8080' is already in use by service 'web'/),
  );
});

test("an update without changes is a no-op, even if it refers to networks by name", async () => {
  const { control } = await set();
  await make(control, "app");
  const { id, meta, specVersion } = await create(control, "web", { places: [{ target: "app" }] });
  const { service } = await control.updateService(
    { id, version: meta?.version ?? 0, spec: web("web", { places: [{ target: "app" }] }) },
    LOCAL,
  );
  assert.equal(service?.specVersion, specVersion);
  assert.equal(service.meta?.version, meta?.version);
});

test("a change of endpoint mode is stored and replaces no task", async () => {
  const { control } = await set();
  await make(control, "app");
  const places = [{ target: "app" }];
  const { id, meta, specVersion } = await create(control, "web", { places });
  const changed = web("web", { places, mode: EndpointSpec_Mode.DNSRR });
  const { service } = await control.updateService({ id, version: meta?.version ?? 0, spec: changed }, LOCAL);
  assert.equal(service?.spec?.endpoint?.mode, EndpointSpec_Mode.DNSRR);
  assert.equal(service.specVersion, specVersion);
});

test("rejects the cluster's own ports by name, but a service that already has one can still be updated", async () => {
  const { control, store } = await set();
  const refused = (port: Partial<PortConfig>, message: RegExp): Promise<void> =>
    assert.rejects(create(control, "x", { ports: [{ targetPort: 80, ...port }] }), refusal("InvalidArgument", message));
  const host = { publishMode: PortConfig_PublishMode.HOST };
  const udp = { protocol: PortConfig_Protocol.UDP };
  await refused(
    { publishedPort: 2_377 },
    /^port 2377\/tcp is reserved by the cluster \(nodes use it to connect to managers\)/,
  );
  await refused({ publishedPort: 2_377, ...host }, /^port 2377\/tcp /);
  await refused(
    { publishedPort: 7_946 },
    /^port 7946\/tcp is reserved by the cluster \(nodes use it to exchange images\)/,
  );
  await refused(
    { publishedPort: 4_789, ...udp },
    /^port 4789\/udp is reserved by the cluster \(it carries overlay network /,
  );
  await create(control, "free", { ports: [{ targetPort: 80, publishedPort: 4_789 }] });
  const { id, meta } = await create(control, "old", { ports: [{ targetPort: 80, publishedPort: 2_400 }] });
  // A manager's custom listen port is reserved too.
  await store.update((tx) => {
    const [node] = tx.nodes.all();
    assert.ok(node !== undefined);
    tx.nodes.update({ ...node, managerStatus: ManagerStatus.create({ addr: "10.0.0.1:2400" }) });
  });
  await refused({ publishedPort: 2_400 }, /^port 2400\/tcp is reserved by the cluster/);
  const spec = web("old", { ports: [{ targetPort: 81, publishedPort: 2_400 }] });
  await control.updateService({ id, version: meta?.version ?? 0, spec }, LOCAL);
});

test("immediately rejects a published port that another service uses", async () => {
  const { control } = await set();
  const port = { targetPort: 80, publishedPort: 8_080 };
  const { id } = await create(control, "web", { ports: [port] });
  const refused = async (ports: readonly Partial<PortConfig>[], message: RegExp | string): Promise<void> =>
    assert.rejects(create(control, "shop", { ports }), refusal("InvalidArgument", message));
  await refused([port], `port '8080' is already in use by service 'web' (${id}) as an ingress port`);
  await refused([{ ...port, publishMode: PortConfig_PublishMode.HOST }], /as an ingress port$/);
  await create(control, "dns", { ports: [{ ...port, protocol: PortConfig_Protocol.UDP }] });
  await create(control, "edge", {
    ports: [{ targetPort: 80, publishedPort: 9_000, publishMode: PortConfig_PublishMode.HOST }],
  });
  await refused(
    [{ targetPort: 80, publishedPort: 9_000 }],
    /^port '9000' is already in use by service 'edge' \(\w+\) as a host-published port$/,
  );
  await assert.rejects(
    create(control, "rr", { ports: [{ targetPort: 80 }], mode: EndpointSpec_Mode.DNSRR }),
    refusal("InvalidArgument", /^port published with ingress mode can't be used with dnsrr mode: /),
  );
  await control.removeService({ ref: "web" }, LOCAL);
  await create(control, "shop", { ports: [port] });
});

test("rejects colliding DNS names on a network, but a service keeps one that it already has", async () => {
  const { control, store } = await set();
  for (const network of ["app", "back"]) await make(control, network);
  const on = (target: string): ServiceNetworking => ({ places: [{ target }] });
  const foo = await create(control, "foo", on("app"));
  const clash = /^service FOO cannot join network app: its name conflicts with service foo, /;
  await assert.rejects(create(control, "FOO", on("app")), refusal("AlreadyExists", clash));
  const apart = await create(control, "FOO", on("back"));
  await assert.rejects(create(control, "Foo", on("back")), refusal("AlreadyExists", /conflicts with service FOO, /));
  const update = async ({ id, meta }: typeof foo, name: string, asked: ServiceNetworking): Promise<typeof foo> => {
    const { service } = await control.updateService({ id, version: meta?.version ?? 0, spec: web(name, asked) }, LOCAL);
    return service ?? assert.fail(name);
  };
  const both = { places: [{ target: "back" }, { target: "app" }] };
  await assert.rejects(update(apart, "FOO", both), refusal("AlreadyExists", clash));
  const ofTasks =
    /^service tasks\.foo cannot join network app: the DNS name tasks\.foo is reserved for the tasks of service foo; /;
  await assert.rejects(create(control, "tasks.foo", on("app")), refusal("InvalidArgument", ofTasks));
  await create(control, "tasks.foo", {});
  await create(control, "Tasks.foo", on("host"));
  // Store a spec that an earlier version accepted.
  await store.update((tx) => {
    const service = tx.services.get(apart.id) ?? assert.fail();
    tx.services.update({ ...service, spec: { ...service.spec, task: foo.spec?.task as typeof service.spec.task } });
  });
  const old = store.view().services.get(apart.id) ?? assert.fail();
  const updated = await update(old, "FOO", { ...on("app"), mode: EndpointSpec_Mode.DNSRR });
  assert.equal(updated.spec?.endpoint?.mode, EndpointSpec_Mode.DNSRR);
});
