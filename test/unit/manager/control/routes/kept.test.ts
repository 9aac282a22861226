// Routes, autoscaling and router settings survive clients that do not know them, and do not disturb older releases.

import assert from "node:assert/strict";
import { test } from "node:test";
import { changedSpec } from "../../../../../deploy/daemon/http/swarm/changed-spec.ts";
import { Fields } from "../../../../../deploy/docker/json/fields.ts";
import { apiSpecJson } from "../../../../../deploy/docker/json/swarm/api-spec.ts";
import { readServiceSpec } from "../../../../../deploy/docker/json/swarm/read-service.ts";
import { UpdateClusterRequest, UpdateServiceRequest } from "../../../../../proto/gen/control.ts";
import { AutoscalePolicy, RouterConfig } from "../../../../../proto/gen/route-specs.ts";
import type { ServiceSpec } from "../../../../../proto/gen/specs.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { RouteCluster } from "../../../../support/clusters/route-cluster.ts";

test("absent settings are kept, empty ones are removed, and a rollback restores either", async () => {
  const cluster = new RouteCluster();
  const update = async (change: Partial<ServiceSpec>): Promise<void> => {
    const { id, meta, spec } = cluster.service("a");
    const request = UpdateServiceRequest.create({ id, version: meta.version });
    await cluster.control.updateService({ ...request, spec: { ...spec, ...change } }, LOCAL);
  };
  const stored = (): readonly unknown[] => {
    const { autoscale, routes } = cluster.service("a").spec;
    return [routes?.routes.length, autoscale?.max];
  };
  await cluster.accepts("service create --name a web:1");
  await cluster.accepts("service update --route-add x.test:80 a");
  await cluster.accepts("service rollback -d a");
  assert.deepEqual(stored(), [undefined, undefined]);
  await cluster.accepts("service rollback -d a");
  await update({ autoscale: AutoscalePolicy.create({ min: 1, max: 3, requestsPerSecond: 10 }) });
  await update({ labels: { old: "client" }, routes: undefined, autoscale: undefined });
  assert.deepEqual(stored(), [1, 3]);
  const { spec } = cluster.service("a");
  const requested = readServiceSpec(Fields.of({ ...apiSpecJson(spec), Labels: {}, Routes: undefined }));
  await update(changedSpec({ requested, stored: spec }));
  assert.deepEqual([cluster.service("a").spec.labels, ...stored()], [{}, 1, 3]);
  await update({ routes: { routes: [] }, autoscale: AutoscalePolicy.create() });
  assert.deepEqual(stored(), [undefined, undefined]);
  await cluster.accepts("service rollback -d a");
  assert.deepEqual(stored(), [1, 3]);
});

test("an update through Docker's API keeps route options and maintenance", async () => {
  const cluster = new RouteCluster();
  const texts = [
    "x.test:80,tls=internal,forward-auth=sso:80/,request-header=x-key:1",
    "y.test,redirect=https://x.test",
  ];
  await cluster.accepts(`service create --name a --route ${texts.join(" --route ")} web:1`);
  await cluster.control.setRouteMaintenance({ ref: "x.test", enabled: true }, LOCAL);
  for (const [client, change] of Object.entries({ echoing: {}, typed: { Routes: undefined } })) {
    const { id, meta, spec: stored } = cluster.service("a");
    const requested = readServiceSpec(Fields.of({ ...apiSpecJson(stored), Labels: { client }, ...change }));
    await cluster.control.updateService({ id, version: meta.version, spec: changedSpec({ requested, stored }) }, LOCAL);
    const { maintenance, spec } = cluster.service("a");
    assert.deepEqual([spec.labels, cluster.routes("a"), maintenance?.sites], [{ client }, texts, ["x.test"]]);
  }
});

test("router settings are kept if absent, and removed once every flag is undone", async () => {
  const cluster = new RouteCluster();
  const stored = (): RouterConfig | undefined => cluster.fake.view.clusters.all()[0]?.spec.router;
  await cluster.rejects("swarm update --router-proxy-protocol", /only from trusted proxies/);
  await cluster.accepts("swarm update --router-trusted-proxy-add 10.1.1.1/8 --router-proxy-protocol");
  await cluster.accepts("swarm update --router-http-port 81 --router-constraint-add node.ip==10.0.0.0/8");
  const { meta, spec } = await cluster.control.getCluster({}, LOCAL);
  assert.ok(meta && spec);
  const request = UpdateClusterRequest.create({ version: meta.version });
  await cluster.control.updateCluster({ ...request, spec: { ...spec, router: undefined } }, LOCAL);
  const constraints = ["node.ip==10.0.0.0/8"];
  assert.deepEqual(stored(), {
    ...RouterConfig.create({ httpPort: 81, proxyProtocol: true }),
    constraints,
    trustedProxies: ["10.0.0.0/8"],
  });
  await cluster.rejects("swarm update --router-trusted-proxy-rm 10.0.0.1", /no trusted proxy 10\.0\.0\.1/);
  await cluster.accepts("swarm update --router-trusted-proxy-rm 10.0.0.0/8 --router-proxy-protocol=false");
  await cluster.accepts("swarm update --router-http-port 80 --router-constraint-rm node.ip==10.0.0.0/8");
  assert.equal(stored(), undefined);
});
