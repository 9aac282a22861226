// Tests creating, rotating, updating and removing users on complete managers, and what a recovery does to them.

import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { Readable } from "node:stream";
import { type TestContext, test } from "node:test";
import { newKeyAndRequest } from "../../../../../agent/identity/csr.ts";
import { Manager } from "../../../../../manager/app/manager.ts";
import { NodeRole, NodeSpec_Availability } from "../../../../../proto/gen/specs.ts";
import { UserSpec } from "../../../../../proto/gen/users.ts";
import { LOCAL, ManagerGroup, never } from "../../../../support/manager/manager-group.ts";
import {
  type TestUser,
  type UserSetup,
  createTestUser,
  newUserKey,
  rotateTestUser,
} from "../../../../support/manager/users.ts";

const DAY_MS = 86_400_000;
const ANN: UserSetup = { name: "ann", role: "admin" };
const BOB: UserSetup = { name: "bob", role: "viewer" };

/** Calls go to the last manager, which forwards them if there are several. */
class Cluster {
  readonly group: ManagerGroup;

  constructor(group: ManagerGroup) {
    this.group = group;
  }

  static async open(t: TestContext, count = 1): Promise<Cluster> {
    const group = await ManagerGroup.of(count, { seed: 1 });
    t.after(() => group.close());
    return new Cluster(group);
  }

  get manager(): Manager {
    return this.group.managerOf(`m${this.group.machines.length}`);
  }

  create(setup: UserSetup): Promise<TestUser> {
    return this.group.settle(createTestUser(this.manager.control, setup));
  }

  rotate(request: Parameters<typeof rotateTestUser>[1], by?: TestUser): Promise<TestUser> {
    return this.group.settle(rotateTestUser(this.manager.control, request, by?.context));
  }

  remove(ref: string): Promise<unknown> {
    return this.group.settle(this.manager.control.removeUser({ ref }, LOCAL));
  }

  async suspend(ref: string, suspended: boolean): Promise<void> {
    const { control } = this.manager;
    const { meta, spec } = await this.group.settle(control.getUser({ ref }, LOCAL));
    await this.group.settle(control.updateUser({ ref, version: meta?.version ?? 0, spec, suspended }, LOCAL));
  }

  authenticate({ keyHash }: TestUser): Promise<unknown> {
    return this.group.settle(this.manager.users.authenticate(keyHash, never));
  }

  async unconfirmed(): Promise<readonly string[]> {
    return (await this.group.settle(this.manager.control.getRestore({}, LOCAL))).unconfirmedUsers;
  }
}

test("the first users share one CA, which is separate from the nodes' and lasts until the last user is removed", async (t) => {
  const cluster = await Cluster.open(t, 2);
  const { group, manager } = cluster;
  assert.equal(await manager.users.serverIdentity([]), undefined);
  const { control } = manager;
  const endpoints = ["Swarm.Example.com", "[2001:DB8:0::1]:443"];
  const [ann, bob] = await group.settle(
    Promise.all([createTestUser(control, ANN), createTestUser(control, { ...BOB, endpoints })]),
  );
  assert.equal(ann.identity.caPem, bob.identity.caPem);
  assert.notEqual(ann.identity.caPem, group.made?.caCertificatePem);
  assert.deepEqual(ann.file.endpoints.toSorted(), ["tcp://10.0.0.1:2377", "tcp://10.0.0.2:2377"]);
  assert.deepEqual(bob.file.endpoints, ["tcp://swarm.example.com:2377", "tcp://[2001:db8::1]:443"]);

  await cluster.authenticate(bob);
  const server = await manager.users.serverIdentity(["10.0.0.2"]);
  assert.equal(await manager.users.serverIdentity(["10.0.0.2"]), server);
  assert.equal(
    new X509Certificate(server?.certPem ?? "").subjectAltName,
    "IP Address:10.0.0.2, IP Address:2001:DB8:0:0:0:0:0:1, DNS:swarm.example.com, DNS:tsswarm-manager",
  );

  await cluster.remove("bob");
  assert.equal((await cluster.create(BOB)).identity.caPem, ann.identity.caPem);
  await assert.rejects(cluster.authenticate(bob), { code: "Unauthenticated" });
  for (const name of ["ann", "bob"]) await cluster.remove(name);
  const again = await cluster.create(ANN);
  await cluster.authenticate(again);
  assert.notEqual(again.identity.caPem, ann.identity.caPem);
  assert.equal((await manager.users.serverIdentity(["10.0.0.2"]))?.caPem, again.identity.caPem);
});

test("a rotation revokes at once or after its grace period, which never extends a credential", async (t) => {
  const cluster = await Cluster.open(t);
  const first = await cluster.create({ ...ANN, lifetimeMs: DAY_MS });
  const second = await cluster.rotate({ ref: "ann" });
  await assert.rejects(cluster.authenticate(first), /rotated/);
  assert.equal(second.user.credentials[0]?.lifetimeMs, DAY_MS);
  const third = await cluster.rotate({ ref: "ann", graceMs: 30 * DAY_MS });
  assert.deepEqual(third.user.credentials[1], second.user.credentials[0]);
  await cluster.rotate({ ref: "ann", graceMs: DAY_MS });
  const fifth = await cluster.rotate({ ref: "ann", graceMs: 20_000 });
  await assert.rejects(cluster.rotate({ ref: "ann", graceMs: DAY_MS }), /rotate without --grace/);
  await cluster.authenticate(second);
  await cluster.group.clock.advance(20_000);
  await assert.rejects(cluster.authenticate(second), /expired/);
  await cluster.authenticate(fifth);
});

test("only admins manage users, and they cannot lock themselves out by a rotation", async (t) => {
  const cluster = await Cluster.open(t);
  const [ann, bob] = [await cluster.create(ANN), await cluster.create(BOB)];
  await assert.rejects(cluster.rotate({ ref: "bob", graceMs: DAY_MS }, bob), { code: "PermissionDenied" });
  await assert.rejects(cluster.rotate({ ref: "ann" }, ann), /needs --grace/);
  await cluster.rotate({ ref: "ann", graceMs: 60_000 }, ann);
  const self = await cluster.group.settle(cluster.manager.control.getCurrentUser({}, ann.context));
  assert.equal(self.id, ann.user.id);
});

test("rejects a taken name or key, an ID prefix, a stale version, a new name and periods out of range", async (t) => {
  const cluster = await Cluster.open(t);
  const { group, manager } = cluster;
  const { id, meta, spec } = (await cluster.create(ANN)).user;
  await assert.rejects(cluster.create(ANN), /already exists; `tsswarm user rotate ann`/);
  await assert.rejects(cluster.remove(id.slice(0, 8)), { code: "NotFound" });
  for (const lifetimeMs of [-1, 999, 731 * DAY_MS])
    await assert.rejects(cluster.create({ ...BOB, lifetimeMs }), /730d/);
  for (const graceMs of [-1, 31 * DAY_MS]) await assert.rejects(cluster.rotate({ ref: "ann", graceMs }), /30d/);
  const update = (request: { version: number; spec: UserSpec }): Promise<unknown> =>
    group.settle(manager.control.updateUser({ ref: id, ...request }, LOCAL));
  await assert.rejects(update({ version: meta.version - 1, spec }), { code: "OutOfSequence" });
  await assert.rejects(update({ version: meta.version, spec: { ...spec, name: "eve" } }), /cannot be renamed/);
  const credential = { publicKey: newUserKey().publicKey, lifetimeMs: 0 };
  const create = (name: string): Promise<unknown> =>
    group.settle(manager.control.createUser({ spec: UserSpec.create({ name }), credential }, LOCAL));
  await create("cat");
  await assert.rejects(create("dan"), /key is already in use/);
});

test("events and diff name each change's author, and nothing shows the CA's key", async (t) => {
  const cluster = await Cluster.open(t);
  const { group, manager } = cluster;
  const ann = await cluster.create(ANN);
  await cluster.create(BOB);
  await cluster.rotate({ ref: "bob" }, ann);
  await cluster.remove("bob");
  await group.clock.advance(5_000);

  const events = await group.settle(Array.fromAsync(manager.events().past({ sinceMs: 0, untilMs: Infinity }, never)));
  const ofUsers = events.flatMap((event) =>
    "type" in event && event.type.startsWith("user")
      ? [`${event.action} ${event.attributes["name"]} ${event.attributes["by"]?.split(" ")[0]}`]
      : [],
  );
  assert.deepEqual(ofUsers, ["create ann root", "create bob root", "update bob ann", "remove bob root"]);
  const pages = await group.settle(Array.fromAsync(manager.queries.diffPast({ sinceMs: 0 }, LOCAL)));
  const objects = pages.flatMap((page) => page.objects);
  assert.deepEqual(
    objects.filter(({ type }) => type.startsWith("user")).map(({ change, name }) => `${name} ${change}`),
    ["ann added", "bob added and removed"],
  );
  const past = await group.settle(manager.history.stateAt(group.clock.now(), never));
  assert.deepEqual(
    past.userCas.all().map(({ keyPem }) => keyPem),
    [""],
  );
  const stream = manager.control.watch({ kinds: [], serviceId: "", includePresent: true }, LOCAL);
  const watch = stream[Symbol.asyncIterator]();
  const present = JSON.stringify(await group.settle(watch.next()));
  await watch.return?.();
  assert.match(present, /"ann"/);
  assert.doesNotMatch(present, /PRIVATE KEY|userCa/);
});

for (const apply of [false, true])
  test(`a restore ${apply ? "with" : "without"} --apply suspends users until each is confirmed`, async (t) => {
    const lost = await Cluster.open(t);
    const [ann, bob] = [await lost.create(ANN), await lost.create(BOB)];
    await lost.create({ name: "cat", role: "viewer" });
    await lost.suspend("cat", true);
    const backup = Readable.from(await Array.fromAsync(lost.manager.backup(never, "sesame")));

    const group = new ManagerGroup({ seed: 2 });
    t.after(() => group.close());
    const machine = Object.assign(group.addMachine(), { nodeId: "fresh".padEnd(25, "0") });
    const { csrPem } = await newKeyAndRequest();
    const request = {
      backup,
      passphrase: "sesame",
      apply,
      csrPem,
      nodeId: machine.nodeId,
      availability: NodeSpec_Availability.ACTIVE,
    };
    group.run(machine, (await Manager.restore(group.options(machine), request, never)).manager);
    const cluster = new Cluster(group);
    assert.deepEqual(await cluster.unconfirmed(), ["ann", "bob"]);
    await cluster.suspend("ann", false);
    await cluster.authenticate(ann);
    await assert.rejects(cluster.authenticate(bob), /suspended/);
    assert.deepEqual(await cluster.unconfirmed(), ["bob"]);
    assert.equal((await cluster.manager.users.serverIdentity([]))?.caPem, ann.identity.caPem);
  });

test("a forced new cluster does not revive a user whose removal it missed", async (t) => {
  const cluster = await Cluster.open(t, 3);
  const { group } = cluster;
  const machine = group.machine("m3");
  const force = async (): Promise<void> => {
    group.kill(machine);
    group.run(machine, await group.settle(Manager.forceNewCluster(group.options(machine), never)));
  };
  const [ann, bob] = [await cluster.create(ANN), await cluster.create(BOB)];
  await cluster.authenticate(bob);
  group.cutOff(machine);
  await group.settle(group.managerOf("m1").control.removeUser({ ref: "bob" }, LOCAL));
  for (const name of ["m1", "m2"]) group.kill(group.machine(name));
  await force();
  await assert.rejects(cluster.authenticate(bob), /suspended/);
  assert.deepEqual(await cluster.unconfirmed(), ["ann", "bob"]);

  // The only manager has missed nothing.
  await cluster.suspend("ann", false);
  await force();
  await cluster.authenticate(ann);
  assert.deepEqual(await cluster.unconfirmed(), ["bob"]);
});

test("a forced new cluster does not revive a join token whose revocation it missed", async (t) => {
  const cluster = await Cluster.open(t, 3);
  const { group } = cluster;
  const machine = group.machine("m3");
  const request = { role: NodeRole.MANAGER, lifetimeMs: DAY_MS, usesMax: 0, labels: {} };
  const { token } = await group.settle(cluster.manager.control.createJoinToken(request, LOCAL));
  await group.settle(cluster.manager.hasMajority(never));
  group.cutOff(machine);
  await group.settle(group.managerOf("m1").control.revokeJoinToken({ ref: token }, LOCAL));
  for (const each of group.machines) group.kill(each);
  group.run(machine, await group.settle(Manager.forceNewCluster(group.options(machine), never)));
  const { tokens } = await group.settle(cluster.manager.control.listJoinTokens({}, LOCAL));
  assert.deepEqual(
    tokens.map(({ revokedBy }) => revokedBy),
    ["a forced new cluster"],
  );
});
