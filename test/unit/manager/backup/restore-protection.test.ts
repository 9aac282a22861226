// Tests that a restore loses no protection that a node of the lost cluster knows, and that a report only adds to it.

import assert from "node:assert/strict";
import { existsSync, mkdtempDisposableSync, readFileSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { type TestContext, test } from "node:test";
import { ProtectionFile } from "../../../../agent/network/table/protection-file.ts";
import { taskReport } from "../../../../agent/task-report.ts";
import { NodeLock } from "../../../../deploy/daemon/autolock/node-lock.ts";
import { restoreProtection } from "../../../../manager/backup/restore-protection.ts";
import { restoreStatus } from "../../../../manager/control/restore.ts";
import { addFile } from "../../../../manager/control/secrets/stored.ts";
import { NO_USERS } from "../../../../manager/routing/protection/kept.ts";
import { resourcesOf } from "../../../../manager/routing/resources.ts";
import { defined } from "../../../../proto/base/assert.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { seededRandom } from "../../../../proto/base/random.ts";
import { UpdateClusterRequest } from "../../../../proto/gen/control.ts";
import { ProtectionInUse } from "../../../../proto/gen/dispatcher.ts";
import { FileSpec } from "../../../../proto/gen/specs.ts";
import { routesOf } from "../../../../proto/model/routes/routes.ts";
import { parseRoute, printRoute } from "../../../../proto/model/routes/text.ts";
import { LOCAL } from "../../../support/clusters/network-control.ts";
import { RoutingCluster } from "../../../support/clusters/routing-cluster.ts";
import { type Agent, TunnelCluster } from "../../../support/clusters/tunnel-cluster.ts";
import { passwordFile } from "../../../support/fixtures/password-file.ts";
import { withWireGuard } from "../../../support/fixtures/tunnel-nodes.ts";
import { addNode, addService, webSpec } from "../../../support/manager/cluster-state.ts";

const OPEN = "a.test:80,tls=none";
const LOCKED = `${OPEN},basic-auth=users`;
const ENCRYPTED = { dataPath: true, networks: [], tunnelPort: 0 };
const UNLOCK_KEY = `SWMKEY-1-${"A".repeat(43)}`;
const BOB = passwordFile("bob").replace("ann", "bob");
const users = (text: string) => ({ id: "f1", spec: FileSpec.create({ name: "users" }), data: Buffer.from(text) });

function served(texts: readonly string[], htpasswd = passwordFile("new")): ProtectionInUse {
  const routes = texts.map((text) => ({ serviceName: "web", config: parseRoute(text), htpasswd }));
  return ProtectionInUse.create({ clusterId: "c1", nodeId: "gone", changedAtMs: 2 ** 50, routes });
}

/** Host m has restored a backup with the nodes a and b, without a hold. */
async function restored(
  t: TestContext,
  saved: { routes: readonly string[]; passwords?: string; own?: ProtectionInUse; encryptDataPath?: boolean },
) {
  const cluster = await TunnelCluster.open(t);
  const { clock, dispatcher, store } = cluster;
  await cluster.update({ encryptDataPath: saved.encryptDataPath ?? true });
  await addService(store, "s1", { spec: { ...webSpec(), routes: { routes: saved.routes.map(parseRoute) } } });
  const { passwords } = saved;
  if (passwords !== undefined) await store.update((tx) => addFile(tx, "secret", users(passwords)));
  for (const id of ["a", "b"]) await addNode(store, id, { mayRejoin: true });
  await restoreProtection(store, { nodeId: "m", advertiseAddr: "10.0.0.1:2377", protection: saved.own }, clock.now());
  const manager = await cluster.register(withWireGuard("m"));
  const report = async (nodeId: string, protection: ProtectionInUse): Promise<Agent> => {
    const agent = await cluster.register(withWireGuard(nodeId), protection.encryption);
    assert.equal(agent.table.sequence, 0, "a node keeps its table until it has reported");
    for (const page of taskReport([], undefined, protection)) {
      const request = { sessionId: agent.sessionId, updates: [], report: page };
      await Promise.all([dispatcher.handlers.updateTaskStatus(request, agent.context), cluster.settle()]);
    }
    await cluster.settle();
    return agent;
  };
  return {
    cluster,
    manager,
    report,
    routes: () => routesOf(defined(store.view().services.get("s1"), "service s1").spec).map(printRoute),
    passwords: () => resourcesOf(store.view(), parseRoute(LOCKED))?.htpasswd.replace(/^#.*\n/, ""),
    isEncrypted: () => store.view().clusters.all()[0]?.spec.encryptDataPath,
  };
}

function routesIn({ table }: Agent): readonly unknown[] {
  return [...table.routing.route.values()].map(({ config }) => config && printRoute(config));
}

test("no route is served until a router has reported, and then with its protection", async (t) => {
  const { cluster, manager, passwords, report } = await restored(t, { routes: [OPEN] });
  assert.ok(manager.table.sequence > 0);
  assert.deepEqual(routesIn(manager), []);
  assert.deepEqual(restoreStatus(cluster.store.view()).awaitedRouters, ["host-a", "host-b"]);
  const router = await report("a", served([LOCKED]));
  assert.deepEqual([manager, router].map(routesIn), [[LOCKED], [LOCKED]]);
  assert.equal(passwords(), passwordFile("new"));
  assert.deepEqual(restoreStatus(cluster.store.view()).openRoutes, []);
});

test("once the lost routers are removed, the backup's routes are served, and the open ones are named", async (t) => {
  const routes = [OPEN, "b.test:80,allow=10.0.0.0/8"];
  const { cluster, manager } = await restored(t, { routes });
  for (const id of ["a", "b"]) await cluster.store.update((tx) => tx.nodes.remove(id));
  await cluster.settle();
  assert.deepEqual(routesIn(manager), routes);
  assert.deepEqual(restoreStatus(cluster.store.view()).openRoutes, ["a.test"]);
});

test("the restoring host's own protection applies at once, if it is newer and from this cluster", async (t) => {
  const own = { ...served([LOCKED]), encryption: ENCRYPTED };
  const saved = { routes: [OPEN], passwords: passwordFile("old"), encryptDataPath: false };
  const { isEncrypted, manager, passwords } = await restored(t, { ...saved, own });
  assert.deepEqual([routesIn(manager), passwords(), isEncrypted()], [[LOCKED], passwordFile("new"), true]);
  for (const change of [{ clusterId: "other" }, { changedAtMs: -4_000_000 }]) {
    const other = await restored(t, { ...saved, own: { ...own, ...change } });
    assert.deepEqual([other.routes(), other.isEncrypted()], [[OPEN], false]);
  }
});

test("a report widens nothing that the backup or another router has", async (t) => {
  const routes = [
    LOCKED,
    "b.test:80,allow=10.0.0.0/8",
    "c.test:80,allow=10.0.0.0/8",
    "d.test:80,tls=none,forward-auth=web:80",
    "e.test:80,http=redirect",
  ];
  const state = await restored(t, { routes, passwords: passwordFile("old") + BOB });
  const wider = [
    `${OPEN},basic-auth=mine`,
    "b.test:80,allow=10.1.0.0/16,allow=192.0.2.0/24",
    "c.test:80,allow=192.0.2.0/24",
    "d.test:80,tls=none,forward-auth=web:80/mine",
    "e.test:80,tls=none,basic-auth=users",
  ];
  await state.report("a", served(wider, passwordFile("new") + BOB));
  const narrowed = [
    LOCKED,
    "b.test:80,allow=10.1.0.0/16",
    "c.test:80,allow=0.0.0.0/32",
    "d.test:80,tls=none,forward-auth=web:80",
    "e.test:80,http=redirect,basic-auth=users",
  ].map((text) => printRoute(parseRoute(text)));
  assert.deepEqual([state.routes(), state.passwords()], [narrowed, BOB]);
  await state.report("b", served(routes));
  assert.deepEqual([state.routes(), state.passwords()], [narrowed, NO_USERS]);
  assert.deepEqual(restoreStatus(state.cluster.store.view()).closedRoutes, ["a.test", "c.test", "e.test"]);
});

test("a report adds a bounded number of routes, which differ from the backup's only in their protection", async (t) => {
  const { report, routes } = await restored(t, { routes: [OPEN] });
  const paths = Array.from({ length: 100 }, (_, at) => `a.test/p${at}:80,tls=none,allow=10.0.0.0/8`);
  await report("a", served(paths.map((text) => `${text},compress`)));
  assert.deepEqual(routes(), [OPEN, ...paths.slice(0, 32)]);
});

test("a router that returns long after the first has no say", async (t) => {
  const { cluster, report, routes } = await restored(t, { routes: [LOCKED] });
  await report("a", served([LOCKED]));
  await cluster.clock.advance(600_000);
  await report("b", served([`${LOCKED},allow=10.0.0.0/8`]));
  assert.deepEqual(routes(), [LOCKED]);
});

test("no node gets a table in clear while the lost cluster's nodes may still connect", async (t) => {
  const { manager, report } = await restored(t, { routes: [], encryptDataPath: false });
  assert.equal(manager.table.sequence, 0);
  await report("a", { ...served([]), encryption: ENCRYPTED });
  assert.ok(manager.table.networks.values().some(({ encrypted, ingress }) => encrypted && ingress));
});

for (const setsEncryption of [true, undefined])
  test(`a returning node ${setsEncryption ? "respects an opt-out" : "overrides a value that is only sent back"}`, async (t) => {
    const { cluster, isEncrypted, report } = await restored(t, { routes: [], encryptDataPath: false });
    const { meta, spec } = defined(cluster.store.view().clusters.all()[0], "the cluster");
    const request = { ...UpdateClusterRequest.create(), version: meta.version, spec, setsEncryption };
    await cluster.control.updateCluster(request, LOCAL);
    await report("a", { ...served([]), encryption: ENCRYPTED });
    assert.equal(isEncrypted(), setsEncryption !== true);
  });

test("a node's protection outlasts its daemon, and a locked disk has no hashes", async () => {
  using dir = mkdtempDisposableSync(`${tmpdir()}/tsswarm-protection-`);
  const lost = await RoutingCluster.open([parseRoute(LOCKED)]);
  await lost.write((tx) => addFile(tx, "secret", users(BOB)));
  const lock = new NodeLock(dir.path, seededRandom(1));
  const paths = lock.protectionPaths;
  const daemon = async (clusterId = "c1"): Promise<ProtectionFile> => {
    const file = new ProtectionFile({ clock: lost.clock, logger: silentLogger });
    await file.join({ clusterId, nodeId: "n1" }, paths);
    return file;
  };
  const saved = async () =>
    (await daemon()).current?.routes.map(({ config, htpasswd }) => [config && printRoute(config), htpasswd]);
  const [first, { table }] = [await daemon(), await lost.follow("n1")];
  first.note(table);
  await first.flush();
  assert.deepEqual(await saved(), [[LOCKED, BOB]]);
  assert.equal(statSync(paths.withHashes).mode & 0o777, 0o600);
  assert.equal((await daemon("other")).current, undefined);
  await lock.disk.create(UNLOCK_KEY);
  assert.deepEqual(await saved(), [[LOCKED, ""]]);
  await lost.setRoutes([parseRoute(`${LOCKED},compress`)]);
  first.note(table);
  await first.flush();
  assert.ok(!existsSync(paths.withHashes));
  assert.doesNotMatch(readFileSync(paths.withoutHashes, "latin1"), /SHA/);
});
