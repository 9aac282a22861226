// What routers get for routes with options, and what older routers get instead.

import assert from "node:assert/strict";
import { test } from "node:test";
import { RouterLink } from "../../../../../agent/router-link.ts";
import { theCluster } from "../../../../../manager/persistence/store/lookups.ts";
import { addFile, addVersion } from "../../../../../manager/mechanisms/secret-store/stored.ts";
import { RestoreHold } from "../../../../../proto/gen/objects.ts";
import type { RouteEntry } from "../../../../../proto/gen/routes.ts";
import { FileSpec } from "../../../../../proto/gen/specs.ts";
import { parseRoute, printRoute } from "../../../../../proto/model/routes/text.ts";
import { addService, webSpec } from "../../../../support/manager/cluster-state.ts";
import { passwordFile } from "../../../../support/fixtures/password-file.ts";
import { type Follower, RoutingCluster } from "../../../../support/clusters/routing-cluster.ts";

function entries({ table }: Follower): readonly RouteEntry[] {
  return [...table.routing.route.values()];
}

test("routers get each version of the passwords, but not for the table file", async () => {
  const cluster = await RoutingCluster.open([parseRoute("a.test:80,basic-auth=users")]);
  const router = await cluster.follow("n1");
  assert.equal(entries(router)[0]?.resources?.htpasswd, "");
  for (const [password, write] of Object.entries({ one: addFile, two: addVersion })) {
    const data = Buffer.from(passwordFile(password));
    await cluster.write((tx) => write(tx, "secret", { id: "f1", spec: FileSpec.create({ name: "users" }), data }));
    assert.equal(entries(router)[0]?.resources?.htpasswd, passwordFile(password));
    assert.ok(!Buffer.from(router.table.encode()).includes(data));
  }
});

test("forward authentication follows its service, whose absence is reported", async () => {
  const cluster = await RoutingCluster.open([parseRoute("a.test:80,forward-auth=sso:81")]);
  const router = await cluster.follow("n1");
  const failure = (): string => cluster.list().routes[0]?.failures[0]?.message ?? "";
  assert.match(failure(), /there is no service sso/);
  const routes = { routes: ["b.test:80", "c.test:81"].map(parseRoute) };
  await addService(cluster.store, "s2", { spec: { ...webSpec(), name: "sso", routes } });
  await cluster.settle();
  assert.equal(entries(router)[0]?.resources?.forwardAuthRouteId, cluster.list().routes[2]?.id);
  assert.equal(failure(), "");
  await cluster.write((tx) => {
    for (const sso of tx.services.byName("sso")) tx.services.update({ ...sso, pendingDelete: true });
  });
  assert.equal(entries(router)[0]?.resources?.forwardAuthRouteId, "");
});

for (const [had, saved] of [
  ["a.test:80,tls=none,basic-auth=users", "a.test:80"],
  ["a.test:80,allow=10.1.0.0/16", "a.test:80,allow=10.0.0.0/8"],
  ["a.test:80,tls=none,basic-auth=users,forward-auth=sso:80/", "a.test:80,tls=none,basic-auth=users"],
] as const)
  test(`a router keeps ${had} while a restore is held`, async () => {
    const served: unknown[] = [];
    const done = (): Promise<void> => Promise.resolve();
    const link = new RouterLink(() => ({
      update: ({ routes }) => served.push(...routes.values().map(({ config }) => config && printRoute(config))),
      checkHealth: done,
      drain: done,
      stop: done,
    }));
    const lost = await RoutingCluster.open([parseRoute(had)]);
    link.take((await lost.follow("n1")).table);
    const restored = await RoutingCluster.open([parseRoute(saved)]);
    const { table } = await restored.follow("n1");
    for (const restore of [RestoreHold.create(), RestoreHold.create(), undefined]) {
      await restored.write((tx) => tx.clusters.update({ ...theCluster(tx), restore }));
      link.take(table);
    }
    assert.deepEqual(served, [had, had, had, saved]);
  });
