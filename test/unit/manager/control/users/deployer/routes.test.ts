// A deployer may route only granted hosts, with secrets that it may use.

import assert from "node:assert/strict";
import { test } from "node:test";
import { confirmingLosses } from "../../../../../../deploy/client/operations/confirm-losses.ts";
import { routeConfig } from "../../../../../../manager/control/view/routes.ts";
import { FileKind } from "../../../../../../proto/gen/files.ts";
import { Cluster } from "../../../../../../proto/gen/objects.ts";
import { FileSpec } from "../../../../../../proto/gen/specs.ts";
import { LEVEL } from "../../../../../../proto/model/levels.ts";
import { type NormalizedServiceSpec, normalizeCluster } from "../../../../../../proto/model/objects.ts";
import { parseRoute, printRoute } from "../../../../../../proto/model/routes/text.ts";
import { normalizeGrant } from "../../../../../../proto/model/users/normalize-grant.ts";
import { LOCAL } from "../../../../../support/clusters/network-control.ts";
import { passwordFile } from "../../../../../support/fixtures/password-file.ts";
import { certificateFor } from "../../../../../support/clusters/route-cluster.ts";
import { shop, web } from "../../../../deploy/docker/compose/support/project.ts";
import { BANK, Bench, SHOP, assertDenied, service } from "./support/bench.ts";

function routed(text: string, more: object = {}): NormalizedServiceSpec {
  return service({}, {}, { routes: { routes: [parseRoute(text)] }, ...more });
}

/** A login needs a source of certificates. */
async function withAcme(): Promise<Bench> {
  const bench = await Bench.open();
  const cluster = Cluster.create({ id: "c1", spec: { acme: { agreeTos: true, dns: { job: "dns" } } } });
  bench.fake.commit((tx) => tx.clusters.create(normalizeCluster({ ...cluster, migratedLevel: LEVEL })));
  return bench;
}

/** Confirms that the earlier route's protection ends. */
function replace(bench: Bench, spec: NormalizedServiceSpec, as = bench.ci): Promise<unknown> {
  const confirm = (): Promise<void> => Promise.resolve();
  return confirmingLosses({ confirm }, (confirmedLosses) => bench.update(spec, { confirmedLosses }, as));
}

test("host grants are normalized like routes", () => {
  assert.equal(normalizeGrant("host=*.Bücher.example./api/"), "host=*.xn--bcher-kva.example/api");
  for (const value of ["shop*", "*.com", "a.test:80", "10.0.0.1", "a.test/*", "", "a.test,b.test"])
    assert.throws(() => normalizeGrant(`host=${value}`), /expected a host name/, value);
});

test("a grant covers its host, one label of its wildcard, and the paths below its own", async () => {
  const bench = await Bench.open();
  await bench.create(service());
  await assertDenied(bench.update(routed("a.test:80")), /the route a\.test requires the grant host=a\.test/);
  bench.allow("host=a.test", "host=*.b.test", "host=c.test/shop");
  for (const text of ["a.test:80", "a.test/x:80,tls=internal", "x.b.test:80", "*.b.test:80", "c.test/shop/cart:80"])
    await replace(bench, routed(text));
  for (const [text, needed] of [
    ["a.test:80,host=d.test", "d.test"],
    ["*.a.test:80", "*.a.test"],
    ["a.test.example:80", "a.test.example"],
    ["b.test:80", "b.test"],
    ["x.y.b.test:80", "x.y.b.test"],
    ["*.y.b.test:80", "*.y.b.test"],
    ["c.test:80", "c.test"],
    ["c.test/shopping:80", "c.test/shopping"],
    ["c.test/shop:80,tls=internal", "c.test"],
  ] as const)
    await assertDenied(
      bench.update(routed(text)),
      new RegExp(`the grant host=${needed.replaceAll(/[*.]/g, "\\$&")}\n`),
    );
  await assertDenied(bench.submit(shop(web("x-tsswarm: {routes: 'd.test:80'}")).spec), /grant host=d\.test/);
});

test("omitting the routes or rolling back does not get around a removed grant", async () => {
  const bench = await Bench.open();
  await bench.createAsAdmin(routed("a.test:80"));
  await assertDenied(bench.update(service({ image: "web:2" })), /grant host=a\.test/);
  await bench.update(service({}, {}, { routes: { routes: [] } }));
  await assertDenied(bench.update(service(), { rollbackTo: 0 }), /grant host=a\.test/);
});

test("a certificate needs a usable secret, and replacing it needs the routes that it serves", async () => {
  const bench = await Bench.open();
  const [first, second] = await Promise.all([1, 2].map(() => certificateFor("a.test", "b.test")));
  for (const [name, labels] of Object.entries({ shop_tls: SHOP, bank_tls: BANK })) {
    const spec = { ...FileSpec.create({ name }), labels };
    await bench.control.createFile({ kind: FileKind.SECRET, spec, data: Buffer.from(first ?? "") }, LOCAL);
  }
  bench.allow("host=a.test");
  await assertDenied(bench.create(routed("a.test:80,cert=bank_tls")), /grant secret=bank_tls/);
  await assertDenied(bench.create(routed("a.test:80,cert=shop_tls,key=BANK_TLS")), /grant secret=bank_tls/);
  await bench.create(routed("a.test:80,cert=shop_tls"));
  await bench.createAsAdmin(routed("b.test:80,cert=shop_tls", { name: "bank_web", labels: BANK }));
  const file = `${web("x-tsswarm: {routes: 'a.test:80,cert=tls'}")}secrets: {tls: {file: ./tls}}`;
  await assertDenied(
    bench.submit(shop({ "compose.yml": file, tls: second ?? "" }).spec),
    /used by route b\.test of service bank_web: it belongs to stack bank/,
  );
});

test("a rollback, a deploy or an omitted policy does not get an autoscaling maximum past the limit", async () => {
  const bench = await Bench.open();
  const scaled = (max: number): NormalizedServiceSpec => service({}, {}, { autoscale: { min: 1, max, nanoCpus: 1e9 } });
  await bench.createAsAdmin(scaled(9));
  bench.limit({ replicas: 4 });
  await bench.update(scaled(4));
  await assertDenied(bench.update(service(), { rollbackTo: 0 }), /would total 9/);
  await assertDenied(bench.submit(shop(web("x-tsswarm: {autoscale: {min: 1, max: 5, cpu: 1}}")).spec), /would total 5/);
  await bench.update(service({ image: "web:2" }));
  await assertDenied(bench.create(service({}, {}, { name: "shop_more" })), /would total 5/);
});

test("a deployer with a path of a host cannot take or change another stack's route on it", async () => {
  const bench = await Bench.open();
  await bench.createAsAdmin(routed("a.test/shop:80,tls=internal", { name: "bank_web", labels: BANK }));
  bench.allow("host=a.test/shop");
  await assert.rejects(bench.create(routed("a.test/shop:80")), /already in use by service bank_web/);
  await assert.rejects(
    bench.submit(shop(web("x-tsswarm: {routes: 'a.test/shop:80'}")).spec),
    /already in use by service bank_web/,
  );
  await assertDenied(bench.create(routed("a.test/shop/x:80,tls=internal")), /choosing the certificate of a\.test/);
});

test("options need grants for another stack's secret, config and service, and for the default host", async () => {
  const bench = await withAcme();
  const file = {
    spec: { ...FileSpec.create({ name: "bank_file" }), labels: BANK },
    data: Buffer.from(passwordFile("a")),
  };
  for (const kind of [FileKind.SECRET, FileKind.CONFIG]) await bench.control.createFile({ ...file, kind }, LOCAL);
  await bench.createAsAdmin(routed("b.test:80", { name: "bank_web", labels: BANK }));
  bench.allow("host=a.test");
  await bench.create(routed("a.test:80,forward-auth=shop_later:80,hsts"));
  for (const [text, grant] of [
    ["a.test:80,basic-auth=bank_file", "secret=bank_file"],
    ["a.test:80,error-page=bank_file", "config=bank_file"],
    ["a.test:80,forward-auth=bank_web:80", "service=bank_web"],
    ["a.test:80,forward-auth=bank_later:80", "service=bank_later"],
    ["*/x:80,compress", "host=*"],
  ] as const) {
    await assertDenied(replace(bench, routed(text)), new RegExp(`the grant ${grant.replace("*", "\\*")}\n`));
    bench.allow("host=a.test", grant);
    await replace(bench, routed(text));
  }
});

test("another stack's guarded route cannot be shadowed or put into maintenance, and its headers are hidden", async () => {
  const bench = await withAcme();
  const guarded = "a.test/admin:80,host=*.b.test,forward-auth=sso:80/?key=TOKEN,request-header=x-key:TOKEN";
  await bench.createAsAdmin(routed(guarded, { name: "bank_web", labels: BANK }));
  bench.allow("host=a.test", "host=*.b.test", "host=a.test/admin/help");
  await bench.create(routed("a.test:80"));
  for (const text of ["a.test/admin:80,exact", "a.test/admin/users,redirect=https://c.test", "x.b.test:80"])
    await assertDenied(bench.update(routed(text)), /taking requests from the restricted route/);
  await bench.ci.setRouteMaintenance({ ref: "a.test", enabled: true }, LOCAL);
  await assert.rejects(bench.ci.setRouteMaintenance({ ref: "a.test/admin", enabled: true }, LOCAL), /no such route/);
  await bench.update(routed("a.test/admin/help:80"));
  assert.equal(printRoute(routeConfig(parseRoute(guarded))), guarded.replace(/(key=)?TOKEN/g, "<hidden>"));
});

test("a host's grant suffices below an allow-list, and to move an existing route below a login", async () => {
  const bench = await withAcme();
  const bank = { name: "bank_web", labels: BANK };
  await bench.createAsAdmin(routed("a.test:80,allow=10.0.0.0/8", bank));
  bench.allow("host=a.test");
  await bench.create(routed("a.test/shop:80"));
  await replace(bench, routed("a.test:80,forward-auth=sso:80", bank), bench.control);
  const renamed = web("x-tsswarm: {routes: 'a.test/shop:80'}").replace("web:", "front:");
  const { steps } = await bench.submit(shop(renamed).spec, { prune: true, dryRun: true });
  assert.ok(steps.some(({ name }) => name === "shop_front"));
});
