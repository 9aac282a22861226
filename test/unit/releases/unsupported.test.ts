// Checks that programs older than the preceding release are rejected on each kind of connection, and that they cannot
// open state that this release has written. Raft is in ../manager/leader/levels.test.ts.

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { type TestContext, test } from "node:test";
import { Metadata } from "@grpc/grpc-js";
import { newKeyAndRequest } from "../../../agent/identity/csr.ts";
import { checkManagerRelease } from "../../../agent/identity/manager-release.ts";
import { openClient } from "../../../deploy/client/open.ts";
import { decodeBackup } from "../../../manager/features/state-backup/format.ts";
import { draftStore } from "../../../manager/lifecycle/membership/initial-state.ts";
import { silentLogger } from "../../../proto/base/log.ts";
import { linkSockets } from "../../../proto/base/socket-links.ts";
import { NodeCaService } from "../../../proto/gen/ca.ts";
import { ControlService, UpdateServiceRequest, UpdateServiceResponse } from "../../../proto/gen/control.ts";
import { LocalService, VersionResponse } from "../../../proto/gen/local.ts";
import { NodeDescription } from "../../../proto/gen/objects.ts";
import { type DeployOptions, DeployStackResponse, StackSpec } from "../../../proto/gen/stacks.ts";
import { UpdateUserRequest, User } from "../../../proto/gen/users.ts";
import { OLDEST_LEVEL, VERSION, firstReleaseOfLevel } from "../../../proto/model/levels.ts";
import { levelOfStored } from "../../../proto/model/stored-changes.ts";
import { LEVEL_HEADER } from "../../../proto/rpc/caller.ts";
import { unixChannel } from "../../../proto/rpc/channel.ts";
import { createClient } from "../../../proto/rpc/client.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { RpcServer, localCaller, sameAccess } from "../../../proto/rpc/server.ts";
import { receiveStack, stackMessages } from "../../../proto/rpc/stack-messages.ts";
import { backupOf } from "../../releases/fixture.ts";
import { RELEASES } from "../../releases/releases.ts";
import { LOCAL, ManagerGroup, never } from "../../support/manager/manager-group.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

const OLDEST = firstReleaseOfLevel(OLDEST_LEVEL);
const TOO_OLD = RELEASES.filter(({ level }) => level < OLDEST_LEVEL);
const REJECTED = {
  code: "FailedPrecondition",
  message: /upgrade every node to .* first, or stop all daemons and upgrade them together$/,
};
const UPDATE = UpdateServiceRequest.create({ id: "s", spec: { name: "web" } });

/** Serves both APIs with this version, and lists the calls that would have had an effect. */
async function daemon(t: TestContext, version: string) {
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-unsupported-"));
  const sockets = { rpc: join(dir, "rpc"), api: join(dir, "api") };
  const calls: string[] = [];
  const { deployStack, listNodes, updateService, updateUser } = ControlService;
  const service = { deployStack, listNodes, updateService, updateUser, version: LocalService.version };
  const handlers: Handlers<typeof service> = {
    version: () => Promise.resolve(VersionResponse.create({ version })),
    listNodes: () => (calls.push("listNodes"), ReadableStream.from([])),
    updateService: () => (calls.push("updateService"), Promise.resolve(UpdateServiceResponse.create())),
    updateUser: () => (calls.push("updateUser"), Promise.resolve(User.create())),
    async *deployStack(requests) {
      await receiveStack(requests);
      calls.push("deployStack");
      yield DeployStackResponse.create();
    },
  };
  const rpc = new RpcServer({ logger: silentLogger, callerOf: localCaller });
  rpc.add(service, handlers, sameAccess(service, ["local"]));
  await rpc.listenUnix(sockets.rpc);
  const api = createServer((_request, response) => response.setHeader("Server", `tsswarm/${version} (linux)`).end());
  await once(api.listen(sockets.api), "listening");
  linkSockets(sockets);
  const { client, close } = openClient({ host: `unix://${sockets.rpc}`, env: {} }, never);
  t.after(async () => {
    close();
    api.close();
    await rpc.close(0);
    rmSync(dir, { recursive: true });
  });
  return { calls, client, socket: sockets.rpc };
}

for (const { version } of TOO_OLD)
  test(`the client sends a daemon of ${version} nothing but the request for its version`, async (t) => {
    const { calls, client } = await daemon(t, version);
    const control = await client.control();
    await assert.rejects(control.updateService(UPDATE, { signal: never }), REJECTED);
    await assert.rejects(Array.fromAsync(control.listNodes({ filters: [] }, { signal: never })), REJECTED);
    await assert.rejects(client.containers(), REJECTED);
    assert.equal((await (await client.local()).version({}, { signal: never })).version, version);
    assert.deepEqual(calls, []);
  });

test("the client works with a daemon of the preceding release", async (t) => {
  const { calls, client } = await daemon(t, OLDEST);
  const control = await client.control();
  await Array.fromAsync(control.listNodes({ filters: [] }, { signal: never }));
  await control.updateService(UPDATE, { signal: never });
  await client.containers();
  assert.deepEqual(calls, ["listNodes", "updateService"]);
});

test("the daemon rejects a client that is too old, by its header or by its request", async (t) => {
  const { calls, socket } = await daemon(t, VERSION);
  const channel = unixChannel(socket);
  t.after(() => channel.close());
  const { path, requestSerialize, responseDeserialize } = ControlService.updateService;
  const errorOf = (request: UpdateServiceRequest, headers: Record<string, string> = {}) =>
    new Promise<string | undefined>((resolve) => {
      const metadata = Metadata.fromHttp2Headers(headers);
      channel.client.makeUnaryRequest(path, requestSerialize, responseDeserialize, request, metadata, (error) =>
        resolve(error?.details),
      );
    });
  const message = `this client runs a tsswarm before ${OLDEST}, and ${VERSION} works only with ${OLDEST} or later: install ${VERSION} where it runs`;
  assert.equal(await errorOf(UPDATE), message);
  for (const level of [String(OLDEST_LEVEL - 1), "nonsense"])
    assert.equal(await errorOf({ ...UPDATE, knowsApparmor: true }, { [LEVEL_HEADER]: level }), message);
  assert.deepEqual(calls, []);
  assert.equal(await errorOf({ ...UPDATE, knowsApparmor: true }), undefined);
  assert.equal(await errorOf({ ...UPDATE, spec: undefined, rollbackTo: 0 }), undefined);
});

/** A client whose calls lack the level, as those of 0.4.0 and its predecessors do. */
function clientWithoutLevel(t: TestContext, socket: string) {
  const channel = unixChannel(socket);
  t.after(() => channel.close());
  t.mock.method(Metadata.prototype, "set", () => undefined);
  return createClient(ControlService, channel);
}

const STACK = StackSpec.create({ name: "shop", networks: [{ name: "shop_default" }], services: [{}] });
const SERVICES = { ...STACK, networks: [] };
const MIGRATION = { noRollback: true, timeoutMs: 60_000 };

test("a client that is too old can neither deploy a stack nor update a user", async (t) => {
  const { calls, socket } = await daemon(t, VERSION);
  const control = clientWithoutLevel(t, socket);
  const deploy = (stack: StackSpec, options: Partial<DeployOptions>) =>
    Array.fromAsync(control.deployStack(stackMessages(stack, options), { signal: never }));
  const updateUser = (request: Partial<UpdateUserRequest>) =>
    control.updateUser({ ...UpdateUserRequest.create(), ...request }, { signal: never });
  const rejected = { code: "FailedPrecondition", message: /^this client runs a tsswarm before .* where it runs$/ };
  await assert.rejects(deploy(STACK, {}), rejected);
  await assert.rejects(deploy(SERVICES, {}), rejected);
  await assert.rejects(deploy(STACK, MIGRATION), rejected);
  await assert.rejects(deploy(SERVICES, { ...MIGRATION, prune: true }), rejected);
  await assert.rejects(updateUser({}), rejected);
  assert.deepEqual(calls, []);

  // What 0.4.0 sends. A source that is too large to store is empty.
  await deploy(STACK, { source: new Uint8Array(0) });
  await deploy(STACK, { dryRun: true });
  await deploy(SERVICES, MIGRATION);
  await updateUser({ replacesQuotas: true, replacesSso: true });
  assert.equal(calls.length, 4);
});

test("this release's client sends its level with single requests and with streams", async (t) => {
  const { calls, client } = await daemon(t, VERSION);
  const control = await client.control();
  // Without the level, these requests would be taken for an older client's.
  await control.updateUser(UpdateUserRequest.create(), { signal: never });
  await Array.fromAsync(control.deployStack(stackMessages(STACK, {}), { signal: never }));
  assert.deepEqual(calls, ["updateUser", "deployStack"]);
});

test("a node that is too old can neither join nor register, and a node accepts no such manager", async () => {
  const group = await ManagerGroup.of(1, { seed: 1 });
  const machine = group.machine("m1");
  const { control } = group.leader();
  const ca = group.handlers(machine, NodeCaService);
  const nobody = { caller: { kind: "anonymous", addr: "10.0.0.99:1" }, signal: never } as const;
  const token = (await group.settle(control.getCluster({}, LOCAL))).rootCa?.joinTokenWorker ?? "";
  const request = { csrPem: Buffer.from((await newKeyAndRequest()).csrPem), token, availability: 0 as const };
  for (const level of [undefined, OLDEST_LEVEL - 1])
    await assert.rejects(group.settle(ca.issueNodeCertificate({ ...request, level }, nobody)), {
      code: "FailedPrecondition",
      message: /on it, then join again$/,
    });
  assert.equal((await group.settle(collectPages(control.listNodes({ filters: [] }, LOCAL)))).nodes.length, 1);
  await group.settle(ca.issueNodeCertificate({ ...request, level: OLDEST_LEVEL }, nobody));

  const register = async (engineVersion: string): Promise<void> => {
    const description = NodeDescription.create({ hostname: "m1", engineVersion });
    const session = group.dispatcher(machine).session({ description, sessionId: "" }, group.asNode(machine));
    const messages = session[Symbol.asyncIterator]();
    await group.settle(messages.next());
    await messages.return?.();
  };
  for (const version of ["", ...TOO_OLD.map((each) => each.version)]) await assert.rejects(register(version), REJECTED);
  await register(OLDEST);

  const root = await group.settle(ca.getRootCaCertificate({}, nobody));
  checkManagerRelease("m1", root);
  assert.throws(() => checkManagerRelease("m1", { certificatePem: root.certificatePem }), REJECTED);
  await group.close();
});

for (const { commit, version } of TOO_OLD)
  test(`the first write to the state of ${version} locks that release out, but not the preceding one`, async () => {
    const { index, state } = await decodeBackup(Readable.from([backupOf(commit)]));
    const store = draftStore(new ManualClock(), { bytes: state, index });
    await store.update((tx) => tx.nodes.update(tx.nodes.all()[0]));
    assert.equal(store.view().clusters.all()[0]?.needsLevel, OLDEST_LEVEL);
    assert.equal(levelOfStored(Buffer.concat([...store.save()])), OLDEST_LEVEL);
  });
