// A route's protection ends only when a user confirms it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { routeWrites } from "../../../../../manager/mechanisms/dispatcher/restore/route-writes.ts";
import { accessRisks } from "../../../../../manager/features/readiness/protection.ts";
import { resourceProblem, resourcesOf } from "../../../../../manager/mechanisms/routing/resources.ts";
import { defined } from "../../../../../proto/base/assert.ts";
import { UpdateClusterRequest, UpdateServiceRequest } from "../../../../../proto/gen/control.ts";
import { ProtectionInUse } from "../../../../../proto/gen/dispatcher.ts";
import { RouterConfig } from "../../../../../proto/gen/route-specs.ts";
import { parseDashboardRoute, parseRoute } from "../../../../../proto/model/routes/text.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { Deployment_State as State, type StackSpec } from "../../../../../proto/gen/stacks.ts";
import { routesOf } from "../../../../../proto/model/routes/routes.ts";
import { isCompleted } from "../../../../../proto/model/service/update-plan.ts";
import { RouteCluster } from "../../../../support/clusters/route-cluster.ts";
import { passwordFile } from "../../../../support/fixtures/password-file.ts";
import { shop } from "../../../deploy/docker/compose/support/project.ts";

const OPEN = "a.test:80,tls=none";
const LOCKED = `${OPEN},basic-auth=shop_users`;
const SICK = { image: "sick:1", depends_on: ["web"] };

const web = (...routes: string[]): object => ({ image: "web:1", "x-tsswarm": { routes } });

function stack(services: object, password = "one"): StackSpec {
  const secrets = { users: { file: "./users" }, others: { file: "./users" } };
  return shop({ "compose.yml": JSON.stringify({ services, secrets }), users: passwordFile(password) }).spec;
}

/** It has the secrets shop_users and shop_others, and the service shop_sso. */
async function withSecrets(): Promise<RouteCluster> {
  const cluster = new RouteCluster();
  await cluster.deploy(stack({ sso: { ...web("sso.test:80,tls=none"), secrets: ["users", "others"] } }));
  return cluster;
}

test("a rollback restores the image, and keeps the password that came with the next one", async () => {
  const cluster = await withSecrets();
  await cluster.accepts(`service create --name admin --route ${OPEN} web:1`);
  await cluster.accepts(`service update --image web:2 --route-add ${LOCKED},compress admin`);
  assert.match(await cluster.accepts("service rollback -d admin"), /stay in effect for a\.test/);
  assert.match(cluster.service("admin").spec.task.container.image, /web:1/);
  assert.deepEqual(cluster.routes("admin"), [LOCKED]);
  await cluster.rejects("service rollback -d --to 1 admin", /nothing to roll back.*--route-add/);
});

test("a rollback brings back no old password, wider list, plain HTTP or open path", async () => {
  const cases: readonly (readonly [before: string, update: string, after: readonly string[]])[] = [
    [LOCKED, `-add ${OPEN},basic-auth=shop_others`, [`${OPEN},basic-auth=shop_others`]],
    [`${OPEN},allow=10.0.0.0/8`, `-add ${OPEN},allow=10.1.0.0/16`, [`${OPEN},allow=10.1.0.0/16`]],
    [`${OPEN},allow=10.1.0.0/16`, `-add ${OPEN},allow=10.0.0.0/8`, [`${OPEN},allow=10.1.0.0/16`]],
    [OPEN, "-add a.test:81,tls=internal", ["a.test:80,tls=internal"]],
    ["a.test:80", `-add ${LOCKED}`, [LOCKED]],
    [OPEN, `-add ${OPEN},forward-auth=shop_sso:80/`, [`${OPEN},forward-auth=shop_sso:80/`]],
    [`${OPEN},forward-auth=shop_sso:80/`, `-add ${OPEN},forward-auth=typo:80/`, [`${OPEN},forward-auth=shop_sso:80/`]],
    ["a.test:80", "-add a.test/admin:81,allow=10.0.0.0/8", ["a.test:80", "a.test/admin:80,allow=10.0.0.0/8"]],
    ["a.test:80", "-rm a.test --route-add b.test:80,allow=10.0.0.0/8", ["a.test:80,allow=10.0.0.0/8"]],
    ["a.test:80", "-add b.test:80,allow=10.0.0.0/8", ["a.test:80"]],
    [
      "a.test:80,host=b.test",
      "-add a.test:80,allow=10.0.0.0/8 --route-add b.test:80",
      ["a.test:80,allow=10.0.0.0/8", "b.test:80"],
    ],
  ];
  for (const [before, update, after] of cases) {
    const cluster = await withSecrets();
    await cluster.accepts(`service create --name admin --route ${before} web:1`);
    await cluster.accepts(`service update --image web:2 --route${update} admin`);
    await cluster.accepts("service rollback -d admin");
    assert.deepEqual(cluster.routes("admin"), after, update);
  }
});

test("an automatic rollback keeps the password, and says so", async () => {
  const cluster = await withSecrets();
  await cluster.accepts(`service create --name admin --update-failure-action rollback --route ${OPEN} web:1`);
  cluster.until(() => cluster.running()["admin"]?.length === 1);
  cluster.fake.nowMs += 60_000;
  await cluster.accepts(`service update --image sick:1 --route-add ${LOCKED} admin`);
  cluster.until(() => cluster.service("admin").spec.task.container.image.includes("web"));
  assert.match(cluster.service("admin").updateStatus?.message ?? "", /stay in effect for a\.test/);
  cluster.until(() => isCompleted(cluster.service("admin").updateStatus));
  assert.deepEqual(cluster.routes("admin"), [LOCKED]);
});

test("aborting a canary keeps the password, and so does the undo of a failed update", async () => {
  const cluster = await withSecrets();
  for (const name of ["a", "b"])
    await cluster.accepts(`service create --name ${name} --replicas 2 --route ${name}.test:80,tls=none web:1`);
  cluster.until(() => cluster.running()["b"]?.length === 2);
  cluster.fake.nowMs += 60_000;
  await cluster.accepts(`service update --image web:2 --canary 1 --route-add ${LOCKED} a`);
  await cluster.accepts("service rollback -d a");
  await cluster.accepts(`service update --image stuck:1 --route-add b${LOCKED.slice(1)} b`);
  const { id, meta } = cluster.service("b");
  const undo = UpdateServiceRequest.create({ id, version: meta.version, undo: {} });
  assert.match((await cluster.control.updateService(undo, LOCAL)).warnings.join(), /stay in effect for b\.test/);
  for (const name of ["a", "b"]) {
    assert.match(cluster.service(name).spec.task.container.image, /web:1/);
    assert.deepEqual(cluster.routes(name), [name + LOCKED.slice(1)]);
  }
});

test("an update that omits protection needs --yes, unlike another value or a removal", async () => {
  const cluster = await withSecrets();
  const all = "a.test:80,tls=internal,allow=10.0.0.0/8,basic-auth=shop_users,forward-auth=shop_sso:80/";
  await cluster.accepts(`service create --name admin --route ${all} web:1`);
  for (const flags of [
    "--route-add a.test:80,compress",
    "--route-rm a.test --route-add a.test:81",
    "--route-rm a.test --route-add b.test:80",
  ])
    await cluster.rejects(`service update ${flags} admin`, /password.*forward auth.*allow-list.*HTTPS.*add --yes/s);
  await cluster.rejects("service update --route-add a.test/api:80 admin", /a\.test\/api takes over from a\.test/);
  assert.deepEqual(cluster.routes("admin"), [all]);
  await cluster.accepts(`service update --route-add ${all.replace("users", "others").replace("/8", "/7")} admin`);
  await cluster.accepts(`service update --yes --route-add ${OPEN} admin`);
  await cluster.accepts("service update --route-add a.test/admin:80,allow=10.0.0.0/8 admin");
  await cluster.accepts("service update --route-rm a.test/admin admin");
  assert.deepEqual(cluster.routes("admin"), [OPEN]);
});

test("a repeated --route-add that omits a host does not leave its path to an open route", async () => {
  const cluster = new RouteCluster();
  const admin = "a.test/admin:80,allow=10.0.0.0/8";
  await cluster.accepts(`service create --name web --route a.test:80,host=b.test --route ${admin},host=b.test web:1`);
  await cluster.rejects(`service update --route-add ${admin} web`, /b\.test\/admin is removed, so b\.test serves/);
  await cluster.accepts("service update --route-rm a.test/admin web");
});

test("the dashboard's route keeps its allow-list", async () => {
  const cluster = new RouteCluster();
  const update = async (allow: readonly string[]): Promise<unknown> => {
    const { meta, spec } = defined(cluster.fake.view.clusters.all()[0], "the cluster");
    const router = { ...RouterConfig.create(), dashboard: { ...parseDashboardRoute("d.test,tls=internal"), allow } };
    const request = UpdateClusterRequest.create({ version: meta.version });
    return cluster.control.updateCluster({ ...request, spec: { ...spec, router } }, LOCAL);
  };
  await update(["10.0.0.0/8"]);
  await assert.rejects(update([]), /would lose its allow-list/);
  await update(["0.0.0.0/0", "::/0"]);
});

test("a deploy that omits protection must be confirmed, wherever the route goes", async () => {
  const admin = "a.test/admin:80,allow=10.0.0.0/8";
  for (const [services, loss] of [
    [{ web: web("a.test:80", "a.test/admin:81") }, /a\.test\/admin loses its allow-list/],
    [{ web: web("a.test:80"), other: web("a.test/admin:80") }, /a\.test\/admin loses its allow-list/],
    [{ web: web("a.test:80") }, /a\.test\/admin is removed, so a\.test serves/],
    [{ renamed: web("b.test/admin:80") }, /b\.test\/admin takes over from a\.test\/admin/],
    [{ web: web("a.test:80", admin), other: web("a.test/admin/x:80") }, /admin\/x takes over/],
  ] as const) {
    const cluster = new RouteCluster();
    await cluster.deploy(stack({ web: web("a.test:80", admin) }));
    await assert.rejects(cluster.send(stack(services), { prune: true }), loss);
    const { dataChanges, warnings } = await cluster.send(stack(services), { prune: true, dryRun: true });
    assert.match(warnings.join(), loss);
    assert.equal((await cluster.deploy(stack(services), { prune: true, dataChanges })).state, State.COMPLETE);
    assert.equal((await cluster.deploy(stack(services), { prune: true })).state, State.COMPLETE);
  }
});

test("a deploy does not undo protection that was added after its plan", async () => {
  const cluster = new RouteCluster();
  await cluster.deploy(stack({ web: web("a.test:80") }));
  await cluster.send(stack({ web: { ...web("a.test:80"), image: "web:2" } }));
  cluster.fake.nowMs += 1;
  await cluster.accepts("service update --route-add a.test:80,allow=10.0.0.0/8 shop_web");
  cluster.finish();
  assert.deepEqual(cluster.routes("shop_web"), ["a.test:80,allow=10.0.0.0/8"]);
});

test("a failed deploy keeps new protection, with its secret and its service", async () => {
  const cluster = new RouteCluster();
  await cluster.deploy(shop(JSON.stringify({ services: { web: web(OPEN) } })).spec);
  const locked = { ...web(`${OPEN},basic-auth=users,forward-auth=sso:80/`), depends_on: ["sso"] };
  const sso = { ...web("sso.test:80,tls=none"), secrets: ["others"] };
  for (const password of ["one", "two"]) {
    const next = stack({ web: locked, sso, sick: SICK }, password);
    const { reason, state } = await cluster.deploy(next);
    assert.equal(state, State.ROLLED_BACK, reason);
    assert.match(reason, /secret shop_users was not rolled back/);
    assert.deepEqual(cluster.routes("shop_web"), [`${LOCKED},forward-auth=shop_sso:80/`]);
    const route = defined(routesOf(cluster.service("shop_web").spec)[0], "the route");
    assert.equal(resourceProblem(cluster.fake.view, route), undefined);
    assert.equal(resourcesOf(cluster.fake.view, route)?.htpasswd, Buffer.from(next.secrets[0]?.data ?? []).toString());
    assert.equal(cluster.running()["shop_sso"]?.length, 1);
  }
});

test("a failed deploy returns to the earlier authentication service", async () => {
  const cluster = new RouteCluster();
  const using = (name: string): object => ({
    web: web(`${OPEN},forward-auth=${name}:80/`),
    [name]: web(`${name}.test:80,tls=none`),
  });
  await cluster.deploy(stack(using("old")));
  const { state } = await cluster.deploy(stack({ ...using("new"), sick: SICK }), { prune: true });
  assert.deepEqual([state, ...cluster.routes("shop_web")], [State.ROLLED_BACK, `${OPEN},forward-auth=shop_old:80/`]);
  assert.equal(cluster.running()["shop_new"], undefined);
});

test("a route returns from a failed service with the protection that it got there", async () => {
  const cluster = new RouteCluster();
  await cluster.deploy(stack({ web: web("a.test:80") }));
  const next = { ...web("a.test:80,allow=10.0.0.0/8"), image: "sick:1" };
  const { reason, state } = await cluster.deploy(stack({ next }), { prune: true });
  assert.deepEqual([state, ...cluster.routes("shop_web")], [State.ROLLED_BACK, "a.test:80,allow=10.0.0.0/8"]);
  assert.match(reason, /stay in effect for a\.test/);
});

test("a protected route's port cannot be published, whichever comes first", async () => {
  const cluster = await withSecrets();
  const bypass = /port 80 of service \w+ is also published, so any client can bypass the .*--publish-rm 80/;
  await cluster.rejects(`service create --name a -p 8080:80 --route ${LOCKED} web:1`, bypass);
  await cluster.accepts(`service create --name a -p 8080:80 -p 8081:81 -p 8082:80/udp --route ${OPEN} web:1`);
  await cluster.rejects(`service update --route-add ${OPEN},allow=10.0.0.0/8 a`, bypass);
  await cluster.accepts(`service update --publish-rm 80 --route-add ${LOCKED} a`);
  await cluster.rejects("service update --publish-add mode=host,target=80 a", bypass);
  await assert.rejects(
    cluster.send(stack({ web: { ...web("b.test:80,tls=none,basic-auth=users"), ports: ["8084:80"] } })),
    bypass,
  );
  const services = { web: { ...web("c.test:80,allow=10.0.0.0/8"), restart: "always", ports: ["127.0.0.1:8083:80"] } };
  await cluster.send(shop(JSON.stringify({ name: "shop", services }), { isUp: true }).spec);
});

test("also-published permits the port, and a rollback reopens it only while the route has that option", async () => {
  const cluster = await withSecrets();
  const ports = (): readonly number[] => cluster.service("a").spec.endpoint.ports.map((port) => port.publishedPort);
  await cluster.rejects(
    `service create --name a -p 8080:80 --route ${LOCKED},also-published=false web:1`,
    /add also-published/,
  );
  await cluster.accepts(`service create --name a -p 8080:80 --route ${LOCKED},also-published web:1`);
  assert.deepEqual([cluster.routes("a"), [...accessRisks(cluster.fake.view)]], [[`${LOCKED},also-published`], []]);
  await cluster.rejects(`service update --route-add ${LOCKED} a`, /is also published/);
  await cluster.rejects(
    "service update --route-add a.test/admin:80,tls=none,basic-auth=shop_others a",
    /is also published/,
  );
  await cluster.accepts("service update --image web:2 --publish-rm 80 a");
  await cluster.accepts("service rollback -d a");
  assert.deepEqual(ports(), [8080]);
  await cluster.accepts(`service update --image web:3 --publish-rm 80 --route-add ${LOCKED} a`);
  await cluster.accepts("service rollback -d a");
  assert.deepEqual(ports(), []);
  const routes = [{ hosts: "b.test", port: 80, allow: "10.0.0.0/8", also_published: true }];
  await cluster.send(stack({ web: { image: "web:1", ports: ["8084:80"], "x-tsswarm": { routes } } }));
});

test("no rollback publishes the port of a route that stays protected", async () => {
  const cluster = await withSecrets();
  const ports = (name: string): number => cluster.service(name).spec.endpoint.ports.length;
  await cluster.accepts(`service create --name a -p 8080:80 -p 8081:81 --route ${OPEN} web:1`);
  await cluster.accepts(`service update --image web:2 --publish-rm 80 --route-add ${LOCKED} a`);
  assert.match(await cluster.accepts("service rollback -d a"), /a port of a stays unpublished/);
  assert.equal(ports("a"), 1);
  await cluster.deploy(stack({ web: { ...web(`b${OPEN.slice(1)}`), ports: ["8084:80"] } }));
  const { reason } = await cluster.deploy(stack({ web: web("b.test:80,tls=none,basic-auth=users"), sick: SICK }));
  assert.match(reason, /a port of shop_web stays unpublished/);
  assert.equal(ports("shop_web"), 0);
});

test("an automatic rollback leaves the port of a route that stays protected closed", async () => {
  const cluster = await withSecrets();
  await cluster.accepts(
    `service create --name a --update-failure-action rollback -p mode=host,target=80 --route ${OPEN} web:1`,
  );
  cluster.until(() => cluster.running()["a"]?.length === 1);
  cluster.fake.nowMs += 60_000;
  await cluster.accepts(`service update --image sick:1 --publish-rm 80 --route-add ${LOCKED} a`);
  cluster.until(() => cluster.service("a").spec.task.container.image.includes("web"));
  assert.match(cluster.service("a").updateStatus?.message ?? "", /a port of a stays unpublished/);
  cluster.until(() => isCompleted(cluster.service("a").updateStatus));
  assert.deepEqual(
    cluster.fake.running(cluster.service("a").id).map(({ ports }) => ports),
    [[]],
  );
});

test("a restore that protects a route closes its port, also on the task that runs", async () => {
  for (const mode of ["host", "ingress"]) {
    const cluster = await withSecrets();
    const { fake } = cluster;
    await cluster.accepts(`service create --name a -p mode=${mode},published=8080,target=80 --route ${OPEN} web:1`);
    cluster.until(() => cluster.running()["a"]?.length === 1);
    fake.nowMs += 60_000;
    const served = ProtectionInUse.create({
      routes: [{ serviceName: "a", config: parseRoute(`${OPEN},allow=10.0.0.0/8`) }],
    });
    for (const write of routeWrites(fake.view, served, "narrow")) fake.commit(write);
    const { id, spec } = cluster.service("a");
    assert.deepEqual(spec.endpoint.ports, []);
    fake.settle();
    cluster.until(
      () =>
        fake.running(id).length === 1 &&
        fake.running(id).every(({ ports }) => mode === "ingress" || ports.length === 0),
    );
    assert.deepEqual(cluster.service("a").endpoint?.ports ?? [], [], mode);
  }
});

test("a service that already has such a port can be updated, and is listed until the port is gone", async () => {
  const cluster = await withSecrets();
  await cluster.accepts(`service create --name a -p 8080:80 --route ${OPEN} web:1`);
  const service = cluster.service("a");
  const routes = { routes: [parseRoute(LOCKED)] };
  cluster.fake.commit((tx) => tx.services.update({ ...service, spec: { ...service.spec, routes } }));
  const listed = (): readonly string[] => [...accessRisks(cluster.fake.view)].map(({ id }) => id);
  await cluster.accepts("service update --image web:2 a");
  await cluster.accepts("service rollback -d a");
  assert.deepEqual(listed(), ["port-bypasses-route/a"]);
  await cluster.accepts("service update --image web:3 --publish-rm 80 a");
  await cluster.accepts("service rollback -d a");
  assert.deepEqual(listed(), []);
});
