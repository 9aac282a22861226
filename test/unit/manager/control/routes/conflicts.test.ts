// Conflicts between routes, ports and settings, on every path that writes a service or the cluster.

import assert from "node:assert/strict";
import { test } from "node:test";
import { UpdateClusterRequest } from "../../../../../proto/gen/control.ts";
import { UpdateStatus_State } from "../../../../../proto/gen/objects.ts";
import { RouterConfig } from "../../../../../proto/gen/route-specs.ts";
import { parseDashboardRoute } from "../../../../../proto/model/routes/text.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { RouteCluster } from "../../../../support/clusters/route-cluster.ts";

test("a host and path belong to one service, until it gives them up or is removed", async () => {
  const cluster = new RouteCluster();
  await cluster.accepts("service create --name a --route x.test:80,host=y.test web:1");
  await cluster.accepts("service create --name b --route y.test/api:80 --route *.x.test:80 web:1");
  const inUse = /route y\.test is already in use by service a/;
  await cluster.rejects("service create --name c --route Y.test.:81 web:1", inUse);
  await cluster.rejects("service create --plan --name c --route y.test:81 web:1", inUse);
  await cluster.rejects("service update --route-add y.test:81 b", inUse);
  await cluster.rejects("service update --route-add y.test:81 a", /two routes for y\.test/);
  await cluster.accepts("service update --route-add x.test:80 a");
  await cluster.accepts("service update --route-add y.test:81 b");
  await cluster.rejects("service rollback -d a", /route y\.test is already in use by service b/);
  await cluster.accepts("service rm b");
  await cluster.accepts("service rollback -d a");
  assert.deepEqual(cluster.routes("a"), ["x.test:80,host=y.test"]);
  assert.deepEqual(cluster.fake.view.services.byRouteHost("*.x.test"), []);
});

test("an automatic rollback pauses instead of taking a route back", async () => {
  const cluster = new RouteCluster();
  await cluster.accepts("service create --name a --route x.test:80 --update-failure-action rollback web:1");
  cluster.fake.settle();
  await cluster.accepts("service update --image crash:2 --route-rm x.test a");
  await cluster.accepts("service create --name b --route x.test:80 web:1");
  cluster.until(() => cluster.service("a").updateStatus?.state === UpdateStatus_State.PAUSED);
  assert.match(cluster.service("a").updateStatus?.message ?? "", /cannot be rolled back: route x\.test is already/);
});

test("a host has one source of certificates, which a route needs for tls=acme and http=redirect", async () => {
  const cluster = new RouteCluster();
  const create = "service create --name b --route";
  assert.equal(await cluster.accepts("service create --name a --route x.test:80,tls=internal web:1"), "");
  await cluster.rejects(`${create} x.test/b:80,tls=none web:1`, /has tls=none and .* of service a has tls=internal/);
  await cluster.rejects(`${create} y.test:80,tls=none --route y.test/b:80,tls=internal web:1`, /one certificate/);
  await cluster.rejects(`${create} y.test:80,tls=acme web:1`, /ACME is not set up/);
  await cluster.rejects(`${create} y.test:80,http=redirect web:1`, /needs a certificate for y\.test/);
  await cluster.rejects(`${create} y.test:80,cert=missing web:1`, /secret not found: missing/);
  assert.equal(await cluster.accepts(`${create} x.test/b:80,http=redirect web:1`), "");
  assert.match(
    await cluster.accepts("service update --route-add y.test:80 b"),
    /plain HTTP .* y\.test; .*--acme-email/,
  );
  await cluster.accepts("swarm update --acme-email ops@example.com --acme-agree-tos");
  assert.equal(await cluster.accepts("service update --route-add y.test:80,tls=acme b"), "");
  assert.match(await cluster.accepts("service update --route-add *.y.test:80 b"), /cannot issue a wildcard/);
  await cluster.rejects("service update --route-add *.z.test:80,tls=acme b", /wildcard certificate without DNS-01/);
  await cluster.rejects("swarm update --acme-off", /route y\.test needs it/);
});

test("routers and published ports exclude each other, but only while there are routes", async () => {
  const cluster = new RouteCluster();
  await cluster.accepts("service create --name proxy -p published=443,target=443,mode=host proxy:1");
  await cluster.rejects("service create --name a --route x.test:80 web:1", /need port 443, but service proxy/);
  await cluster.rejects("swarm update --router-https-port 2377", /port 2377 is reserved/);
  await cluster.rejects("swarm update --router-https-port 80", /cannot share port 80/);
  await cluster.accepts("swarm update --router-https-port 8443");
  await cluster.rejects("service create --name a --route x.test:80 -p 80:80 web:1", /port 80 cannot be published/);
  await cluster.accepts("service create --name a --route x.test:80 -p 80:80/udp web:1");
  await cluster.rejects("service update --publish-add 8443:1 proxy", /port 8443 cannot be published/);
  await cluster.rejects("swarm update --router-https-port 443", /need port 443, but service proxy/);
  await cluster.accepts("service update --route-rm x.test --publish-add 80:80 a");
});

test("jobs and the host network cannot have routes, and a constraint without nodes is a warning", async () => {
  const cluster = new RouteCluster();
  cluster.fake.createNetwork("host", { driver: "host" });
  await cluster.rejects("service create --mode replicated-job --route x.test:80 web:1", /a job cannot have routes/);
  await cluster.rejects("service create --network host --route x.test:80 web:1", /network host cannot have routes/);
  assert.match(await cluster.accepts("swarm update --router-constraint-add node.labels.edge==1"), /no node matches/);
  assert.match(await cluster.accepts("service create --route x.test:80,tls=none web:1"), /^no node matches/);
});

test("the dashboard's hosts are its own, and the manager validates router settings itself", async () => {
  const cluster = new RouteCluster();
  const setRouter = async (change: Partial<RouterConfig>): Promise<unknown> => {
    const { meta, spec } = await cluster.control.getCluster({}, LOCAL);
    assert.ok(meta && spec);
    const request = UpdateClusterRequest.create({ version: meta.version });
    const router = { ...RouterConfig.create(), ...change };
    return cluster.control.updateCluster({ ...request, spec: { ...spec, router } }, LOCAL);
  };
  await cluster.accepts("service create --name a --route x.test/a:80 web:1");
  await assert.rejects(setRouter({ constraints: ["edge"] }), /router\.constraints\[0\]/);
  await assert.rejects(setRouter({ trustedProxies: ["10.0.0.1"] }), /canonical CIDR/);
  await assert.rejects(setRouter({ dashboard: parseDashboardRoute("x.test,tls=internal") }), /in use by service a/);
  await setRouter({ dashboard: parseDashboardRoute("y.test,tls=internal") });
  await cluster.rejects("service update --route-add y.test/a:80 a", /in use by the dashboard/);
});
