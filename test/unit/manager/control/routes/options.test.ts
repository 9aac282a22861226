// Route options against the cluster: identity, redirects, files, maintenance, and older clients and routers.

import assert from "node:assert/strict";
import { test } from "node:test";
import { theCluster } from "../../../../../manager/persistence/store/lookups.ts";
import { resourcesOf } from "../../../../../manager/mechanisms/routing/resources.ts";
import { UpdateClusterRequest } from "../../../../../proto/gen/control.ts";
import { FileKind } from "../../../../../proto/gen/files.ts";
import { type RouteList, RouterConfig } from "../../../../../proto/gen/route-specs.ts";
import { Deployment_State as State, type StackSpec } from "../../../../../proto/gen/stacks.ts";
import { routesOf } from "../../../../../proto/model/routes/routes.ts";
import { parseRoute } from "../../../../../proto/model/routes/text.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { passwordFile } from "../../../../support/fixtures/password-file.ts";
import { RouteCluster, certificateFor } from "../../../../support/clusters/route-cluster.ts";
import { shop } from "../../../deploy/docker/compose/support/project.ts";

function site({
  image = "web:1",
  page = "sorry",
  routes = "a.test:80,tls=none,basic-auth=users,error-page=page",
  users = passwordFile("one"),
} = {}): StackSpec {
  const files = { secrets: { users: { file: "./users" } }, configs: { page: { file: "./page" } } };
  const file = JSON.stringify({ services: { web: { image, "x-tsswarm": { routes } } }, ...files });
  return shop({ "compose.yml": file, users, page }).spec;
}

function served(cluster: RouteCluster): readonly string[] {
  return routesOf(cluster.service("shop_web").spec)
    .flatMap((route) => resourcesOf(cluster.fake.view, route) ?? [])
    .flatMap(({ errorPage, htpasswd }) => [htpasswd, Buffer.from(errorPage).toString()]);
}

test("an exact and a prefix route share a path, and each has its own name", async () => {
  const cluster = new RouteCluster();
  await cluster.accepts("service create --name web --route a.test:80 --route a.test/,exact,redirect=/app web");
  await cluster.rejects("service create --route a.test:81,exact web", /route a\.test,exact is already in use/);
  assert.equal((await cluster.run("route ls --format {{.Name}}:{{.Port}}")).out, "a.test:80\na.test,exact:\n");
  assert.equal((await cluster.run("route inspect -f {{.Spec.Redirect.Location}} a.test/,exact")).out, "/app\n");
  await cluster.accepts("service update --route-rm a.test web");
  assert.deepEqual(cluster.routes("web"), ["a.test,exact,redirect=/app"]);
  await cluster.accepts("service update --route-rm a.test web");
  assert.deepEqual(cluster.routes("web"), []);
});

test("a redirect replaces no task and gives no traffic to scale by, and a loop is rejected", async () => {
  const cluster = new RouteCluster();
  await cluster.accepts("service create --name web web");
  await cluster.accepts("service update --route-add a.test,redirect=https://b.test web");
  assert.equal(cluster.service("web").specVersion, 1);
  await cluster.rejects("service update --autoscale min=1,max=2,requests=5 web", /route/);
  for (const route of ["b.test,redirect=https://a.test", "c.test,redirect=/app", "c.test/x,exact,redirect=/x"])
    await cluster.rejects(`service create --route ${route} web`, /redirect loop/);
  await cluster.accepts("service create --route c.test/x,exact,redirect=/x/ --route *,redirect=https://d.test web");
  await cluster.accepts("service create --name app --route d.test,redirect=/app --route d.test/app:80 web");
  await cluster.rejects("service update --route-rm d.test/app app", /redirect loop/);
});

test("a redirect without a service claims its site, its certificate and the routers' ports", async () => {
  const cluster = new RouteCluster();
  const add = "swarm update --router-redirect-add";
  await cluster.rejects(`${add} a.test:80`, /needs redirect=URL/);
  await cluster.rejects(`${add} a.test,redirect=/x`, /redirect loop/);
  const { control, fake } = cluster;
  const write = async (redirects: RouteList | undefined): Promise<void> => {
    const { meta, spec } = theCluster(fake.view);
    const request = UpdateClusterRequest.create({ version: meta.version });
    await control.updateCluster(
      { ...request, spec: { ...spec, router: { ...RouterConfig.create(), redirects } } },
      LOCAL,
    );
  };
  await write({ routes: [parseRoute("a.test,redirect=https://b.test,tls=internal")] });
  // An older client leaves the list out.
  await write(undefined);
  fake.run();
  assert.equal(fake.view.certificates.byHost("a.test").length, 1);
  await cluster.rejects("service create -p 80:80 web", /the routers listen on it/);
  await cluster.rejects("service create --route a.test:80 web", /in use by the cluster's redirect a\.test/);
  await cluster.accepts("service create --name web --route a.test/api:80 web");
  await cluster.rejects(`${add} a.test/api,redirect=https://b.test`, /in use by service web/);
  await cluster.accepts("swarm update --router-redirect-rm a.test");
  assert.equal(theCluster(fake.view).spec.router, undefined);
});

test("the default host takes a certificate for any name", async () => {
  const cluster = new RouteCluster();
  cluster.fake.nowMs = Date.now();
  await cluster.deploy(site({ routes: "*:80,cert=users", users: await certificateFor("a.test") }));
  assert.match(cluster.fake.view.certificates.byHost("*")[0]?.chainPem ?? "", /BEGIN CERTIFICATE/);
});

test("passwords and pages follow deploys, pages also their rollbacks, and both replace no task, and are validated", async () => {
  const cluster = new RouteCluster();
  await assert.rejects(cluster.deploy(site({ users: "ann:plain" })), /shop_users is not a valid htpasswd file: line 1/);
  await cluster.deploy(site());
  const tasks = cluster.running();
  await cluster.deploy(site({ users: passwordFile("two"), page: "later" }), { prune: true });
  assert.deepEqual(cluster.running(), tasks);
  assert.equal(
    (await cluster.deploy(site({ image: "sick:1", users: passwordFile("three") }))).state,
    State.ROLLED_BACK,
  );
  await assert.rejects(cluster.deploy(site({ page: "x".repeat(40_000) })), /at most 32 KiB/);
  await assert.rejects(
    cluster.control.setFile({ kind: FileKind.SECRET, ref: "shop_users", data: Buffer.from("# none") }, LOCAL),
    /cannot serve route a\.test: .* no users/,
  );
  assert.deepEqual(served(cluster), [passwordFile("three"), "later"]);
  for (const line of ["secret rm shop_users", "config rm shop_page"]) await cluster.rejects(line, /in use .*shop_web/);
  await cluster.rejects("service create --route b.test:80,tls=none,basic-auth=typo web", /secret not found: typo/);
  await cluster.accepts("service update --yes --route-add a.test:80 shop_web");
  await cluster.accepts("secret rm shop_users");
  await cluster.rejects("service rollback -d --to 1 shop_web", /secret not found: shop_users/);
});

test("maintenance is no revision, and outlasts deploys and rollbacks", async () => {
  const cluster = new RouteCluster();
  const set = (ref: string, enabled: boolean): Promise<unknown> =>
    cluster.control.setRouteMaintenance({ ref, enabled }, LOCAL);
  await cluster.deploy(site({ routes: "a.test:80" }));
  await set("A.test", true);
  assert.equal(cluster.service("shop_web").revision, 1);
  await cluster.deploy(site({ image: "web:2", routes: "b.test:80,host=a.test" }));
  await cluster.deploy(site({ image: "sick:1", routes: "c.test:80" }));
  assert.match((await cluster.run("route ls")).out, /a\.test .* \(maintenance\).*\nb\.test .* \(maintenance\)/);
  assert.match((await cluster.run("why shop_web")).out, /route b\.test is in maintenance/);
  await assert.rejects(set("c.test", true), { code: "NotFound" });
  await set("b.test", false);
  assert.equal(cluster.service("shop_web").maintenance, undefined);
});

test("an update can remove the last options, and stores no empty ones", async () => {
  const cluster = new RouteCluster();
  const texts = ["a.test:80,compress", "b.test,redirect=https://a.test"];
  await cluster.accepts(`service create --name web --route ${texts.join(" --route ")} web`);
  assert.deepEqual(cluster.routes("web"), texts);
  await cluster.accepts("service update --route-rm b.test --route-add a.test:80 web");
  assert.deepEqual(
    routesOf(cluster.service("web").spec).map(({ options }) => options),
    [undefined],
  );
});
