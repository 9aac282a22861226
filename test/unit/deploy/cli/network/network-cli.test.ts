// Tests the network flags, and Docker-compatible network output.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Command } from "commander";
import { networkSpec } from "../../../../../deploy/cli/network/create.ts";
import { createSpec } from "../../../../../deploy/cli/service/create.ts";
import { parseNetwork } from "../../../../../deploy/cli/service/flags/network.ts";
import { addFlags } from "../../../../../deploy/cli/service/flags/flags.ts";
import { addListFlags } from "../../../../../deploy/cli/service/flags/list-flags.ts";
import { updatedSpec } from "../../../../../deploy/cli/service/update.ts";
import { poolsOf } from "../../../../../deploy/cli/swarm/pools.ts";
import { networkJson } from "../../../../../deploy/docker/json/network.ts";
import { serviceJson } from "../../../../../deploy/docker/json/objects.ts";
import { NetworkDetails } from "../../../../../proto/gen/control.ts";
import { Network, Service } from "../../../../../proto/gen/objects.ts";
import { EndpointSpec_Mode, NetworkSpec, PortConfig } from "../../../../../proto/gen/specs.ts";
import {
  type NormalizedServiceSpec,
  normalizeService,
  normalizeServiceSpec,
} from "../../../../../proto/model/objects.ts";
import { effectivePorts } from "../../../../../proto/model/network/port.ts";
import { specDifferences } from "../../../../../proto/model/service/spec-diff.ts";

function service(given: Readonly<Record<string, unknown>>): NormalizedServiceSpec {
  return normalizeServiceSpec(createSpec({ image: "web:1", args: [], given: { name: "web", ...given }, shell: {} }));
}

test("the flags of network create set their fields", () => {
  const spec = networkSpec("app", {
    driver: "overlay",
    internal: true,
    attachable: true,
    ipv6: true,
    label: ["tier=a"],
    opt: ["com.docker.network.driver.mtu=1400", "encrypted"],
    subnet: ["10.20.0.0/16", "fd00:20::/64"],
    gateway: ["fd00:20::9", "10.20.0.9"],
    ipRange: ["10.20.3.0/24"],
    ipamOpt: ["pool=a"],
  });
  assert.deepEqual(spec, {
    ...NetworkSpec.create({ name: "app", driver: "overlay", internal: true, attachable: true, ipv6: true }),
    labels: { tier: "a" },
    options: { "com.docker.network.driver.mtu": "1400", encrypted: "" },
    ipamOptions: { values: { pool: "a" } },
    ipam: [
      { subnet: "10.20.0.0/16", ipRange: "10.20.3.0/24", gateway: "10.20.0.9" },
      { subnet: "fd00:20::/64", ipRange: "", gateway: "fd00:20::9" },
    ],
  });
});

test("rejects a gateway or range without its subnet with Docker's message", () => {
  const refused = (options: Parameters<typeof networkSpec>[1], message: RegExp): void =>
    assert.throws(() => networkSpec("app", options), message);
  refused({ gateway: ["10.0.0.1"] }, /^SwarmError: every ip-range or gateway must have a corresponding subnet$/);
  refused({ subnet: ["10.0.0.0/24"], gateway: ["10.1.0.1"] }, /no matching subnet for gateway 10\.1\.0\.1$/);
  refused({ subnet: ["10.0.0.0/24"], ipRange: ["10.0.0.0/16"] }, /no matching subnet for range 10\.0\.0\.0\/16$/);
  refused({ subnet: ["10.0.0.0/24"], gateway: ["10.0.0.1", "10.0.0.2"] }, /cannot configure multiple gateways/);
  refused({ scope: "world" }, /invalid --scope "world"/);
});

test("attaches a service to networks with the short and long syntax, and update detaches it", () => {
  const before = service({ network: ["front", "name=back,alias=db,alias=store,ip=10.0.0.9"], endpointMode: "dnsrr" });
  assert.deepEqual(
    before.task.networks.map(({ addresses, aliases, target }) => [target, aliases, addresses]),
    [
      ["front", [], []],
      ["back", ["db", "store"], ["10.0.0.9"]],
    ],
  );
  assert.equal(before.endpoint.mode, EndpointSpec_Mode.DNSRR);
  const after = updatedSpec(before, { networkRm: ["back"], networkAdd: ["third"], endpointMode: "vip" }, {});
  assert.deepEqual(
    after.task.networks.map(({ target }) => target),
    ["front", "third"],
  );
  assert.deepEqual(specDifferences(before, after), [
    "- task.networks: target=back,aliases=db,store,addresses=10.0.0.9",
    "+ task.networks: target=third",
    "~ endpoint.mode: dnsrr -> vip",
  ]);
  assert.throws(() => parseNetwork("alias=db"), /the name of the network is missing/);
  assert.throws(
    () => parseNetwork("name=a,color=red"),
    /invalid field key color; valid keys are name, alias, ip and driver-opt/,
  );
  assert.deepEqual(parseNetwork("name=a,driver-opt=color=red").driverOptions, { color: "red" });
  assert.throws(
    () => service({ endpointMode: "lvs" }),
    /invalid value "lvs" for --endpoint-mode: it must be one of vip, dnsrr/,
  );
});

test("each flag of create and update is defined once", () => {
  for (const verb of ["create", "update"] as const) {
    const command = addListFlags(addFlags(new Command(verb), verb), verb);
    const names = command.options.map(({ long }) => long);
    assert.equal(new Set(names).size, names.length);
    assert.ok(names.includes(verb === "create" ? "--network" : "--network-rm"));
  }
});

test("uses the specified address pools, or the default pool with a different subnet size", () => {
  assert.deepEqual(poolsOf({}), { addressPools: [], dataPathPort: 0 });
  assert.deepEqual(poolsOf({ defaultAddrPool: ["10.1.0.0/16,10.2.0.0/16", "10.3.0.0/16"], dataPathPort: "5000" }), {
    addressPools: ["10.1.0.0/16", "10.2.0.0/16", "10.3.0.0/16"].map((base) => ({ base, size: 24 })),
    dataPathPort: 5_000,
  });
  for (const [size, bases] of [
    [22, ["10.58.0.0/15", "10.60.0.0/14", "10.72.0.0/13"]],
    [14, ["10.60.0.0/14", "10.72.0.0/13"]],
    [12, ["10.0.0.0/8"]],
  ] as const)
    assert.deepEqual(
      poolsOf({ defaultAddrPoolMaskLength: String(size) }).addressPools,
      bases.map((base) => ({ base, size })),
    );
  assert.throws(() => poolsOf({ dataPathPort: "80" }), /--data-path-port/);
});

test("a network is printed as Docker prints it, with the tasks of all nodes", () => {
  const ipam = [{ subnet: "10.0.0.0/16", ipRange: "10.0.0.0/16", gateway: "10.0.0.1" }];
  const network = { ...Network.create({ id: "n1", vni: 4_097, spec: { name: "app", driver: "overlay" } }), ipam };
  const endpoint = { virtualAddresses: [{ networkId: "n1", address: "10.0.0.2/16" }], ports: [] };
  const web = { ...Service.create({ id: "s1" }), spec: service({}), endpoint };
  const details: NetworkDetails = {
    ...NetworkDetails.create(),
    network,
    services: [web],
    tasks: [{ id: "t1", name: "web.1", serviceId: "s1", nodeId: "m1", addresses: ["10.0.0.3/16"] }],
    use: [{ subnet: "10.0.0.0/16", total: 65_533, used: 2 }],
  };
  const json = networkJson(details, { verbose: true }) as Readonly<Record<string, unknown>>;
  assert.deepEqual(json["IPAM"], {
    Driver: "default",
    Options: null,
    Config: [{ Subnet: "10.0.0.0/16", Gateway: "10.0.0.1" }],
  });
  assert.equal(json["Scope"], "swarm");
  assert.deepEqual(json["Options"], { "com.docker.network.driver.overlay.vxlanid_list": "4097" });
  assert.deepEqual(json["Containers"], {
    t1: {
      Name: "web.1.t1",
      EndpointID: "t1",
      MacAddress: "02:42:0a:00:00:03",
      IPv4Address: "10.0.0.3/16",
      IPv6Address: "",
    },
  });
  assert.deepEqual(json["Services"], {
    web: {
      VIP: "10.0.0.2",
      Ports: [],
      Tasks: [{ Name: "web.1.t1", EndpointID: "t1", EndpointIP: "10.0.0.3", Info: { Node: "m1" } }],
    },
  });
});

test("a service shows its virtual addresses and effective ports", () => {
  const ports = [PortConfig.create({ targetPort: 80 })];
  const spec = { ...service({ network: ["n1"] }), endpoint: { mode: EndpointSpec_Mode.VIP, ports } };
  const bare = normalizeService(Service.create({ id: "s1" }));
  assert.deepEqual(effectivePorts({ ...bare, spec }), ports);
  const inForce = [{ ...PortConfig.create(), targetPort: 80, publishedPort: 30_000 }];
  const endpoint = { virtualAddresses: [{ networkId: "n1", address: "10.0.0.2/16" }], ports: inForce };
  const json = serviceJson({ ...bare, spec, endpoint }) as Readonly<Record<string, unknown>>;
  assert.deepEqual(effectivePorts({ ...bare, spec, endpoint }), inForce);
  assert.deepEqual(json["Endpoint"], {
    Spec: { Mode: "vip", Ports: [{ Protocol: "tcp", TargetPort: 80, PublishMode: "ingress" }] },
    Ports: [{ Protocol: "tcp", TargetPort: 80, PublishedPort: 30_000, PublishMode: "ingress" }],
    VirtualIPs: [{ NetworkID: "n1", Addr: "10.0.0.2/16" }],
  });
});
