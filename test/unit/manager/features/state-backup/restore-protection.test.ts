// Tests that a restore loses no protection that a node of the lost cluster knows, and that a report only adds to it.

import assert from "node:assert/strict";
import { existsSync, mkdtempDisposableSync, readFileSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { type TestContext, test } from "node:test";
import { ProtectionFile, mayChangeProtection } from "../../../../../agent/network/table/protection-file.ts";
import { NetworkTableCopy } from "../../../../../agent/network/table/table.ts";
import { taskReport } from "../../../../../agent/task-report.ts";
import { NodeLock } from "../../../../../deploy/daemon/autolock/node-lock.ts";
import { restoreProtection } from "../../../../../manager/features/state-backup/restore-protection.ts";
import { stateRestoreStatus } from "../../../../../manager/lifecycle/nodes/restore-hold.ts";
import { addFile, addVersion } from "../../../../../manager/mechanisms/secret-store/stored.ts";
import { NO_USERS } from "../../../../../manager/mechanisms/routing/protection/restored.ts";
import { resourceProblem, resourcesOf } from "../../../../../manager/mechanisms/routing/resources.ts";
import { addRevision } from "../../../../../manager/persistence/store/revisions.ts";
import type { Store } from "../../../../../manager/persistence/store/store.ts";
import { defined } from "../../../../../proto/base/assert.ts";
import type { Clock } from "../../../../../proto/base/clock.ts";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { UpdateClusterRequest } from "../../../../../proto/gen/control.ts";
import { ProtectionInUse } from "../../../../../proto/gen/dispatcher.ts";
import { NetworkTableMessage } from "../../../../../proto/gen/networks.ts";
import { NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { FileSpec, FileReference } from "../../../../../proto/gen/specs.ts";
import { routesOf } from "../../../../../proto/model/routes/routes.ts";
import { parseRoute, printRoute } from "../../../../../proto/model/routes/text.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { RoutingCluster } from "../../../../support/clusters/routing-cluster.ts";
import { type Agent, TunnelCluster } from "../../../../support/clusters/tunnel-cluster.ts";
import { passwordFile } from "../../../../support/fixtures/password-file.ts";
import { withWireGuard } from "../../../../support/fixtures/tunnel-nodes.ts";
import { addNode, addService, webSpec } from "../../../../support/manager/cluster-state.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";

const OPEN = "a.test:80,tls=none";
const LOCKED = `${OPEN},basic-auth=users`;
const ENCRYPTED = { dataPath: true, networks: [], tunnelPort: 0 };
const UNLOCK_KEY = `SWMKEY-1-${"A".repeat(43)}`;
const BOB = passwordFile("bob").replace("ann", "bob");
/** Within the skew that is allowed for the clocks. */
const JUST_BEFORE_MS = new ManualClock().now() - 1;
const users = (text: string) => ({ id: "f1", spec: FileSpec.create({ name: "users" }), data: Buffer.from(text) });

function served(texts: readonly string[], htpasswd = passwordFile("new")): ProtectionInUse {
  const routes = texts.map((text) => ({ serviceName: "web", config: parseRoute(text), htpasswd }));
  return ProtectionInUse.create({ clusterId: "c1", nodeId: "gone", changedAtMs: 2 ** 50, routes });
}

/** Host m has restored a backup with the nodes a and b, without a hold. */
async function restored(
  t: TestContext,
  saved: {
    routes: readonly string[];
    passwords?: string;
    own?: ProtectionInUse;
    encryptDataPath?: boolean;
    prepare?: (store: Store, clock: Clock) => Promise<unknown>;
  },
) {
  const cluster = await TunnelCluster.open(t);
  const { clock, store } = cluster;
  await cluster.update({ encryptDataPath: saved.encryptDataPath ?? true });
  await addService(store, "s1", { spec: { ...webSpec(), routes: { routes: saved.routes.map(parseRoute) } } });
  const { passwords } = saved;
  if (passwords !== undefined) await store.update((tx) => addFile(tx, "secret", users(passwords)));
  for (const id of ["a", "b"]) await addNode(store, id, { mayRejoin: true });
  await saved.prepare?.(store, clock);
  await restoreProtection(store, { nodeId: "m", advertiseAddr: "10.0.0.1:2377", protection: saved.own }, clock.now());
  const manager = await cluster.register(withWireGuard("m"));
  const report = async (nodeId: string, protection: ProtectionInUse): Promise<Agent> => {
    const agent = await cluster.register(withWireGuard(nodeId), protection.encryption);
    assert.equal(agent.table.sequence, 0, "a node keeps its table until it has reported");
    for (const page of taskReport([], undefined, protection)) {
      const request = { sessionId: agent.sessionId, updates: [], report: page };
      await Promise.all([cluster.dispatcher.handlers.updateTaskStatus(request, agent.context), cluster.settle()]);
    }
    await cluster.settle();
    return agent;
  };
  return {
    cluster,
    manager,
    report,
    routes: () => routesOf(defined(store.view().services.get("s1"), "service s1").spec).map(printRoute),
    passwords: () => resourcesOf(store.view(), parseRoute(LOCKED))?.htpasswd.replace(/^#.*\n/gm, ""),
    isEncrypted: () => store.view().clusters.all()[0]?.spec.encryptDataPath,
  };
}

function markDown(store: Store, id: string): Promise<unknown> {
  const node = defined(store.view().nodes.get(id), id);
  return store.update((tx) => tx.nodes.update({ ...node, status: { ...node.status, state: NodeStatus_State.DOWN } }));
}

function routesIn({ table }: Agent): readonly unknown[] {
  return [...table.routing.route.values()].map(({ config }) => config && printRoute(config));
}

test("no route is served until the routers have reported, and then with their protection", async (t) => {
  const { cluster, manager, passwords, report } = await restored(t, { routes: [OPEN] });
  assert.ok(manager.table.sequence > 0);
  assert.deepEqual(routesIn(manager), []);
  assert.deepEqual(stateRestoreStatus(cluster.store.view()).awaitedRouters, ["host-a", "host-b"]);
  const stale = await report("b", served([OPEN]));
  assert.deepEqual([routesIn(manager), stale.table.sequence], [[], 0]);
  assert.deepEqual(stateRestoreStatus(cluster.store.view()).awaitedNodes, ["host-a"]);
  const router = await report("a", served([LOCKED]));
  assert.deepEqual([manager, router, stale].map(routesIn), [[LOCKED], [LOCKED], [LOCKED]]);
  assert.equal(passwords(), passwordFile("new"));
  assert.deepEqual(stateRestoreStatus(cluster.store.view()).openRoutes, []);
});

test("a router that is down is awaited only until another has reported, and its return stops no route", async (t) => {
  const { cluster, manager, report } = await restored(t, { routes: [OPEN] });
  for (const id of ["a", "b"]) await markDown(cluster.store, id);
  await cluster.settle();
  assert.deepEqual(routesIn(manager), []);
  await report("a", served([LOCKED]));
  assert.deepEqual(routesIn(manager), [LOCKED]);
  await cluster.register(withWireGuard("b"));
  assert.deepEqual(routesIn(manager), [LOCKED]);
});

test("a stale restoring host waits for a router that was down in the backup, and loses its old password", async (t) => {
  const { cluster, manager, passwords, report } = await restored(t, {
    routes: [OPEN],
    own: served([LOCKED], passwordFile("old") + BOB),
    prepare: async (store, clock) => {
      for (const id of ["a", "b"]) await markDown(store, id);
      // Each write takes time.
      const [now, skew] = [clock.now.bind(clock), { ms: 0 }];
      t.mock.method(clock, "now", () => now() + (skew.ms += 1));
    },
  });
  assert.equal(manager.table.sequence, 0);
  await report("a", served([LOCKED], BOB));
  await markDown(cluster.store, "b");
  await cluster.settle();
  assert.deepEqual([routesIn(manager), passwords()], [[LOCKED], BOB]);
});

test("a host that was away at the time of the backup widens nothing", async (t) => {
  const route = "b.test:80,allow=10.0.0.0/8";
  const own = { ...served(["b.test:80,allow=10.1.0.0/16,allow=192.0.2.0/24"]), changedAtMs: JUST_BEFORE_MS };
  assert.deepEqual((await restored(t, { routes: [route], own })).routes(), ["b.test:80,allow=10.1.0.0/16"]);
});

test("routes that are created after the restore of a backup without routes wait for no router", async (t) => {
  const { cluster, manager } = await restored(t, { routes: [] });
  await addService(cluster.store, "s2", {
    spec: { ...webSpec(), name: "new", routes: { routes: [parseRoute(OPEN)] } },
  });
  await cluster.settle();
  assert.deepEqual(routesIn(manager), [OPEN]);
});

test("a new leader goes on waiting, wherever the old one stopped in a report", async (t) => {
  for (let commits = 0, isDone = false; !isDone; commits += 1) {
    const { cluster, passwords, report, routes } = await restored(t, { routes: [OPEN] });
    await report("a", served([OPEN]));
    const { context, sessionId } = await cluster.register(withWireGuard("b"));
    const [page] = taskReport([], undefined, served([LOCKED]));
    let [seen, changed] = [0, commits === 0 ? cluster.changeLeader() : undefined];
    const unsubscribe = cluster.store.subscribe(
      () => void ((seen += 1) === commits && (changed = cluster.changeLeader())),
    );
    const sent = cluster.dispatcher.handlers.updateTaskStatus({ sessionId, updates: [], report: page }, context);
    await Promise.allSettled([sent, cluster.settle()]);
    unsubscribe();
    await (changed ?? cluster.changeLeader());
    const manager = await cluster.register(withWireGuard("m"));
    isDone = stateRestoreStatus(cluster.store.view()).awaitedRouters.length === 0;
    if (isDone) assert.ok(commits > 1, "a report was interrupted after its first write");
    else {
      assert.deepEqual(routesIn(manager), []);
      await report("b", served([LOCKED]));
    }
    assert.deepEqual([routes(), routesIn(manager), passwords()], [[LOCKED], [LOCKED], passwordFile("new")]);
  }
});

test("once the lost routers are removed, the backup's routes are served, and the open ones are named", async (t) => {
  const routes = [OPEN, "b.test:80,allow=10.0.0.0/8"];
  const { cluster, manager } = await restored(t, { routes });
  for (const id of ["a", "b"]) await cluster.store.update((tx) => tx.nodes.remove(id));
  await cluster.settle();
  assert.deepEqual(routesIn(manager), routes);
  assert.deepEqual(stateRestoreStatus(cluster.store.view()).openRoutes, ["a.test"]);
});

test("the restoring host's own protection applies, if it is newer and from this cluster", async (t) => {
  const own = { ...served([LOCKED]), encryption: ENCRYPTED };
  const saved = { routes: [OPEN], passwords: passwordFile("old"), encryptDataPath: false };
  const { cluster, isEncrypted, manager, passwords } = await restored(t, { ...saved, own });
  for (const id of ["a", "b"]) await markDown(cluster.store, id);
  await cluster.settle();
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
  const closed = () => stateRestoreStatus(state.cluster.store.view()).closedRoutes;
  assert.match(closed()[0] ?? "", /^a\.test: it rejects the users whose .* `tsswarm secret set users FILE`/);
  await state.report("b", served(routes));
  assert.deepEqual([state.routes(), state.passwords()], [narrowed, NO_USERS]);
  assert.deepEqual(
    closed().map((text) => /^(\S*): .* admits nobody/.exec(text)?.[1]),
    ["a.test", "c.test", "e.test"],
  );
  const problem = () => resourceProblem(state.cluster.store.view(), parseRoute(LOCKED));
  assert.match(problem() ?? "", /admits nobody.* `tsswarm secret set users FILE`/);
  await state.cluster.store.update((tx) => addVersion(tx, "secret", users(BOB)));
  assert.equal(problem(), undefined);
});

test("a removed user stays out if the file is then an earlier version, or if tasks read it too", async (t) => {
  const both = BOB + passwordFile("old");
  const added = (store: Store) => store.update((tx) => addVersion(tx, "secret", users(both)));
  const spec = {
    ...webSpec({ secrets: [FileReference.create({ id: "f1", name: "users", version: 1 })] }),
    name: "app",
  };
  const cases = [
    { passwords: BOB, prepare: added, changedAtMs: 2 ** 50, routes: [LOCKED], left: BOB },
    { passwords: BOB, prepare: added, changedAtMs: JUST_BEFORE_MS, routes: [LOCKED], left: both },
    ...[
      { routes: [LOCKED], left: BOB },
      { routes: [OPEN], left: both },
    ].map((each) => ({
      ...each,
      passwords: both,
      prepare: (store: Store) => addService(store, "s2", { spec }),
      changedAtMs: 2 ** 50,
    })),
  ];
  for (const { changedAtMs, left, ...saved } of cases) {
    const { passwords, report } = await restored(t, saved);
    await report("a", { ...served([LOCKED], BOB), changedAtMs });
    assert.equal(passwords(), left);
  }
});

test("a byte order mark does not hide that a report has an outdated password", async (t) => {
  const old = `\uFEFF${passwordFile("old")}`;
  const prepare = (store: Store) => store.update((tx) => addVersion(tx, "secret", users(passwordFile("new"))));
  const { passwords, report } = await restored(t, { routes: [LOCKED], passwords: old, prepare });
  await report("a", { ...served([LOCKED], old), changedAtMs: JUST_BEFORE_MS });
  assert.equal(passwords(), passwordFile("new"));
});

test("a report adds a bounded number of routes, which differ from the backup's only in their protection", async (t) => {
  const { report, routes } = await restored(t, { routes: [OPEN] });
  const paths = Array.from({ length: 100 }, (_, at) => `a.test/p${at}:80,tls=none,allow=10.0.0.0/8`);
  await report("a", served(paths.map((text) => `${text},compress`)));
  assert.deepEqual(routes(), [OPEN, ...paths.slice(0, 32)]);
});

for (const isChanged of [false, true])
  test(`a router that returns late ${isChanged ? "leaves routes alone that a user has set" : "protects the backup's routes"}`, async (t) => {
    const { cluster, report, routes } = await restored(t, { routes: [OPEN] });
    await report("a", served([OPEN]));
    await cluster.clock.advance(600_000);
    const chosen = `${OPEN},compress`;
    if (isChanged)
      await cluster.store.update((tx) => {
        const service = defined(tx.services.get("s1"), "service s1");
        const spec = { ...service.spec, routes: { routes: [parseRoute(chosen)] } };
        tx.services.update(addRevision(tx, { ...service, spec }, { id: "r1", author: "ann", action: "update" }));
      });
    await report("b", served([LOCKED]));
    assert.deepEqual(routes(), [isChanged ? chosen : LOCKED]);
  });

test("only a message with routes, nodes or networks can change a node's protection", () => {
  const changes = (["endpoint", "service", "route", "certificate", "node", "network"] as const).map(($case) => {
    const message = NetworkTableMessage.create({ resultsIn: 1, changes: [{ item: { $case, value: {} } }] });
    return mayChangeProtection(message, defined(new NetworkTableCopy().take(message), "changes"));
  });
  assert.deepEqual(changes, [false, false, true, true, true, true]);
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
