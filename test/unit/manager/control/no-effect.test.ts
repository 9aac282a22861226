// Tests that settings which Docker accepts are stored as given, with a warning where they have no effect.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Fields } from "../../../../deploy/docker/json/fields.ts";
import { readServiceSpec } from "../../../../deploy/docker/json/swarm/read-service.ts";
import { resolveReferences } from "../../../../manager/lifecycle/services/references.ts";
import { IpamConfig } from "../../../../proto/gen/specs.ts";
import { ACCEPTED_SERVICES, serviceBody } from "../../../support/fixtures/accepted-services.ts";
import { LOCAL, make, refusal, set, spec } from "../../../support/clusters/network-control.ts";

const CASES = Object.entries(ACCEPTED_SERVICES);

for (const [title, { change, warning = /^$/ }] of CASES.filter(([, { isRejected }]) => isRejected))
  test(`${title} is rejected, unless the service already has it`, async () => {
    const { control, store } = await set();
    await make(control, "inner", { internal: true });
    const inert = readServiceSpec(Fields.of(serviceBody("web", change)));
    const rejection = refusal("InvalidArgument", new RegExp(warning.source.slice(1)));
    await assert.rejects(control.createService({ spec: inert }, LOCAL), rejection);
    await control.createService({ spec: readServiceSpec(Fields.of(serviceBody("web", {}))) }, LOCAL);
    const [stored] = store.view().services.all();
    assert.ok(stored);
    const update = { id: stored.id, spec: { ...inert, labels: { changed: "yes" } } };
    await assert.rejects(control.updateService(update, LOCAL), rejection);
    await store.update((tx) => tx.services.update({ ...stored, spec: resolveReferences(tx, inert) }));
    const { warnings } = await control.updateService(update, LOCAL);
    assert.match(warnings.join(), warning);
  });

for (const [title, { change, warning }] of CASES.filter(([, { isRejected }]) => !isRejected))
  test(`a service is stored with ${title}`, async () => {
    const { control, store } = await set();
    await make(control, "app");
    await make(control, "inner", { internal: true });
    const requested = readServiceSpec(Fields.of(serviceBody("web", change)));
    const { service, warnings } = await control.createService({ spec: requested }, LOCAL);
    assert.equal(warnings.length, warning === undefined ? 0 : 1, warnings.join("\n"));
    if (warning !== undefined) assert.match(warnings[0] ?? "", warning);
    assert.ok(service?.spec?.task);
    const { task } = service.spec;
    const networks = task.networks.map((each) => ({
      ...each,
      target: store.view().networks.get(each.target)?.spec.name ?? each.target,
    }));
    const container = { ...task.container, imageDigest: requested.task.container.imageDigest };
    assert.deepEqual({ ...service.spec, task: { ...task, container, networks } }, requested);
  });

test("the network bridge can be looked up as Docker's CLI does, but not removed", async () => {
  const { control, store } = await set();
  const { network } = await control.getNetwork({ ref: "bridge" }, LOCAL);
  assert.equal(network?.id, "bridge");
  assert.deepEqual(network.meta, store.view().clusters.all()[0]?.meta);
  await assert.rejects(control.removeNetwork({ ref: "bridge" }, LOCAL), refusal("PermissionDenied", /pre-defined/));
});

test("a network stores options and further subnets that have no effect, and warns", async () => {
  const { control } = await set();
  const options = {
    "com.docker.network.driver.mtu": "0",
    "com.docker.network.driver.overlay.vxlanid_list": "4097",
    "com.docker.network.bridge.enable_icc": "false",
  };
  const ipam = ["10.20.0.0/24", "10.21.0.0/24"].map((subnet) => IpamConfig.create({ subnet }));
  const requested = spec("app", { options, ipam });
  const { network, warnings } = await control.createNetwork({ spec: requested }, LOCAL);
  assert.deepEqual(network?.spec, requested);
  assert.deepEqual(
    network.ipam.map(({ subnet }) => subnet),
    ["10.20.0.0/24"],
  );
  assert.notEqual(network.vni, 4_097);
  assert.equal(warnings.length, 2);
  assert.match(warnings[0] ?? "", /^option \S+\.vxlanid_list, \S+\.enable_icc has no effect: the overlay driver uses /);
  assert.match(warnings[1] ?? "", /^subnet 10\.21\.0\.0\/24 is not used: /);
});

test("a network option is rejected where Docker would enforce it as a restriction", async () => {
  const { control } = await set();
  for (const [driver, key, value] of [
    ["bridge", "com.docker.network.bridge.enable_icc", "false"],
    ["bridge", "com.docker.network.bridge.host_binding_ipv4", "127.0.0.1"],
    ["macvlan", "macvlan_mode", "private"],
  ] as const)
    await assert.rejects(
      make(control, "app", { driver, options: { [key]: value } }),
      refusal("InvalidArgument", `the option ${key} is not supported: remove it to run without that protection`),
    );
});
