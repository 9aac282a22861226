// Tests networks in the control API: creation, validation, listing attachments, and removal of networks in use.

import assert from "node:assert/strict";
import { test } from "node:test";
import { allocateSubnets, poolsOf } from "../../../../manager/mechanisms/addresses/subnets.ts";
import { validateClusterSpec } from "../../../../manager/mechanisms/validation/node.ts";
import { validateNetworkSpec } from "../../../../manager/mechanisms/validation/network.ts";
import { ClusterSpec, NetworkSpec } from "../../../../proto/gen/specs.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { addCluster, addTask, memoryStore } from "../../../support/manager/cluster-state.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";
import { LOCAL, set, refusal, spec, ipam, make, web, create } from "../../../support/clusters/network-control.ts";

test("a new network has its driver, subnet, gateway and identifier from the start", async () => {
  const { control } = await set();
  const { network } = await control.createNetwork({ spec: spec("app", { driver: "" }) }, LOCAL);
  assert.equal(network?.spec?.driver, "overlay");
  assert.deepEqual(network.ipam, [{ subnet: "10.0.0.0/16", ipRange: "10.0.0.0/16", gateway: "10.0.0.1" }]);
  assert.equal(network.vni, 0x800001);
  const options = { "com.docker.network.driver.mtu": "1400" };
  const given = ipam("10.20.0.0/24", { gateway: "10.20.0.254", ipRange: "10.20.0.128/25" });
  const other = await control.createNetwork({ spec: spec("db", { ...given, ipv6: true, options }) }, LOCAL);
  assert.deepEqual(other.network?.ipam, [
    { subnet: "10.20.0.0/24", ipRange: "10.20.0.128/25", gateway: "10.20.0.254" },
    { subnet: "fd00:100:80:2::/64", ipRange: "fd00:100:80:2::/64", gateway: "fd00:100:80:2::1" },
  ]);
  assert.equal(other.network.mtu, 1_400);
  await assert.rejects(
    control.createNetwork({ spec: spec("app") }, LOCAL),
    refusal("AlreadyExists", "network with name app already exists"),
  );
});

test("rejects a subnet that a network or node uses, naming the owner", async () => {
  const { control } = await set();
  await make(control, "app", ipam("10.20.0.0/16"));
  await assert.rejects(
    make(control, "db", ipam("10.20.7.0/24")),
    refusal(
      "InvalidArgument",
      "pool overlaps with other one on this address space: subnet 10.20.7.0/24 overlaps with 10.20.0.0/16 of network app; choose another --subnet",
    ),
  );
  await assert.rejects(
    make(control, "db", ipam("192.168.0.0/16")),
    refusal("InvalidArgument", /overlaps with 192\.168\.7\.0\/24 of node m1; /),
  );
  await assert.rejects(make(control, "db", ipam("10.57.3.0/24")), refusal("InvalidArgument", /of network ingress; /));
});

test("rejects an invalid network, naming the field, the value and the valid values", () => {
  const cases: readonly (readonly [change: Partial<NetworkSpec>, message: RegExp])[] = [
    [{ name: "" }, /^name is missing: a name must be provided$/],
    [{ name: "a b" }, /^name "a b" is not valid: /],
    [{ name: "app\u0000" }, /^name "app\\u0000" is not valid: /],
    [{ name: "host" }, /^operation is not permitted on predefined host network: /],
    [{ driver: "foo" }, /^driver "foo" is not valid: the supported drivers are overlay, bridge, macvlan$/],
    [{ driver: "macvlan" }, /^options\[parent\] "" is not valid: a macvlan network needs a parent interface /],
    [
      { driver: "macvlan", options: { parent: "eth0" } },
      /^a macvlan network uses the addresses of its parent interface's /,
    ],
    [{ driver: "host" }, /^driver "host" is not valid: only one instance of "host" network is allowed: /],
    [
      { driver: "bridge", options: { encrypted: "" } },
      /^only overlay networks can be encrypted: remove the option encrypted from this bridge network/,
    ],
    [{ options: { "tsswarm.datapath": "fast" } }, /"fast" is not valid: the supported datapaths are vxlan and direct$/],
    [{ options: { "tsswarm.datapath": "direct" }, ipv6: true }, /^the direct datapath supports only IPv4: /],
    [
      { options: { "com.docker.network.driver.mtu": "99" } },
      /"99" is not valid: it must be an integer from 576 to 65535$/,
    ],
    [
      { ipv6: true, options: { "com.docker.network.driver.mtu": "1200" } },
      /from 1280 to 65535, because IPv6 requires at least 1280$/,
    ],
    [ipam("", { gateway: "10.0.0.1" }), /^every ip-range or gateway must have a corresponding subnet$/],
    [ipam("10.0.0.0"), /^ipam\[0\]\.subnet "10\.0\.0\.0" is not valid: it must be a subnet in CIDR form/],
    [ipam("10.0.0.7/24"), /: host bits are set: it should be 10\.0\.0\.0\/24$/],
    [ipam("10.0.0.0/30"), /: its prefix must be from \/8 to \/29$/],
    [ipam("127.3.0.0/16"), /: it overlaps loopback addresses \(127\.0\.0\.0\/8\)$/],
    [ipam("169.254.8.0/24"), /: it overlaps link-local addresses/],
    [ipam("2001:db8::/64"), /: it is an IPv6 subnet, but IPv6 is not enabled on the network: set ipv6 \(--ipv6\)$/],
    [
      ipam("10.1.0.0/24", { ipRange: "10.2.0.0/25" }),
      /ip_range "10\.2\.0\.0\/25" is not valid: it must be a range within subnet 10\.1\.0\.0\/24/,
    ],
    [
      ipam("10.1.0.0/24", { gateway: "10.2.0.1" }),
      /gateway "10\.2\.0\.1" is not valid: it must be an address in subnet 10\.1\.0\.0\/24$/,
    ],
    [ipam("10.1.0.0/24", { gateway: "10.1.0.255" }), /: it must not be the first or the last address of subnet/],
  ];
  for (const [change, message] of cases)
    assert.throws(() => validateNetworkSpec(spec("app", change)), refusal("InvalidArgument", message));
});

test("rejects a second ingress network", async () => {
  const { control } = await set();
  await assert.rejects(
    make(control, "mine", { ingress: true }),
    refusal("InvalidArgument", /^ingress network \(ingress\) is already present: /),
  );
});

test("networks are listed by name and by Docker's filters", async () => {
  const { control } = await set();
  await make(control, "app", { labels: { tier: "a" } });
  const used = await make(control, "db");
  await create(control, "web", { places: [{ target: "db" }] });
  const names = async (key: string, value: string): Promise<readonly (string | undefined)[]> =>
    (await collectPages(control.listNetworks({ filters: [{ key, values: [value] }] }, LOCAL))).networks.map(
      (each) => each.spec?.name,
    );
  assert.deepEqual(await names("type", "builtin"), ["host", "ingress", "none"]);
  assert.deepEqual(await names("type", "custom"), ["app", "db"]);
  assert.deepEqual(await names("dangling", "true"), ["app"]);
  assert.deepEqual(await names("driver", "overlay"), ["app", "db", "ingress"]);
  assert.deepEqual(await names("scope", "local"), ["host", "none"]);
  assert.deepEqual(await names("label", "tier=a"), ["app"]);
  assert.deepEqual(await names("name", "p"), ["app"]);
  assert.deepEqual(await names("id", used.slice(0, 9)), ["db"]);
  await assert.rejects(
    names("color", "red"),
    refusal("InvalidArgument", /^invalid filter 'color': valid filters are /),
  );
});

test("removes only unused networks, and never a predefined one", async () => {
  const { store, control } = await set();
  const id = await make(control, "app");
  const service = await create(control, "web", { places: [{ target: "app" }] });
  const gone = (): Promise<unknown> => control.removeNetwork({ ref: "app" }, LOCAL);
  await assert.rejects(gone(), refusal("FailedPrecondition", "network app is in use by service web"));
  await addTask(store, "t1", { serviceId: service.id, networks: [{ networkId: id, addresses: ["10.0.0.9/16"] }] });
  await control.removeService({ ref: "web" }, LOCAL);
  await assert.rejects(
    gone(),
    refusal("FailedPrecondition", "network app is in use by task web.1 (t1), which has not stopped yet"),
  );
  assert.deepEqual((await control.pruneNetworks({ filters: [] }, LOCAL)).removed, []);
  await store.update((tx) => {
    const task = tx.tasks.get("t1");
    assert.ok(task);
    tx.tasks.update({ ...task, status: { ...task.status, state: TaskState.SHUTDOWN } });
    const web = tx.services.get(service.id);
    assert.ok(web);
    const virtualAddresses = [{ networkId: id, address: "10.0.0.2/16" }];
    tx.services.update({ ...web, endpoint: { virtualAddresses, ports: [] } });
  });
  await assert.rejects(
    gone(),
    refusal("FailedPrecondition", "network app is in use by service web, which still has an address there"),
  );
  await store.update((tx) => {
    tx.services.remove(service.id);
  });
  await gone();
  for (const ref of ["host", "none", "ingress"])
    await assert.rejects(
      control.removeNetwork({ ref }, LOCAL),
      refusal("PermissionDenied", `${ref} is a pre-defined network and cannot be removed`),
    );
  await assert.rejects(gone(), refusal("NotFound", "network app not found"));
});

test("prunes only unused networks that match the filters", async () => {
  const { control } = await set();
  for (const name of ["a", "b", "c"]) await make(control, name, { labels: { [name]: "1" } });
  await create(control, "web", { places: [{ target: "a" }] });
  const prune = async (key: string, value: string): Promise<readonly string[]> =>
    (await control.pruneNetworks({ filters: [{ key, values: [value] }] }, LOCAL)).removed;
  assert.deepEqual(await prune("until", "1h"), []);
  assert.deepEqual(await prune("label!", "b"), ["c"]);
  assert.deepEqual(await prune("label", "b=1"), ["b"]);
  await assert.rejects(prune("until", "soon"), refusal("InvalidArgument", /^invalid filter 'until=soon': /));
});

test("inspecting a network shows its services, tasks and address usage", async () => {
  const { store, control } = await set();
  const id = await make(control, "small", ipam("10.20.0.0/29"));
  const service = await create(control, "web", { places: [{ target: "small" }] });
  for (const [index, address] of ["10.20.0.3/29", "10.20.0.4/29", "10.20.0.5/29", "10.20.0.6/29"].entries())
    await addTask(store, `t${index}`, {
      serviceId: service.id,
      slot: index + 1,
      networks: [{ networkId: id, addresses: [address] }],
    });
  const details = await control.getNetwork({ ref: "small" }, LOCAL);
  assert.deepEqual(
    details.services.map((each) => each.id),
    [service.id],
  );
  assert.deepEqual(
    details.tasks.map(({ addresses, name }) => [name, ...addresses]),
    [
      ["web.1", "10.20.0.3/29"],
      ["web.2", "10.20.0.4/29"],
      ["web.3", "10.20.0.5/29"],
      ["web.4", "10.20.0.6/29"],
    ],
  );
  assert.deepEqual(details.use, [{ subnet: "10.20.0.0/29", total: 5, used: 4 }]);
  assert.deepEqual(details.warnings, [
    "network small is 80% full: 4 of the 5 addresses of 10.20.0.0/29 are in use; new tasks will stay pending when none is left",
  ]);
  const { warnings } = await control.createService({ spec: web("more", { places: [{ target: "small" }] }) }, LOCAL);
  assert.deepEqual(warnings, details.warnings);
});

test("validates address pools and the data path port, and stores them as given", async () => {
  const pools = (...given: readonly (readonly [string, number])[]): ClusterSpec => ({
    ...ClusterSpec.create(),
    addressPools: given.map(([base, size]) => ({ base, size })),
  });
  const refused = (spec: ClusterSpec, message: RegExp): void =>
    assert.throws(() => validateClusterSpec(spec), refusal("InvalidArgument", message));
  validateClusterSpec(pools(["10.0.0.0/8", 24], ["192.168.0.0/16", 16]));
  refused(
    pools(["10.0.0.0", 24]),
    /^address_pools\[0\]\.base "10\.0\.0\.0" is not valid: it must be an IPv4 subnet in CIDR notation/,
  );
  refused(pools(["10.0.0.7/8", 24]), /it should be 10\.0\.0\.0\/8$/);
  refused(
    pools(["10.0.0.0/16", 8]),
    /^address_pools\[0\]\.size 8 is not valid: it must be a whole number from 16 to 29$/,
  );
  refused(pools(["10.0.0.0/8", 24], ["10.3.0.0/16", 24]), /^address pools 10\.0\.0\.0\/8 and 10\.3\.0\.0\/16 overlap$/);
  refused({ ...ClusterSpec.create(), dataPathPort: 80 }, /^data_path_port 80 is not valid: .* from 1024 to 49151$/);
  const { control } = await set();
  const { meta, spec } = await control.getCluster({}, LOCAL);
  const change = (after: Partial<ClusterSpec>): Promise<unknown> =>
    control.updateCluster(
      {
        version: meta?.version ?? 0,
        spec: { ...(spec ?? ClusterSpec.create()), ...after },
        rotateWorkerToken: false,
        rotateManagerToken: false,
      },
      LOCAL,
    );
  await assert.rejects(
    change({ dataPathPort: 5_000 }),
    refusal("InvalidArgument", /^the data path port cannot be changed after the cluster is created/),
  );
  await change({ taskHistoryLimit: 3 });
});

test("network identifiers are above Docker Swarm's range, even if existing networks use that range", async () => {
  const store = memoryStore(new ManualClock());
  const meta = { version: 0, createdAtMs: 0, updatedAtMs: 0 };
  const vnis: number[] = [];
  await store.update((tx) => {
    tx.networks.create({ id: "old", spec: spec("old"), ipam: [], vni: 4_097, mtu: 0, meta });
    for (const id of ["a", "b"]) {
      const { ipam: given, vni } = allocateSubnets(tx, spec(id), poolsOf(tx));
      tx.networks.create({ id, spec: spec(id), ipam: given, vni, mtu: 0, meta });
      vnis.push(vni);
    }
  });
  assert.deepEqual(vnis, [0x800001, 0x800002]);
  assert.equal(store.view().networks.get("old")?.vni, 4_097);
});

test("allocates subnets from the cluster's custom pools", async () => {
  const store = memoryStore(new ManualClock());
  await addCluster(store, {
    addressPools: [
      { base: "10.40.0.0/22", size: 23 },
      { base: "10.50.0.0/24", size: 24 },
    ],
  });
  const subnets: (string | undefined)[] = [];
  await store.update((tx) => {
    for (const id of ["a", "b", "c"]) {
      const { ipam: given, vni } = allocateSubnets(tx, spec(id), poolsOf(tx));
      subnets.push(given[0]?.subnet);
      tx.networks.create({
        id,
        spec: spec(id),
        ipam: given,
        vni,
        mtu: 0,
        meta: { version: 0, createdAtMs: 0, updatedAtMs: 0 },
      });
    }
    assert.throws(
      () => allocateSubnets(tx, spec("d"), poolsOf(tx)),
      refusal("ResourceExhausted", /10\.40\.0\.0\/22 in \/23 subnets, 10\.50\.0\.0\/24 in \/24 subnets are all in use/),
    );
  });
  assert.deepEqual(subnets, ["10.40.0.0/23", "10.40.2.0/23", "10.50.0.0/24"]);
});

test("counts each virtual IP of a dual-stack service once, until it is released", async () => {
  const { control, store } = await set();
  const { network } = await control.createNetwork({ spec: spec("app", { ipv6: true }) }, LOCAL);
  const { id } = await create(control, "web", { places: [{ target: "app" }] });
  const usedWith = async (...addresses: string[]) => {
    const virtualAddresses = addresses.map((address) => ({ address, networkId: network?.id ?? assert.fail() }));
    await store.update((tx) => {
      tx.services.update({ ...(tx.services.get(id) ?? assert.fail()), endpoint: { ports: [], virtualAddresses } });
    });
    return (await control.getNetwork({ ref: "app" }, LOCAL)).use.map(({ used }) => used);
  };
  assert.deepEqual(await usedWith("10.0.0.2/16", "fd00:100:80:1::2/64"), [1, 1]);
  assert.deepEqual(await usedWith(), [0, 0]);
});
