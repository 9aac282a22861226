// A route asks for a login over plain HTTP only with tls=none, or if it did before the upgrade.

import assert from "node:assert/strict";
import { test } from "node:test";
import { theCluster } from "../../../../../manager/persistence/store/lookups.ts";
import { RoutingCatalog } from "../../../../../manager/mechanisms/dispatcher/network/routing-catalog.ts";
import { PLAIN_LOGINS } from "../../../../../manager/lifecycle/migrations/plain-logins.ts";
import { migrateState } from "../../../../../manager/lifecycle/migrations/run.ts";
import { AcmeConfig, RouteConfig_Http } from "../../../../../proto/gen/route-specs.ts";
import { Deployment_State as State, type StackSpec } from "../../../../../proto/gen/stacks.ts";
import { RouteCluster } from "../../../../support/clusters/route-cluster.ts";
import { shop } from "../../../deploy/docker/compose/support/project.ts";

const LOGIN = "forward-auth=sso:80/";

/** Returns a function that lists the hosts that routers redirect to HTTPS even without a certificate. */
function httpsOnly({ fake }: RouteCluster): () => readonly string[] {
  const others = { keysFor: () => [], entryFor: () => undefined };
  const catalog = new RoutingCatalog(
    others,
    () => fake.view,
    () => undefined,
  );
  fake.store.subscribe(({ events }) => void catalog.observe(events));
  return () =>
    catalog.keysFor("n1").flatMap((key) => {
      const entry = catalog.entryFor("n1", key);
      const config = entry?.$case === "route" ? entry.value.config : undefined;
      return config?.http === RouteConfig_Http.REDIRECT ? config.hosts : [];
    });
}

function setAcme({ fake }: RouteCluster): void {
  fake.commit((tx) => {
    const cluster = theCluster(tx);
    tx.clusters.update({ ...cluster, spec: { ...cluster.spec, acme: AcmeConfig.create({ agreeTos: true }) } });
  });
}

test("a login that can get no certificate is rejected, unless it has tls=none", async () => {
  const cluster = new RouteCluster();
  await cluster.accepts("service create --name web --route a.test:80 web:1");
  for (const host of ["a.test", "*.b.test", "*"])
    await cluster.rejects(`service update --route-add ${host}:80,${LOGIN} web`, /needs a certificate.*add tls=none/);
  await cluster.rejects(`service create --route c.test:80,tls=internal,http=allow,${LOGIN} web:1`, /http=allow would/);
  await cluster.accepts(`service update --route-add a.test:80,tls=none,${LOGIN} web`);
  await cluster.rejects(`service update --route-add a.test:80,${LOGIN} web`, /needs a certificate/);
  await cluster.accepts("service create --name sso --route sso.test:80 web:1");
  await cluster.rejects(
    `service update --route-add a.test:80,tls=internal,${LOGIN} web`,
    /login page needs.*sso\.test/,
  );
});

test("routers close a login to plain HTTP while its certificate is pending, and so its login page", async () => {
  const cluster = new RouteCluster();
  const closed = httpsOnly(cluster);
  setAcme(cluster);
  await cluster.accepts("service create --name sso --route sso.test:80 --route docs.test:81 web:1");
  await cluster.accepts(`service create --name web --route b.test:80,tls=none,${LOGIN} --route c.test:80 web:1`);
  assert.deepEqual(closed(), []);
  await cluster.accepts(`service update --route-add a.test:80,${LOGIN} web`);
  assert.deepEqual(closed().toSorted(), ["a.test", "sso.test"]);
  await cluster.accepts("service update --route-rm a.test web");
  assert.deepEqual(closed(), []);
});

test("an upgrade keeps a login over plain HTTP working, also through deploys, and doctor lists it", async () => {
  const cluster = new RouteCluster();
  const closed = httpsOnly(cluster);
  const site = (image: string, route: string): StackSpec =>
    shop(JSON.stringify({ services: { web: { image, "x-tsswarm": { routes: route } } } })).spec;
  const listed = (): readonly string[] =>
    [...(PLAIN_LOGINS.oldBehavior?.(cluster.fake.view) ?? [])].map(({ id }) => id);
  cluster.fake.commit((tx) => tx.clusters.update({ ...theCluster(tx), migratedLevel: undefined }));
  await cluster.deploy(site("web:1", `a.test:80,${LOGIN}`));
  const before = [cluster.running(), cluster.service("shop_web").spec];
  await migrateState(cluster.fake.store);
  cluster.fake.settle();
  assert.deepEqual([cluster.running(), cluster.service("shop_web").spec], before);
  assert.equal((await cluster.deploy(site("web:2", `a.test:80,${LOGIN},compress`))).state, State.COMPLETE);
  assert.deepEqual([closed(), listed()], [[], ["login-over-http/shop_web"]]);
  await assert.rejects(cluster.send(site("web:2", `a.test:80,host=b.test,${LOGIN}`)), /needs a certificate/);
  await cluster.deploy(site("web:2", `a.test:80,tls=internal,${LOGIN}`));
  assert.deepEqual([closed(), listed()], [["a.test"], []]);
});
