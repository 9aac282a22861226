// Makes every call that a deployer or a viewer of stack blog may make, and looks for the names of stack shop.

import assert from "node:assert/strict";
import { test } from "node:test";
import { LOCAL_PERMISSIONS } from "../../../../../deploy/daemon/access/local-permissions.ts";
import { ROUTE_PERMISSIONS } from "../../../../../deploy/daemon/access/route-permissions.ts";
import { KINDS } from "../../../../../manager/persistence/store/kinds.ts";
import { defined } from "../../../../../proto/base/assert.ts";
import { isSwarmError } from "../../../../../proto/base/errors.ts";
import { ControlService, StoreChange_Action, type WatchMessage } from "../../../../../proto/gen/control.ts";
import { FileKind } from "../../../../../proto/gen/files.ts";
import { LocalService } from "../../../../../proto/gen/local.ts";
import { Service } from "../../../../../proto/gen/objects.ts";
import { ServiceSpec } from "../../../../../proto/gen/specs.ts";
import { StackSpec } from "../../../../../proto/gen/stacks.ts";
import { StreamFrame } from "../../../../../proto/gen/streams.ts";
import { UpdateUserRequest, type UserSpec } from "../../../../../proto/gen/users.ts";
import { STACK_LABEL } from "../../../../../proto/model/service/stack.ts";
import { permissionOf } from "../../../../../proto/model/users/calls.ts";
import { CONTROL_PERMISSIONS } from "../../../../../proto/model/users/control-permissions.ts";
import { collectPages } from "../../../../../proto/rpc/pages.ts";
import { stackMessages } from "../../../../../proto/rpc/stack-messages.ts";
import type { Role } from "./marked-cluster.ts";
import { CONTROL, EVENTS, LOCAL, ROUTE_CALLS, daemon, failed, marked, rpc, viewable } from "./read-calls.ts";
import { operationId } from "../../../../../manager/operations/source.ts";

const { as, cluster, control } = marked;
const { store } = cluster;
const view = store.view();
const shop = defined(view.services.byName("shop_web")[0], "shop_web");
const back = defined(view.networks.byName("shop_back")[0], "shop_back");
const BLOG = { [STACK_LABEL]: "blog" };
const ALL = { filters: [] };
const list = <T>(...items: readonly T[]): readonly T[] => items;

function spec(name: string, more: object = {}): ServiceSpec {
  return ServiceSpec.create({ name, labels: BLOG, task: { container: { image: "blog:1" } }, ...more });
}

async function changeUser(name: string, change: Partial<UserSpec>, more: object = {}): Promise<void> {
  const user = await control.getUser({ ref: name }, as.admin);
  const request = UpdateUserRequest.create({
    ref: name,
    version: user.meta?.version ?? 0,
    hasSafeguards: true,
    ...more,
  });
  await control.updateUser({ ...request, spec: { ...defined(user.spec, name), ...change } }, as.admin);
}

const GRANTS = ["image=*", "port=*", "host=*"];
await changeUser("other", { allow: GRANTS });

/** The response, or the error. */
function outcome(answer: Promise<string>): Promise<string> {
  return answer.catch((error: unknown) => {
    if (!isSwarmError(error)) throw error;
    return `${error.code}: ${error.message} ${JSON.stringify(error.reason ?? "")}`;
  });
}

function ask(role: Role, name: string, input: object): Promise<string> {
  const { requestDeserialize, requestStream } = ControlService[name as keyof ControlService];
  const empty: object = requestDeserialize(Buffer.alloc(0));
  const isStream = Symbol.asyncIterator in input;
  const one = { ...empty, ...input };
  const request = isStream ? input : requestStream ? ReadableStream.from([one]) : one;
  return outcome(rpc({ service: ControlService, handlers: daemon.gate.control }, { name, input: request, role }));
}

/** The names and IDs outside stack blog that the text has, apart from those that were sent. */
function foreignIn(text: string, sent: unknown): readonly string[] {
  const names = new RegExp(`shop[a-z_]*|site(?![a-z])|mailer|LEAK_[a-z]+|${shop.id}|${back.id}|${failed.id}`, "g");
  const typed = JSON.stringify(sent, (_, value: { type?: string; data?: number[] } | null) =>
    value?.type === "Buffer" ? Buffer.from(value.data ?? []).toString() : value,
  );
  const known = new Set(typed.match(names));
  return [...new Set(text.match(names))].filter((name) => !known.has(name));
}

/** The reads that gave a foreign name. A read without a request fails the test. */
async function leaksTo(role: Role): Promise<ReadonlyMap<string, readonly string[]>> {
  const leaks = new Map<string, readonly string[]>();
  const note = (name: string, text: string, sent: unknown): void => {
    const found = foreignIn(text, sent);
    if (found.length > 0) leaks.set(name, found);
  };
  const more: Readonly<Record<string, readonly object[]>> = {
    stats: [{ withServices: true }],
    getService: [{ ref: shop.id.slice(0, 6) }],
    getTask: [{ ref: failed.id.slice(0, 6) }],
    why: [{ ref: shop.id.slice(0, 6) }],
    getNetwork: [{ ref: back.id.slice(0, 6) }],
  };
  for (const name of viewable(CONTROL_PERMISSIONS))
    for (const input of [...defined(CONTROL[name], `a request for ${name}`), ...(more[name] ?? [])])
      note(name, await ask(role, name, input), input);
  for (const name of viewable(LOCAL_PERMISSIONS))
    for (const input of defined(LOCAL[name], `a request for ${name}`))
      note(
        name,
        await outcome(rpc({ service: LocalService, handlers: daemon.gate.local }, { name, input, role })),
        input,
      );
  for (const key of viewable(ROUTE_PERMISSIONS)) {
    const [method = "", path = ""] = key.split(" ");
    for (const url of ROUTE_CALLS[key] ?? [path]) note(key, await outcome(daemon.call(role, `${method} ${url}`)), url);
  }
  return leaks;
}

for (const role of ["other", "limited"] as const)
  test(`${role === "other" ? "a deployer" : "a viewer with stacks"} reads their own stack and no other`, async () => {
    assert.deepEqual(await leaksTo(role), new Map());
    for (const name of ["listServices", "listTasks", "watch"])
      assert.match(await ask(role, name, CONTROL[name]?.[0] ?? {}), /blog_web/, name);
    assert.match(await ask(role, "why", { ref: "blog_web" }), /blog_web.*m1/s);
    assert.match(await ask(role, "stats", { withServices: true }), /blog_old/);
    assert.match(await ask(role, "listClusterVolumes", ALL), /blog_new/);
    assert.match(await ask(role, "listNodes", ALL), /m1/);
    const events = await daemon.call(role, `GET ${EVENTS}`);
    assert.match(events, /blog_web/);
    assert.deepEqual(foreignIn(events, ""), []);
    assert.match(await daemon.call(role, "GET /info"), /"Containers":0,/);
  });

test("a viewer without stacks gets the names from the same reads", async () => {
  const leaks = await leaksTo("viewer");
  const reads = `listServices listTasks listNetworks listFiles listRoutes listClusterVolumes listBackupStates listAlerts
    checkImages stats watch why readPast diffPast`.split(/\s+/);
  for (const name of [...reads, "GET /events", "GET /networks/{ref}", "GET /tasks"]) assert.ok(leaks.has(name), name);
});

interface Names {
  readonly stack: string;
  readonly task: string;
}

const service = ({ stack }: Names): object => ({ ref: `${stack}_web` });
const file = ({ stack }: Names): object => ({ kind: FileKind.SECRET, ref: `${stack}_key` });
const volume = ({ stack }: Names): object => ({ volume: `${stack}_data` });
const record = ({ stack }: Names): object => ({ ref: `${stack}_data-restore` });
const operation = ({ stack }: Names): { ref: string } => ({
  ref: operationId("restore", { key: `${stack}_data-restore` }),
});
const ofStack = ({ stack }: Names): object => ({ stack });
const enter =
  (kind: object) =>
  ({ task }: Names): object =>
    StreamFrame.create({ frame: { $case: "open", value: { taskId: task, ...({ kind } as object) } } });
/** These create an object or name none. Conflicts have their own test. */
const NO_SUBJECT = (): object => ({});

const AIMED: Readonly<Record<string, (names: Names) => object>> = {
  getService: service,
  listRevisions: service,
  why: service,
  getTask: ({ task }) => ({ ref: task }),
  getNetwork: ({ stack }) => ({ ref: `${stack}_back` }),
  getFile: file,
  watchDeployment: ofStack,
  listBackupSummaries: volume,
  stats: ({ stack }) => ({ serviceRefs: [`${stack}_web`] }),
  cancelVolumeOperation: (names) => ({ ...volume(names), kind: "growth" }),
  getOperation: operation,
  cancelOperation: operation,
  listStackVolumes: ofStack,
  removeStackVolume: ({ stack }) => ({ name: `${stack}_data` }),
  listBackupDestinations: NO_SUBJECT,
  maintainBackupDestination: NO_SUBJECT,
  dismissBackupAlerts: volume,
  startBackup: volume,
  listBackups: volume,
  restoreVolume: volume,
  restoreVolumeAt: volume,
  listVolumeHistory: volume,
  restoreVolumes: ofStack,
  listTrash: ({ stack }) => ({ ref: stack }),
  restoreTrash: ({ stack }) => ({ ref: stack }),
  listDirectoryVolumes: ({ stack }) => ({ ref: stack }),
  compareDirectory: (names) => ({ stack: names.stack, query: { ...volume(names), edits: new Uint8Array() } }),
  replaceVolume: (names) => ({ ...volume(names), ...ofStack(names) }),
  cancelVolumeRestore: record,
  startRestoreTest: volume,
  cancelRestoreTest: ({ stack }) => ({ ref: `${stack}_data` }),
  watchBackup: record,
  createNetwork: NO_SUBJECT,
  removeNetwork: ({ stack }) => ({ ref: `${stack}_back` }),
  runService: service,
  watchRun: ({ stack }) => ({ ref: stack === "shop" ? shop.id : "none" }),
  createService: NO_SUBJECT,
  updateService: ({ stack }) => ({ id: `${stack}_web`, spec: spec("blog_new") }),
  planService: ({ stack }) => ({ id: `${stack}_web`, rollbackTo: 1 }),
  removeService: service,
  steerUpdate: service,
  setRouteMaintenance: ({ stack }) => ({ ref: stack === "shop" ? "site.test" : "none.test", enabled: true }),
  deployStack: ({ stack }) => stackMessages(StackSpec.create({ name: stack }), { dryRun: true }),
  removeStack: ofStack,
  cancelDeployment: ofStack,
  getStackImages: ofStack,
  getStackVersions: ofStack,
  getStackVariables: ofStack,
  setStackVariables: ({ stack }) => ({ stack, change: {}, removes: true, requestId: "request" }),
  listReleases: ofStack,
  exportRelease: ofStack,
  planDataRollback: ofStack,
  postponeExpiry: ofStack,
  setStackProtection: ofStack,
  capsules: ({ stack }) => ({ service: `${stack}_web` }),
  createFile: NO_SUBJECT,
  updateFile: file,
  setFile: file,
  removeFile: file,
  sendImage: NO_SUBJECT,
  replicateFiles: ofStack,
  logs: ({ stack }) => ({ serviceRef: `${stack}_web`, stdout: true }),
  exec: enter({ $case: "exec", value: { args: ["true"] } }),
  portForward: enter({ $case: "forward", value: {} }),
  copyFiles: enter({ $case: "copy", value: { path: "/" } }),
};

test("every call answers for a hidden object as it does for a missing one", async () => {
  const missing = { stack: "none", task: "0".repeat(failed.id.length) };
  const differing: string[] = [];
  for (const [name, rule] of Object.entries(CONTROL_PERMISSIONS)) {
    if (permissionOf(rule) !== "deploy" && AIMED[name] === undefined) continue;
    const aimed = defined(AIMED[name], `a request for ${name}`);
    const hidden = await ask("other", name, aimed({ stack: "shop", task: failed.id }));
    const renamed = hidden
      .replaceAll(/shop|site/g, "none")
      .replaceAll(failed.id, missing.task)
      .replaceAll(operation({ stack: "shop", task: "" }).ref, operation(missing).ref);
    const expected = await ask("other", name, aimed(missing));
    if (renamed !== expected) differing.push(`${name}: ${hidden} instead of ${expected}`);
  }
  assert.deepEqual(differing, []);
});

test("a conflict or a denial says what is taken, but not by whom", async () => {
  const port = { endpoint: { ports: list({ targetPort: 80, publishedPort: 2525 }) } };
  const route = { routes: { routes: list({ hosts: list("site.test"), port: 80 }) } };
  const prefix = { task: { container: { image: "blog:1" }, networks: list({ target: back.id.slice(0, 6) }) } };
  for (const [more, expected] of [
    [port, /2525.*<hidden>/],
    [route, /site\.test.*<hidden>/],
    [prefix, /network <hidden>/],
  ] as const) {
    const sent = spec("blog_new", more);
    const stack = {
      ...StackSpec.create({ name: "blog" }),
      services: [{ spec: sent, dependsOn: [], preDeploy: false }],
    };
    for (const text of [
      await ask("other", "createService", { spec: sent }),
      await ask("other", "planService", { spec: sent }),
      await ask("other", "deployStack", stackMessages(stack, { dryRun: true, listObstacles: true })),
    ]) {
      assert.match(text, expected);
      assert.deepEqual(foreignIn(text.replaceAll("site.test", ""), ""), [], text);
    }
  }
});

test("a grant shows its object, but not the other stacks that use it", async () => {
  await changeUser("other", { allow: [...GRANTS, "network=shop_back", "config=shop_settings", "volume=shop_data"] });
  const { services, tasks, use } = await control.getNetwork({ ref: "shop_back" }, as.other);
  assert.deepEqual([services, tasks], [[], []]);
  assert.deepEqual(use, (await control.getNetwork({ ref: "shop_back" }, as.admin)).use);
  const { data, versions } = await control.getFile({ kind: FileKind.CONFIG, ref: "shop_settings" }, as.other);
  assert.deepEqual([String(data), versions.flatMap((each) => each.services)], ["<hidden>", []]);
  const { volumes } = await collectPages(control.listClusterVolumes({ ...ALL, sizes: false }, as.other));
  assert.deepEqual(
    volumes.map(({ name }) => name),
    ["blog_new", "shop_data"],
  );
  for (const name of ["listBackupStates", "listBackupSummaries"])
    assert.doesNotMatch(await ask("other", name, {}), /shop/);
  assert.doesNotMatch(await ask("other", "listRoutes", { serviceIds: ["site"] }), /site/);
  await changeUser("other", { allow: [...GRANTS, "service=mail*", "service=site"] });
  assert.match(await ask("other", "listRoutes", {}), /site\.test/);
  assert.match(await ask("other", "getService", { ref: "mailer" }), /blog:1/);
  assert.match(await ask("other", "removeService", { ref: "mailer" }), /^PermissionDenied/);
});

test("a watch follows what enters and leaves the user's view, and ends when their stacks change", async () => {
  const over = new AbortController();
  const request = { kinds: ["service", "network"], serviceId: "", includePresent: true };
  const messages = control.watch(request, { ...as.limited, signal: over.signal })[Symbol.asyncIterator]();
  const next = async (): Promise<readonly string[]> =>
    ((await messages.next()).value as WatchMessage).changes.map(({ action, object }) => {
      const { name } = (defined(object, "the object").value as Service).spec ?? { name: "" };
      return `${action === StoreChange_Action.REMOVE ? "-" : "+"}${name}`;
    });
  while ((await next()).length > 0);
  const write = (labels: Readonly<Record<string, string>>): Promise<void> =>
    store.update((tx) => {
      const moved = spec("moved", { labels, task: { networks: list({ target: back.id }) } });
      const object = KINDS.service.normalize({ ...Service.create({ id: "moved" }), spec: moved });
      tx.services[tx.services.get("moved") === undefined ? "create" : "update"](object);
    });
  await write({});
  await write(BLOG);
  assert.deepEqual(await next(), ["+moved", "+shop_back"]);
  await write({});
  assert.deepEqual(await next(), ["-moved", "-shop_back"]);
  await changeUser("limited", { stacks: ["wiki"] });
  await assert.rejects(next(), { code: "Unavailable" });
  over.abort();
});

test("a viewer loses their last stack only on request, and their stacks reserve no names", async () => {
  await changeUser("limited", { stacks: ["blog_eu"] });
  await control.createService({ spec: spec("blog_eu_web") }, as.other);
  await assert.rejects(changeUser("limited", { stacks: [] }), /would see every stack.*--all-stacks limited/);
  await changeUser("limited", { stacks: [] }, { allStacks: true });
  assert.match(await ask("limited", "listServices", ALL), /shop_web/);
});
