// Tests the dispatcher during a held restore. A node is sent nothing until its tasks are known, and then nothing that
// removes or starts a task.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { Dispatcher } from "../../../../../manager/mechanisms/dispatcher/dispatcher.ts";
import { StreamBroker } from "../../../../../manager/mechanisms/dispatcher/stream-broker.ts";
import { taskFiles } from "../../../../../manager/mechanisms/dispatcher/task-files.ts";
import { taskReport } from "../../../../../agent/task-report.ts";
import { addFile, addVersion } from "../../../../../manager/mechanisms/secret-store/stored.ts";
import { resourcesOf } from "../../../../../manager/mechanisms/routing/resources.ts";
import { defined } from "../../../../../proto/base/assert.ts";
import type { NormalizedService } from "../../../../../proto/model/objects.ts";
import { routesOf } from "../../../../../proto/model/routes/routes.ts";
import { parseRoute, printRoute } from "../../../../../proto/model/routes/text.ts";
import { RoutingCluster } from "../../../../support/clusters/routing-cluster.ts";
import { passwordFile } from "../../../../support/fixtures/password-file.ts";
import { beginHold } from "../../../../../manager/features/state-backup/restore-hold.ts";
import { restoreProtection } from "../../../../../manager/features/state-backup/restore-protection.ts";
import { NO_USERS } from "../../../../../manager/mechanisms/routing/protection/restored.ts";
import { servedRoutes } from "../../../../../proto/model/network/protection.ts";
import type { Store } from "../../../../../manager/persistence/store/store.ts";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { ProtectionInUse, type TaskReport, type UpdateTaskStatusRequest } from "../../../../../proto/gen/dispatcher.ts";
import { Task, TaskStatus } from "../../../../../proto/gen/objects.ts";
import { FileSpec, PortConfig } from "../../../../../proto/gen/specs.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import type { CallContext } from "../../../../../proto/rpc/caller.ts";
import { addCluster, addNode, addService, addTask, memoryStore } from "../../../../support/manager/cluster-state.ts";
import { ManualClock, settled } from "../../../../support/time/manual-clock.ts";

const RUNS = TaskStatus.create({ state: TaskState.RUNNING });

interface Connected {
  readonly clock: ManualClock;
  readonly store: Store;
  /** Filled by the first assignments: id, desired state and state of each task. */
  readonly assigned: unknown[];
  /** Resolves with the node's first network table. */
  readonly table: () => Promise<unknown>;
  readonly beat: () => Promise<number>;
  readonly send: (request: Partial<UpdateTaskStatusRequest>) => Promise<unknown>;
}

const held = (store: Store): Promise<void> =>
  beginHold(store, { nodeId: "m1", advertiseAddr: "10.0.0.1:2377", random: seededRandom(4) });

/** The backup has task "saved" running on n1, and n1 has just registered. */
async function connected(t: TestContext, restore: (store: Store) => Promise<unknown> = held): Promise<Connected> {
  const [clock, random, stop] = [new ManualClock(), seededRandom(3), new AbortController()];
  const store = memoryStore(clock);
  await addCluster(store);
  await addNode(store, "n1");
  await addService(store, "s1");
  await addTask(store, "saved");
  await restore(store);
  await restoreProtection(store, { nodeId: "m1", advertiseAddr: "10.0.0.1:2377" }, clock.now());
  const streams = new StreamBroker({ clock, random });
  const dispatcher = new Dispatcher({ store, clock, random, logger: silentLogger, streams });
  const work: Promise<unknown>[] = [dispatcher.run(stop.signal)];
  t.after(async () => {
    stop.abort();
    await Promise.allSettled(work);
  });
  const caller = { kind: "node", nodeId: "n1", role: "worker", clusterId: "c1", addr: "10.0.0.5:4000" } as const;
  const context: CallContext = { caller, signal: stop.signal };
  const { handlers } = dispatcher;
  const request = { description: store.view().nodes.get("n1")?.description, sessionId: "" };
  const { sessionId, wantsTasks } = await first(handlers.session(request, context));
  assert.equal(wantsTasks, true);
  const assigned: unknown[] = [];
  work.push(
    first(handlers.assignments({ sessionId }, context)).then(({ changes }) => {
      for (const { item } of changes)
        if (item?.$case === "task") assigned.push([item.value.id, item.value.desiredState, item.value.status?.state]);
    }),
  );
  const answered = async <T>(call: Promise<T>): Promise<T> => (await Promise.all([call, settled(8)]))[0];
  return {
    clock,
    store,
    assigned,
    table: () => first(dispatcher.networkHandlers.table({ sessionId }, context)),
    beat: async () => (await answered(handlers.heartbeat({ sessionId }, context))).periodMs,
    send: (part) => answered(handlers.updateTaskStatus({ sessionId, updates: [], ...part }, context)),
  };
}

async function first<T>(stream: AsyncIterable<T>): Promise<T> {
  const next = await stream[Symbol.asyncIterator]().next();
  assert.ok(next.done !== true);
  return next.value;
}

/** The report of a router that served these routes before the restore. */
async function lostReport(...texts: readonly string[]): Promise<Iterable<TaskReport>> {
  const lost = await RoutingCluster.open(texts.map(parseRoute));
  const data = Buffer.from(passwordFile("new"));
  await lost.write((tx) => addFile(tx, "secret", { id: "f1", spec: FileSpec.create({ name: "users" }), data }));
  const { table } = await lost.follow("n1");
  return taskReport([], table, ProtectionInUse.create({ routes: servedRoutes(table), changedAtMs: lost.clock.now() }));
}

for (const saved of [undefined, "old"])
  test(`a router's report gives the backup's routes their protection, with ${saved ?? "no"} passwords in it`, async (t) => {
    const { send, store } = await connected(t);
    const service = (): NormalizedService => defined(store.view().services.get("s1"), "service s1");
    const routes = ["a.test:80,tls=none", "b.test:80,allow=10.0.0.0/8", "c.test:80", "d.test:80"].map(parseRoute);
    await store.update((tx) => {
      tx.services.update({ ...service(), spec: { ...service().spec, routes: { routes } } });
      const spec = FileSpec.create({ name: "users" });
      if (saved !== undefined) addFile(tx, "secret", { id: "f1", spec, data: Buffer.from(passwordFile(saved)) });
    });
    const later = ["a.test:80,tls=none,basic-auth=users", "b.test:80,allow=10.1.0.0/16", "c.test:80,tls=internal"];
    for (const report of await lostReport(...later, "d.test:80,compress")) await send({ report });
    const [first] = routesOf(service().spec);
    assert.deepEqual(routesOf(service().spec).map(printRoute), [...later, "d.test:80"]);
    const passwords = first && resourcesOf(store.view(), first)?.htpasswd.replace(/^#.*\n/gm, "");
    assert.equal(passwords, saved === undefined ? passwordFile("new") : NO_USERS);
  });

const LOCKED = "a.test:80,tls=none,basic-auth=users";

function addOpenRoute(store: Store): Promise<unknown> {
  const service = defined(store.view().services.get("s1"), "service s1");
  const routes = { routes: [parseRoute("a.test:80,tls=none")] };
  return store.update((tx) => tx.services.update({ ...service, spec: { ...service.spec, routes } }));
}

test("without a hold, a router gets no table until the routes have its protection", async (t) => {
  const { assigned, send, store, table } = await connected(t, addOpenRoute);
  const routes = (): readonly string[] => routesOf(defined(store.view().services.get("s1"), "s1").spec).map(printRoute);
  const served = table().then(routes);
  await settled(8);
  for (const report of await lostReport(LOCKED)) await send({ report });
  assert.deepEqual(await served, [LOCKED]);
  assert.deepEqual(assigned, [["saved", TaskState.RUNNING, TaskState.RUNNING]]);
});

test("a router's report does not undo a password that was set after the restore", async (t) => {
  const spec = FileSpec.create({ name: "users" });
  const version = (password: string) => ({ id: "f1", spec, data: Buffer.from(passwordFile(password)) });
  const { clock, send, store } = await connected(t, async (restored) => {
    await addOpenRoute(restored);
    await restored.update((tx) => addFile(tx, "secret", version("old")));
    await held(restored);
  });
  await clock.advance(1_000);
  await store.update((tx) => addVersion(tx, "secret", version("newest")));
  for (const report of await lostReport(LOCKED)) await send({ report });
  assert.equal(resourcesOf(store.view(), parseRoute(LOCKED))?.htpasswd, passwordFile("newest"));
});

const kept = (id: string): unknown => [id, TaskState.NEW, TaskState.RUNNING];

test("a task of the backup that the node does not report is not started, and its status is accepted", async (t) => {
  const { assigned, send } = await connected(t);
  await send({ report: { tasks: [], nodes: [], routes: [], more: false } });
  assert.deepEqual(assigned, [["saved", TaskState.RUNNING, TaskState.ORPHANED]]);
  // The agent repeats the state that it was sent, which must not end its session.
  await send({ updates: [{ taskId: "saved", status: { ...RUNS, state: TaskState.ORPHANED } }] });
});

test("an agent's report is complete with its last page, and the agent gets no secrets", async (t) => {
  const { assigned, beat, send, store } = await connected(t);
  const task = (id: string): Task => Task.create({ id, serviceId: "s1", slot: 1, status: RUNS });
  await send({ report: { tasks: [task("a")], nodes: [], routes: [], more: true } });
  await beat();
  await beat();
  assert.deepEqual(assigned, []);
  const badAddress = { ...task("c"), networks: [{ networkId: "net", addresses: ["nowhere"] }] };
  const badPort = { ...task("c"), ports: [PortConfig.create({ publishedPort: 80, targetPort: 70_000 })] };
  for (const bad of [task("../c"), badAddress, badPort])
    await assert.rejects(send({ report: { tasks: [bad], nodes: [], routes: [], more: true } }), {
      code: "InvalidArgument",
    });
  await send({ report: { tasks: [task("saved"), task("s1")], nodes: [], routes: [], more: false } });
  assert.deepEqual(assigned, [["saved", TaskState.RUNNING, TaskState.RUNNING], kept("a")]);
  assert.throws(() => taskFiles(store.view(), { nodeId: "n1", taskId: "a" }), { code: "PermissionDenied" });
});
