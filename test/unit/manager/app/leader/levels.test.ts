// Tests format levels in a group with managers of two releases. New data is stored only once all managers support it,
// and an older manager then receives nothing that it would misread.

import assert from "node:assert/strict";
import { test } from "node:test";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { StoreChanges } from "../../../../../proto/gen/control.ts";
import { Cluster, Node, RegistryCredential, Service } from "../../../../../proto/gen/objects.ts";
import type { Feature } from "../../../../../proto/model/feature-finder.ts";
import {
  LEVEL,
  VERSION,
  OLDEST_LEVEL,
  type ReleaseInfo,
  firstReleaseOfLevel,
  releaseOfVersion,
} from "../../../../../proto/model/levels.ts";
import {
  normalizeCluster,
  normalizeNode,
  normalizeRegistryCredential,
  normalizeService,
} from "../../../../../proto/model/objects.ts";
import { decodeStored, encodeStored } from "../../../../../proto/model/stored-changes.ts";
import { membershipHandlers } from "../../../../../manager/lifecycle/membership/handlers.ts";
import type { Store } from "../../../../../manager/persistence/store/store.ts";
import { type GroupMember, LogGroup } from "../../../../support/raft/log-group.ts";

const EMPTY = RegistryCredential.create();
const OLD = releaseOfVersion(firstReleaseOfLevel(OLDEST_LEVEL));
const NEEDS = `needs every manager at tsswarm ${firstReleaseOfLevel(LEVEL)} or later`;

/** A stand-in for a field added at this level. The preceding release does know it, but no code here depends on that. */
const HOSTNAME: Feature = {
  level: LEVEL,
  what: "service create --hostname",
  otherwise: "refuse",
  fields: ["TaskSpec.container.hostname"],
};
const REASON: Feature = {
  level: LEVEL,
  what: "a node's reason",
  otherwise: "leave out",
  fields: ["Node.status.message"],
};
const CREDENTIALS: Feature = { level: LEVEL, what: "a login", otherwise: "refuse", fields: ["RegistryCredential"] };
/** A feature that every service in these tests uses. */
const IMAGE: Feature = {
  level: LEVEL,
  what: "an image",
  otherwise: "leave out at first",
  fields: ["TaskSpec.container.image"],
};

function service(id: string, hostname: string): ReturnType<typeof normalizeService> {
  const plain = normalizeService(Service.create({ id }));
  const { task } = plain.spec;
  return { ...plain, spec: { ...plain.spec, task: { ...task, container: { ...task.container, hostname } } } };
}

async function mixedGroup(
  seed: number,
  features: readonly Feature[] = [HOSTNAME, REASON],
): Promise<{ group: LogGroup; lead: GroupMember; old: GroupMember }> {
  const group = await LogGroup.of(3, { seed, features });
  const lead = group.lead();
  await group.settle(lead.store.update((tx) => tx.clusters.create(normalizeCluster(Cluster.create({ id: "c" })))));
  const [follower] = group.followers;
  assert.ok(follower !== undefined);
  return { group, lead, old: await group.restart(group.kill(follower.self.raftId), OLD) };
}

function add(store: Store, id: string, hostname: string): Promise<void> {
  return store.update((tx) => tx.services.create(service(id, hostname)));
}

function join(group: LogGroup, { self }: GroupMember, program: ReleaseInfo | undefined): Promise<unknown> {
  const { clock } = group;
  const { log, store } = group.lead();
  const probe = (): never => assert.fail("it is refused before that");
  const members = membershipHandlers({ store, log, clock, logger: silentLogger, probe, joining: new Set() });
  const { addr, nodeId } = self;
  const caller = { kind: "node", nodeId, role: "manager", clusterId: "c", addr } as const;
  return members.join({ addr, raftId: 0, program }, { caller, signal: group.never });
}

test("a feature that an older manager lacks is rejected by name until it is upgraded, and everything else works", async () => {
  const { group, lead, old } = await mixedGroup(1);
  const node = normalizeNode(
    Node.create({ id: old.self.nodeId, description: { hostname: "m2", engineVersion: OLD.version } }),
  );
  await group.settle(lead.store.update((tx) => tx.nodes.create({ ...node, status: { ...node.status, message: "x" } })));
  assert.equal(lead.store.view().nodes.get(node.id)?.status.message, "", "an improvement is left out");
  await group.settle(add(lead.store, "plain", ""));
  await assert.rejects(group.settle(add(lead.store, "new", "h")), {
    code: "FailedPrecondition",
    message: `service create --hostname ${NEEDS}; m2 runs ${OLD.version}: upgrade it first`,
  });
  assert.equal(lead.store.needsLevel, OLDEST_LEVEL);
  await group.until("the older one follows", () => old.store.version === lead.store.version);
  const upgraded = await group.restart(group.kill(old.self.raftId));
  await group.settle(add(group.lead().store, "new", "h"));
  assert.equal(group.lead().store.needsLevel, LEVEL);
  await group.until("all have it", () => upgraded.store.view().services.get("new") !== undefined);
  await group.close();
});

test("initially omitted data is stored, and prevents a downgrade, once every manager supports it", async () => {
  const { group, lead, old } = await mixedGroup(5, [IMAGE]);
  const { task } = service("", "").spec;
  const withImage = (id: string): ReturnType<typeof normalizeService> =>
    normalizeService(
      Service.create({ id, spec: { task: { ...task, container: { ...task.container, image: "web" } } } }),
    );
  const imageOf = async (store: Store, id: string): Promise<string | undefined> => {
    await group.settle(store.update((tx) => tx.services.create(withImage(id))));
    return store.view().services.get(id)?.spec.task.container.image;
  };
  assert.equal(await imageOf(lead.store, "before"), "");
  assert.equal(lead.store.needsLevel, OLDEST_LEVEL);
  await group.restart(group.kill(old.self.raftId));
  assert.equal(await imageOf(group.lead().store, "after"), "web");
  assert.equal(group.lead().store.needsLevel, LEVEL);
  await group.close();
});

test("a manager before the preceding release can neither follow nor join", async () => {
  const { group, old } = await mixedGroup(7);
  const program = releaseOfVersion(firstReleaseOfLevel(OLDEST_LEVEL - 1));
  const outcast = await group.restart(group.kill(old.self.raftId), program);
  const before = outcast.store.version;
  await group.clock.advance(5_000);
  assert.equal(await group.write(group.lead()), "committed");
  assert.equal(outcast.store.version, before);
  await assert.rejects(join(group, outcast, program), {
    code: "FailedPrecondition",
    message: /upgrade them together$/,
  });
  await assert.rejects(join(group, outcast, undefined), { message: /^this manager runs tsswarm 0\.1\.0, and / });
  await group.close();
});

test("an object kind that an older manager does not know is rejected until that manager is upgraded", async () => {
  const { group, lead, old } = await mixedGroup(6, [CREDENTIALS]);
  const keep = (store: Store): Promise<void> =>
    group.settle(
      store.update((tx) => tx.registryCredentials.create(normalizeRegistryCredential({ ...EMPTY, id: "r" }))),
    );
  await assert.rejects(keep(lead.store), {
    code: "FailedPrecondition",
    message: new RegExp(`^a login ${NEEDS}; `),
  });
  await group.restart(group.kill(old.self.raftId));
  await keep(group.lead().store);
  assert.equal(group.lead().store.needsLevel, LEVEL);
  await group.close();
});

test("a new leader uses an absent manager's stored version, and assumes the first release if there is none", async () => {
  const { group, lead, old } = await mixedGroup(2);
  group.kill(old.self.raftId);
  await group.settle(lead.log.transferLeadership(undefined, group.never));
  await group.until("another one leads", () => group.leader !== undefined && group.leader !== lead);
  const { store } = group.lead();
  await assert.rejects(group.settle(add(store, "new", "h")), { message: /10\.0\.0\.\d:2377 runs an older version/ });
  const stored = { id: old.self.nodeId, description: { hostname: "m2", engineVersion: VERSION } };
  await group.settle(store.update((tx) => tx.nodes.create(normalizeNode(Node.create(stored)))));
  await group.settle(add(store, "new", "h"));
  await group.close();
});

test("a manager downgraded after new data was stored follows no leader until it is upgraded again", async () => {
  const { group, old } = await mixedGroup(3);
  const absent = group.kill((await group.restart(group.kill(old.self.raftId))).self.raftId);
  await group.settle(add(group.lead().store, "new", "h"));
  // Compact the log, so that the manager would have to catch up from a snapshot.
  for (let count = 0; count < 120; count += 1) assert.equal(await group.write(group.lead()), "committed");
  await assert.rejects(join(group, absent, OLD), {
    code: "FailedPrecondition",
    message: `this cluster's state requires tsswarm ${firstReleaseOfLevel(LEVEL)} or later, but this manager runs ${OLD.version}: install ${VERSION} on it`,
  });
  const back = await group.restart(absent, OLD);
  const before = back.store.version;
  await group.clock.advance(5_000);
  assert.equal(await group.write(group.lead()), "committed");
  assert.equal(back.store.version, before);
  assert.notEqual(back.log.status().role, "leader");
  const upgraded = await group.restart(group.kill(back.self.raftId));
  await group.until("it has caught up", () => upgraded.store.version === group.lead().store.version);
  await group.close();
});

test("two managers downgraded while new data is in flight continue without it", async () => {
  const { group, lead, old } = await mixedGroup(4);
  await group.restart(group.kill(old.self.raftId));
  await group.until("all are heard", () => lead.log.members().every((member) => member.reachable));
  const killed = group.followers.map((member) => group.kill(member.self.raftId));
  const fate = add(lead.store, "new", "h").then(
    () => "committed",
    () => "lost",
  );
  await group.clock.advance(20);
  for (const member of killed) await group.restart(member, OLD);
  assert.equal(await group.settle(fate), "lost");
  await group.until("they lead by themselves", () => group.leader !== undefined && group.leader !== lead);
  assert.equal(await group.write(group.lead()), "committed");
  await group.until("the third one follows", () => lead.store.version === group.lead().store.version);
  assert.equal(lead.store.needsLevel, OLDEST_LEVEL);
  await group.close();
});

test("the first release can read changes that need no newer version, and treats the others as empty", () => {
  const changes: StoreChanges = {
    atMs: 5,
    needsLevel: 0,
    author: "root on m1",
    elected: { nodeId: "m1", term: 2 },
    changes: [{ action: 0, object: { $case: "service", value: Service.create({ id: "s" }) } }],
  };
  assert.deepEqual(encodeStored(changes), StoreChanges.encode(changes).finish());
  const stamped = encodeStored({ ...changes, needsLevel: LEVEL });
  assert.throws(() => StoreChanges.decode(stamped), /cant skip wire type 7/);
  assert.deepEqual(decodeStored(stamped), { ...changes, needsLevel: LEVEL });
  assert.throws(() => decodeStored(encodeStored({ ...changes, needsLevel: LEVEL + 1 })), {
    code: "FailedPrecondition",
    message: `it was written by tsswarm ${VERSION}, but this is ${VERSION}: install ${VERSION} or later on this node`,
  });
});
