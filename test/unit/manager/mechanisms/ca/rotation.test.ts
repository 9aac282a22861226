// Tests the phases of a root CA rotation in a group of managers, and the keys with which a node may renew.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { newKeyAndRequest } from "../../../../../agent/identity/csr.ts";
import { Authority, createRoot } from "../../../../../manager/mechanisms/ca/authority.ts";
import { Manager } from "../../../../../manager/app/manager.ts";
import { storageOptions } from "../../../../../manager/app/startup/member-storage.ts";
import { RaftStorage } from "../../../../../manager/persistence/replication/storage/raft-storage.ts";
import { CheckClusterRequest } from "../../../../../proto/gen/readiness.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { sha256Hex } from "../../../../../proto/base/sha256.ts";
import { RootRotation_Phase as Phase } from "../../../../../proto/gen/ca-rotation.ts";
import { UpdateClusterRequest } from "../../../../../proto/gen/control.ts";
import { NodeDescription } from "../../../../../proto/gen/objects.ts";
import { NodeRole, NodeSpec_Availability } from "../../../../../proto/gen/specs.ts";
import { parseJoinToken } from "../../../../../proto/model/join-token.ts";
import { VERSION } from "../../../../../proto/model/levels.ts";
import { LOCAL, ManagerGroup, never } from "../../../../support/manager/manager-group.ts";
import { ANONYMOUS, type Held, RotatingGroup } from "../../../../support/manager/rotating-group.ts";

const PHASES = [Phase.TRUST, Phase.ISSUE, Phase.RETIRE];
const REPLACED = { code: "PermissionDenied", message: /has replaced this key/ };

async function open(
  t: TestContext,
  managers = 1,
): Promise<{ group: ManagerGroup; nodes: RotatingGroup; worker: Held }> {
  // A supplied root is tried in a TLS handshake, which checks certificates against the real date.
  const group = await ManagerGroup.of(managers, { seed: 1, startMs: Date.now() - 86_400_000 });
  t.after(() => group.close());
  const nodes = await RotatingGroup.over(group);
  return { group, nodes, worker: await nodes.join() };
}

/** Takes a backup. The returned function replaces the group's only manager with one restored from it. */
async function backUp(group: ManagerGroup): Promise<() => Promise<void>> {
  const chunks = await Array.fromAsync(group.leader().backup(never, "sesame"));
  return async () => {
    group.kill(group.machine("m1"));
    const machine = group.addMachine();
    machine.nodeId = "r".repeat(25);
    const { csrPem } = await newKeyAndRequest();
    const request = { nodeId: machine.nodeId, availability: NodeSpec_Availability.ACTIVE, csrPem };
    const restoring = Manager.restore(
      group.options(machine),
      { ...request, backup: ReadableStream.from(chunks), passphrase: "sesame" },
      never,
    );
    group.run(machine, (await restoring).manager);
    await group.until("it leads", () => group.leading !== undefined);
  };
}

async function register(group: ManagerGroup, nodes: RotatingGroup, node: Held, engineVersion: string): Promise<void> {
  const description = NodeDescription.create({ hostname: "w1", engineVersion, rejoinHash: sha256Hex("secret") });
  const dispatcher = group.dispatcher(group.leading ?? assert.fail());
  const session = dispatcher.session({ description, sessionId: "" }, nodes.as(node))[Symbol.asyncIterator]();
  await group.settle(session.next());
  await session.return?.();
}

test("each phase waits for every node, and survives a new leader, a join and a promotion", async (t) => {
  const { group, nodes, worker } = await open(t, 3);
  const before = await nodes.rootCa();
  const started = await nodes.start();
  assert.equal(started.rotation?.caKeyPem.length, 0);
  await assert.rejects(nodes.join({ token: before.joinTokenWorker }), /invalid join token/);
  for (const phase of PHASES) {
    await nodes.follow(worker.nodeId);
    const leader = group.leading ?? assert.fail();
    group.kill(leader);
    await group.until("another leads", () => group.leading !== undefined);
    await group.restart(leader);
    const joined = await nodes.join();
    assert.equal(joined.issuerDigest, phase === Phase.TRUST ? before.caDigest : started.rotation.caDigest);
    for (const role of [NodeRole.MANAGER, NodeRole.WORKER]) await group.setRole(group.leader(), { ...joined, role });
    await group.clock.advance(1_000);
    assert.equal((await nodes.rootCa()).rotation?.phase, phase);
    await nodes.follow();
  }
  const after = await nodes.rootCa();
  assert.deepEqual([after.rotation, after.caDigest], [undefined, started.rotation.caDigest]);
  assert.equal(parseJoinToken(after.joinTokenManager).caDigest, after.caDigest);
  await assert.rejects(nodes.join({ token: started.joinTokenWorker }), /invalid join token/);
  await nodes.join();
});

test("removing an absent node lets the rotation go on, and asking again starts no other", async (t) => {
  const { group, nodes, worker } = await open(t);
  const { rotation } = await nodes.start();
  await nodes.follow(worker.nodeId);
  assert.deepEqual((await nodes.start()).rotation, rotation);
  const { certPem, keyPem } = await createRoot({ clock: group.clock, random: seededRandom(2) });
  await assert.rejects(
    nodes.start({ caCertPem: certPem, caKeyPem: keyPem }),
    /rotation to another root is in progress/,
  );
  await group.settle(group.leader().control.removeNode({ ref: worker.nodeId, force: true }, LOCAL));
  await group.clock.advance(100);
  assert.equal((await nodes.rootCa()).rotation?.phase, Phase.ISSUE);
});

test("an expired certificate renews into the new root, but not once its root is dropped", async (t) => {
  const { nodes, worker } = await open(t);
  const certificate = worker.certificate.raw.toString("base64");
  const expired = { caller: { kind: "expired", certificate, addr: "10.0.0.99:1" }, signal: never } as const;
  const { rotation } = await nodes.start();
  await nodes.follow();
  const renewed = await nodes.renew(worker, expired);
  assert.equal(renewed.issuerDigest, rotation?.caDigest);
  nodes.held.set(worker.nodeId, renewed);
  await nodes.follow();
  await assert.rejects(nodes.renew(worker, expired), { code: "Unauthenticated" });
});

test("the old root with an unrecorded key neither renews, reports, forwards nor controls", async (t) => {
  const { group, nodes, worker } = await open(t);
  const old = await createRoot({ clock: group.clock, random: seededRandom(2) });
  await nodes.start({ caCertPem: old.certPem, caKeyPem: old.keyPem });
  for (const _ of PHASES) await nodes.follow();
  await nodes.start();
  await nodes.follow();
  const authority = await Authority.open({ clock: group.clock, random: seededRandom(3) }, old);
  const subject = { nodeId: worker.nodeId, role: "worker", clusterId: group.clusterId, expiryMs: -1_000 } as const;
  const { certPem, keyHash } = await authority.issue((await newKeyAndRequest()).csrPem, subject);
  const certificate = certPem.replaceAll(/-----.*-----|\n/g, "");
  const expired = { caller: { kind: "expired", certificate, addr: "10.0.0.99:1" }, signal: never } as const;
  await assert.rejects(nodes.renew(worker, expired), REPLACED);
  await assert.rejects(nodes.renew({ ...worker, keyHash }), REPLACED);
  await assert.rejects(nodes.report({ ...worker, keyHash }), REPLACED);
  const { nodeId } = group.machine("m1");
  const real = nodes.held.get(worker.nodeId) ?? assert.fail();
  await assert.rejects(
    nodes.renew(real, { ...nodes.as(real), forwardedBy: nodeId, forwarderKeyHash: keyHash }),
    REPLACED,
  );
  await assert.rejects(
    group.settle(group.leader().control.getCluster({}, nodes.as({ nodeId, keyHash }, "manager"))),
    REPLACED,
  );
});

test("a key renews until the node uses a later one, whichever responses and reports are lost or late", async (t) => {
  const { nodes, worker } = await open(t);
  for (let lost = 0; lost < 6; lost++) await nodes.renew(worker);
  const stored = await nodes.renew(worker);
  // An abandoned request and a report from before the renewal arrive late.
  await nodes.renew(worker);
  await nodes.report(worker);
  await nodes.report(stored);
  await assert.rejects(nodes.renew(worker), REPLACED);
  // A node before 0.3.0 sends no reports.
  await nodes.renew(await nodes.renew(stored));
  await assert.rejects(nodes.renew(stored), REPLACED);
});

test("a forced new cluster accepts a key that it has no record of, and then only that one", async (t) => {
  const { group, nodes, worker } = await open(t, 2);
  const machine = group.machine("m1");
  for (const each of group.machines) group.kill(each);
  group.run(machine, await group.settle(Manager.forceNewCluster(group.options(machine), never)));
  await group.until("it leads", () => group.leading !== undefined);
  await nodes.renew({ ...worker, keyHash: "later" });
  await assert.rejects(nodes.renew(worker), REPLACED);
});

for (const phase of PHASES)
  test(`a backup from phase ${phase} restores, and the rotation finishes with a node that has renewed since`, async (t) => {
    const { group, nodes, worker } = await open(t);
    const { rotation } = await nodes.start();
    for (let done = 0; done < phase; done++) await nodes.follow();
    const restore = await backUp(group);
    const renewed = await nodes.renew(nodes.held.get(worker.nodeId) ?? assert.fail());
    await nodes.report(renewed);
    await restore();
    const { control } = group.leader();
    assert.equal((await nodes.rootCa()).rotation?.phase, phase);
    await group.settle(control.removeNode({ ref: group.machine("m1").nodeId, force: true }, LOCAL));
    const self = await group.settle(control.getNode({ ref: group.leader().nodeId }, LOCAL));
    nodes.held.set(self.id, await nodes.renew({ nodeId: self.id, keyHash: self.certificate?.keyHashes[0] ?? "" }));
    nodes.held.set(worker.nodeId, renewed);
    for (const _ of PHASES) await nodes.follow();
    const after = await nodes.rootCa();
    assert.deepEqual([after.rotation, after.caDigest], [undefined, rotation?.caDigest]);
  });

test("a token and its secret get a node its own ID only between a restore and its next connection", async (t) => {
  const { group, nodes, worker } = await open(t);
  const { csrPem } = await newKeyAndRequest();
  const { joinTokenWorker: token } = await nodes.rootCa();
  const request = {
    csrPem: Buffer.from(csrPem),
    token,
    nodeId: worker.nodeId,
    clusterId: group.clusterId,
    secret: "secret",
  };
  await register(group, nodes, worker, VERSION);
  const rejoin = (changed = {}): Promise<{ readonly nodeId: string; readonly role: NodeRole }> =>
    group.settle(nodes.ca.rejoinNode({ ...request, ...changed }, ANONYMOUS));
  await assert.rejects(rejoin(), /only a node that has not connected since a restore/);
  await (
    await backUp(group)
  )();
  await assert.rejects(rejoin({ token: `${token}x` }), /invalid join token/);
  await assert.rejects(rejoin({ clusterId: "other" }), /for another cluster/);
  await assert.rejects(rejoin({ nodeId: "other" }), /joined after the restored backup/);
  for (const secret of ["", "other", sha256Hex("secret")]) await assert.rejects(rejoin({ secret }), /rejoin secret/);
  await group.setRole(group.leader(), { ...worker, role: NodeRole.MANAGER });
  await assert.rejects(rejoin(), /demote it first/);
  await group.setRole(group.leader(), { ...worker, role: NodeRole.WORKER });
  await group.clock.advance(1_000);
  // The backup has no hash for the lost manager, which never registered.
  assert.equal((await rejoin({ nodeId: group.machine("m1").nodeId, secret: "" })).role, NodeRole.WORKER);
  for (const _ of ["lost", "received"]) assert.equal((await rejoin()).nodeId, worker.nodeId);
  await register(group, nodes, worker, VERSION);
  await assert.rejects(rejoin(), /only a node that has not connected since a restore/);
});

test("a former manager is listed, and its removal warns about the CA key, until the root is replaced", async (t) => {
  const { group, nodes } = await open(t, 3);
  const former = group.followers();
  for (const machine of former) {
    await group.setRole(group.leader(), { nodeId: machine.nodeId, role: NodeRole.WORKER });
    await group.until("it is removed", () => machine.manager?.removed.aborted === true);
    group.kill(machine);
    await group.clock.advance(1_000);
  }
  const remove = async (at: number): Promise<string> =>
    (
      await group.settle(group.leader().control.removeNode({ ref: former[at]?.nodeId ?? "", force: true }, LOCAL))
    ).warnings.join();
  assert.match(await remove(0), /had the root CA's key.*swarm ca --rotate/);
  const listed = async (): Promise<number> => {
    const { risks } = await group.settle(group.leader().control.checkCluster(CheckClusterRequest.create(), LOCAL));
    return risks.filter(({ id }) => id.startsWith("former-manager/")).length;
  };
  assert.equal(await listed(), 2);
  await nodes.start();
  for (const _ of PHASES) await nodes.follow();
  assert.equal(await listed(), 0);
  assert.equal(await remove(1), "");
});

test("the old key leaves the log and snapshots, also if the manager crashes before it is removed", async (t) => {
  const { group, nodes } = await open(t);
  const machine = group.machine("m1");
  const old = await createRoot({ clock: group.clock, random: seededRandom(2) });
  await nodes.start({ caCertPem: old.certPem, caKeyPem: old.keyPem });
  for (const _ of PHASES) await nodes.follow();
  const isStored = async (): Promise<boolean> => {
    group.kill(machine);
    const storage =
      (await group.settle(RaftStorage.open(storageOptions(group.options(machine)), never))) ?? assert.fail();
    const entries = storage.entries(storage.firstIndex(), storage.lastIndex() + 1, Infinity);
    const snapshot = await group.settle(storage.loadSnapshot());
    await group.settle(storage.close());
    await group.restart(machine);
    await group.until("it leads", () => group.leading !== undefined);
    const parts = [
      ...(typeof entries === "string" ? assert.fail(entries) : entries).map(({ data }) => data),
      snapshot?.bytes,
    ];
    return parts.some((bytes) => Buffer.from(bytes ?? []).includes(old.keyPem));
  };
  const purge = (renew: () => Promise<void>): void =>
    void group
      .leader()
      .purgeOldRoots(renew, machine.stop.signal)
      .catch(() => undefined);
  purge(() => Promise.reject(new Error("no quorum")));
  await nodes.start();
  for (const _ of PHASES) await nodes.follow();
  assert.equal(await isStored(), true);
  purge(async () => {
    await group.leader().control.updateCluster(await anyWrite(group), LOCAL);
  });
  await group.clock.advance(3_000);
  assert.equal(await isStored(), false);
});

async function anyWrite(group: ManagerGroup): Promise<UpdateClusterRequest> {
  const { meta } = await group.leader().control.getCluster({}, LOCAL);
  return UpdateClusterRequest.create({ version: meta?.version ?? 0, rotateWorkerToken: true });
}

test("the current certificate without a key sets the counter, and keeps the root and the tokens", async (t) => {
  const { nodes } = await open(t);
  const before = await nodes.rootCa();
  const after = await nodes.start({ caCertPem: Buffer.from(before.caCertPem).toString(), forceRotate: 6 });
  assert.deepEqual(after, { ...before, forceRotate: 6 });
});
