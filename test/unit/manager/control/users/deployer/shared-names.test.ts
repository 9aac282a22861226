// Host names and DNS names that a deployer shares with other owners.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster } from "../../../../../../proto/gen/objects.ts";
import { RouterConfig } from "../../../../../../proto/gen/route-specs.ts";
import { UpdateConfig_FailureAction } from "../../../../../../proto/gen/specs.ts";
import { StackSpec } from "../../../../../../proto/gen/stacks.ts";
import { type NormalizedServiceSpec, normalizeCluster } from "../../../../../../proto/model/objects.ts";
import { parseRoute } from "../../../../../../proto/model/routes/text.ts";
import { collectPages } from "../../../../../../proto/rpc/pages.ts";
import { stackMessages } from "../../../../../../proto/rpc/stack-messages.ts";
import { LOCAL } from "../../../../../support/clusters/network-control.ts";
import { BANK, Bench, assertDenied, service } from "./support/bench.ts";

const THEIRS = { name: "bank_web", labels: BANK };
const SHARING = /sharing the host a\.b\.test with/;

function routed(texts: string, more: object = {}, image = "web:1"): NormalizedServiceSpec {
  return service({ image }, {}, { routes: { routes: texts.split(" ").map((text) => parseRoute(text)) }, ...more });
}

function stackOf(name: string, spec: NormalizedServiceSpec): StackSpec {
  return StackSpec.fromPartial({ name, services: [{ spec }] });
}

async function open(): Promise<Bench> {
  const bench = await Bench.open();
  bench.allow("host=*.b.test", "host=*");
  return bench;
}

for (const [theirs, ours, grant] of [
  ["a.b.test:80", "a.b.test/login:80", "a.b.test/login"],
  ["a.b.test:80", "a.b.test:80,exact", "a.b.test"],
  ["a.b.test:80", "c.b.test/x:80,host=a.b.test", "a.b.test/x"],
  ["a.b.test:80", "a.b.test/x,redirect=https://c.test", "a.b.test/x"],
  ["a.b.test,redirect=https://c.test", "a.b.test/x:80", "a.b.test/x"],
  ["a.b.test/api:80", "a.b.test:80", "a.b.test"],
  ["a.b.test/api:80", "*.b.test:80", "a.b.test"],
  ["a.b.test:80", "*.b.test:80,tls=internal", "a.b.test"],
  ["*.b.test:80", "a.b.test:80", "a.b.test"],
  ["*.b.test:80", "*.b.test/login:80", "*.b.test/login"],
] as const)
  test(`beside another stack's ${theirs}, the route ${ours} needs host=${grant}`, async () => {
    const bench = await open();
    await bench.createAsAdmin(routed(theirs, THEIRS));
    const denial = new RegExp(`requires the grant host=${grant.replaceAll(/[*.]/g, "\\$&")}\n`);
    await assertDenied(bench.create(routed(ours)), denial);
    await assertDenied(bench.submit(stackOf("shop", routed(ours))), denial);
    await assertDenied(bench.ci.planService({ id: "", spec: routed(ours) }, LOCAL), denial);
    bench.allow("host=*.b.test", `host=${grant}`);
    await bench.create(routed(ours));
  });

test("routes that share no host need no more grants", async () => {
  const bench = await open();
  await bench.createAsAdmin(routed("a.b.test:80 *:80", THEIRS));
  await bench.create(routed("c.b.test:80 *.b.test:80 intranet:80"));
  await assertDenied(bench.update(routed("*/login:80")), /taking requests from the route \* requires the admin role/);
});

test("routes outside any stack reserve their hosts, except for a granted wildcard", async () => {
  const bench = await open();
  await bench.createAsAdmin(routed("a.b.test:80 *.b.test:80 *.c.test:80", { name: "site", labels: {} }));
  const router = RouterConfig.fromPartial({
    redirects: { routes: [parseRoute("www.b.test,redirect=https://b.test")] },
  });
  bench.fake.commit((tx) => tx.clusters.create(normalizeCluster(Cluster.fromPartial({ id: "c1", spec: { router } }))));
  for (const text of ["a.b.test/x:80", "www.b.test/x:80", "pr-1.c.test:80"])
    await assertDenied(bench.create(routed(text)), /sharing the host/);
  await bench.create(routed("pr-1.b.test:80"));
});

test("existing routes can be updated, divided and moved, but not extended", async () => {
  const bench = await open();
  await bench.create(routed("a.b.test:80"));
  await bench.createAsAdmin(routed("a.b.test/pay:80 *.b.test:80", THEIRS));
  await bench.update(routed("a.b.test:81 a.b.test/api:80", {}, "web:2"));
  await assertDenied(bench.update(routed("a.b.test:81 a.b.test/pay/card:80")), SHARING);
  await assertDenied(bench.update(routed("a.b.test:81,tls=none")), SHARING);
  await bench.submit(stackOf("shop", routed("a.b.test:80", { name: "shop_front" })), { prune: true });
});

test("a rollback does not return to a host that another stack has since taken", async () => {
  const bench = await open();
  await bench.create(routed("a.b.test/login:80"));
  await bench.update(routed("c.b.test:80"));
  await bench.createAsAdmin(routed("a.b.test:80", THEIRS));
  await assertDenied(bench.update(service(), { rollbackTo: 0 }), SHARING);
});

test("a host is reserved while another stack's deploy may write it, or its update may restore it", async () => {
  const [deploying, updating] = [await open(), await open()];
  await collectPages(
    deploying.control.deployStack(stackMessages(stackOf("bank", routed("a.b.test:80", THEIRS)), {}), LOCAL),
  );
  await updating.createAsAdmin(routed("a.b.test:80", THEIRS));
  updating.fake.settle();
  const update = { failureAction: UpdateConfig_FailureAction.ROLLBACK };
  await updating.update(routed("c.b.test:80", { ...THEIRS, update }, "web:2"), {}, updating.control);
  updating.fake.run();
  for (const bench of [deploying, updating]) {
    assert.deepEqual([...bench.fake.view.services.byRouteHost("a.b.test")], []);
    await assertDenied(bench.create(routed("a.b.test:80")), SHARING);
  }
});
