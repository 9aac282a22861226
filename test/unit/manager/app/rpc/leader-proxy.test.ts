// Tests forwarding calls to the leader. A call is retried if it certainly changed nothing, fails if it may have, and is
// never forwarded twice.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { GroupLog, MemberView } from "../../../../../manager/persistence/replication/group-log.ts";
import { leaderProxy } from "../../../../../manager/app/rpc/leader-proxy.ts";
import { SLOW_CALLS } from "../../../../../manager/app/rpc/manager-services.ts";
import { LeaderLocator } from "../../../../../manager/app/leader/locator.ts";
import { noLeaderError } from "../../../../../manager/persistence/replication/no-leader.ts";
import { type ManagerLink, Peers } from "../../../../../manager/mechanisms/peers/peers.ts";
import { raftHandlers } from "../../../../../manager/persistence/replication/grpc/raft-handlers.ts";
import type { TransportReceiver } from "../../../../../manager/persistence/replication/transport.ts";
import { Store } from "../../../../../manager/persistence/store/store.ts";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { ControlService } from "../../../../../proto/gen/control.ts";
import { NodeCaService } from "../../../../../proto/gen/ca.ts";
import { NodeDescription } from "../../../../../proto/gen/objects.ts";
import type { RaftFrame } from "../../../../../proto/gen/raft.ts";
import { NodeRole } from "../../../../../proto/gen/specs.ts";
import { VERSION } from "../../../../../proto/model/levels.ts";
import type { CallOptions, Handlers } from "../../../../../proto/rpc/methods.ts";
import { collectPages } from "../../../../../proto/rpc/pages.ts";
import { addNode, memoryStore, webSpec } from "../../../../support/manager/cluster-state.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";
import { LOCAL, ManagerGroup, never } from "../../../../support/manager/manager-group.ts";

test("a write whose reply was lost is reported as possibly applied, and a read is retried", async () => {
  const group = await ManagerGroup.of(3, { seed: 21 });
  const { control } = group.managerOf("m2");
  const write = control.createService({ spec: webSpec() }, LOCAL);
  const read = collectPages(control.listServices({ filters: [] }, LOCAL));
  const outcome = assert.rejects(write, { code: "Internal", message: /may or may not have been made/ });
  await group.clock.advance(1);
  group.cutOff(group.machine("m1"));
  await group.settle(outcome);
  const { services } = await group.settle(read);
  assert.ok(services.length <= 1);
  group.heal();
  const later = await group.settle(collectPages(control.listServices({ filters: [] }, LOCAL)));
  assert.ok(later.services.length >= services.length);
  await group.close();
});

test("a forwarded call is not forwarded again", async () => {
  const group = await ManagerGroup.of(3, { seed: 22 });
  const follower = group.handlers(group.machine("m3"), ControlService);
  const forwarded = { ...LOCAL, forwardedBy: group.machine("m2").nodeId };
  await assert.rejects(group.settle(collectPages(follower.listServices({ filters: [] }, forwarded))), {
    code: "NotLeader",
  });
  const leader = group.handlers(group.machine("m1"), ControlService);
  assert.deepEqual((await group.settle(collectPages(leader.listServices({ filters: [] }, forwarded)))).services, []);
  await group.close();
});

test("the leader handles a forwarded call as the original caller, not as the forwarding manager", async () => {
  const group = await ManagerGroup.of(3, { seed: 23 });
  const ca = group.handlers(group.machine("m2"), NodeCaService);
  const nobody = { caller: { kind: "anonymous", addr: "10.0.0.99:1" } as const, signal: never };
  const request = { csrPem: Buffer.from("none"), token: "", availability: 0 as const };
  await assert.rejects(group.settle(ca.issueNodeCertificate(request, nobody)), { code: "Unauthenticated" });
  const { certificatePem, hasLeader } = await group.settle(ca.getRootCaCertificate({}, nobody));
  assert.equal(hasLeader, true);
  assert.match(Buffer.from(certificatePem).toString(), /BEGIN CERTIFICATE/);
  await group.close();
});

test("a former manager can neither send commands nor forward calls, whatever its certificate says", async () => {
  const group = await ManagerGroup.of(2, { seed: 24 });
  const { nodeId } = group.machine("m2");
  const removed = group.managerOf("m2").removed;
  await group.setRole(group.leader(), { nodeId, role: NodeRole.WORKER });
  await group.until("it is out", () => removed.aborted);
  await group.clock.advance(1_000);
  const control = group.handlers(group.machine("m1"), ControlService);
  const ca = group.handlers(group.machine("m1"), NodeCaService);
  const refused = { code: "PermissionDenied", message: /is not, or is no longer, a manager/ };
  const list = { filters: [] };
  await assert.rejects(
    group.settle(collectPages(control.listServices(list, group.asNode({ nodeId, addr: "x:1" })))),
    refused,
  );
  await assert.rejects(
    group.settle(collectPages(control.listServices(list, { ...LOCAL, forwardedBy: nodeId }))),
    refused,
  );
  const forged = { ...group.asNode(group.machine("m1")), forwardedBy: nodeId };
  const request = { csrPem: Buffer.from("none"), token: "", availability: 0 as const };
  await assert.rejects(group.settle(ca.issueNodeCertificate(request, forged)), refused);
  await group.close();
});

test("Raft and dispatcher calls cannot be forwarded in a node's name", async () => {
  const group = await ManagerGroup.of(1, { seed: 25 });
  const machine = group.machine("m1");
  const context = { ...group.asNode(machine), forwardedBy: machine.nodeId };
  const refused = { code: "PermissionDenied", message: /on behalf of another caller/ };
  const dispatcher = group.dispatcher(machine);
  const nothing = async function* (): AsyncGenerator<never, void, undefined> {};
  const sessionId = "s";
  await assert.rejects(group.settle(dispatcher.heartbeat({ sessionId }, context)), refused);
  await assert.rejects(group.settle(dispatcher.updateTaskStatus({ sessionId, updates: [] }, context)), refused);
  const streams: readonly AsyncIterable<unknown>[] = [
    dispatcher.session({ sessionId: "", description: NodeDescription.create({ engineVersion: VERSION }) }, context),
    dispatcher.assignments({ sessionId }, context),
    dispatcher.stream(nothing(), context),
  ];
  for (const stream of streams) await assert.rejects(group.settle(stream[Symbol.asyncIterator]().next()), refused);
  const unreached = (): never => assert.fail("nothing of it is looked at");
  const raft = raftHandlers({
    transport: { admit: unreached, prove: unreached, opened: unreached, recordContact: unreached },
    receiver: { isRemoved: () => false } as unknown as TransportReceiver,
    checkPeer: unreached,
    clock: group.clock,
    logger: silentLogger,
  });
  const hello: RaftFrame = {
    part: { $case: "hello", value: { raftId: 7, addr: "a:1", clusterId: "c", to: 1, program: undefined } },
  };
  const frames = async function* (): AsyncGenerator<RaftFrame, void, undefined> {
    yield await Promise.resolve(hello);
  };
  await assert.rejects(raft.messages(frames(), context)[Symbol.asyncIterator]().next(), refused);
  await assert.rejects(raft.snapshot(nothing(), context)[Symbol.asyncIterator]().next(), refused);
  await group.close();
});

function followerOf(client: object, clock: ManualClock, electionAfterMs = 1e9): Handlers<typeof ControlService> {
  const leader = { raftId: 1, nodeId: "m1", addr: "10.0.0.1:2377" };
  const electionAtMs = clock.now() + electionAfterMs;
  const log = {
    self: { ...leader, raftId: 2 },
    subscribe: (listener: () => void) => clock.after(electionAfterMs, listener),
    members: () => [],
    status: () => ({ role: "follower", term: 3, leader: clock.now() < electionAtMs ? leader : undefined }),
  } as unknown as GroupLog;
  const link = { client: () => client, ready: () => Promise.resolve(), close: () => undefined };
  return leaderProxy({
    service: ControlService,
    leadership: new LeaderLocator({ log, store: new Store({ now: () => clock.now() }), clock }),
    peers: new Peers(() => link as unknown as ManagerLink),
    local: () => assert.fail("another manager leads"),
    admit: () => undefined,
    onRoles: () => () => undefined,
    repeatable: [],
    slow: SLOW_CALLS,
  });
}

test("a write waits for the answer of a leader that stalled through an election", async () => {
  const clock = new ManualClock();
  const createService = (_request: unknown, { signal }: CallOptions): Promise<string> =>
    clock.sleep(5_000, signal).then(() => "created");
  const created = followerOf({ createService }, clock, 1_000).createService({ spec: webSpec() }, LOCAL);
  await clock.advance(6_000);
  assert.equal(await created, "created");
});

test("only a slow call may take over a minute when it is forwarded", async () => {
  const limitOf = (_request: unknown, { timeoutMs }: CallOptions): Promise<unknown> => Promise.resolve(timeoutMs);
  const slow = ["checkCluster", "acceptRisk", "networkDoctor", "removeNetwork", "startReboot"] as const;
  const names = ["getService", "removeBackupDestination", ...slow];
  const proxy = followerOf(Object.fromEntries(names.map((name) => [name, limitOf])), new ManualClock());
  for (const name of slow) assert.equal(await proxy[name]({} as never, LOCAL), 86_400_000, name);
  assert.equal(await proxy.getService({ ref: "web" }, LOCAL), 60_000);
  assert.equal(await proxy.removeBackupDestination({ ref: "disk" }, LOCAL), 86_400_000);
});

test("distinguishes a leader that accepts nothing from having no leader", async () => {
  const clock = new ManualClock();
  const refuse = (): Promise<never> => Promise.reject(new SwarmError("NotLeader", "the manager's disk is full"));
  const proxy = followerOf({ createService: refuse }, clock);
  const outcome = assert.rejects(proxy.createService({ spec: webSpec() }, LOCAL), {
    code: "Unavailable",
    message: "the leader at 10.0.0.1:2377 rejected the call: the manager's disk is full",
  });
  await clock.advance(5_000);
  await outcome;
});

test("a stream whose requests were taken is not sent again without them", async () => {
  const clock = new ManualClock();
  let attempts = 0;
  async function* exec(frames: AsyncIterable<unknown>): AsyncGenerator {
    attempts += 1;
    yield* await Array.fromAsync(frames);
    throw new SwarmError("NotLeader", "this manager is not the leader");
  }
  const answers = followerOf({ exec }, clock).exec((async function* () {})(), LOCAL);
  const outcome = assert.rejects(Array.fromAsync(answers), { code: "Unavailable" });
  await clock.advance(5_000);
  await outcome;
  assert.equal(attempts, 1);
});

test("names the full disk that keeps a manager from being elected", () => {
  const clock = new ManualClock();
  const log = {
    subscribe: () => () => undefined,
    members: () => [{ nodeId: "m1", isSelf: true, isLearner: false, reachable: true }],
    status: () => ({ role: "candidate", term: 3, leader: undefined }),
    diskFull: "there is no room for the manager's log in /state/manager/wal",
  } as unknown as GroupLog;
  const locator = new LeaderLocator({ log, store: new Store({ now: () => clock.now() }), clock });
  assert.match(locator.problem().message, /no leader.*its disk is full: .* in \/state\/manager\/wal$/);
});

test("names unreachable managers, and distinguishes a pending election from a lost quorum", () => {
  const view = (nodeId: string, reachable: boolean): MemberView => {
    const common = {
      addr: `${nodeId}:2377`,
      raftId: 1,
      isLeader: false,
      isLearner: false,
      isCaughtUp: true,
      isDiskFull: false,
      program: undefined,
    };
    return { ...common, nodeId, reachable, isSelf: nodeId === "m1" };
  };
  const explain = (members: readonly MemberView[]): Error =>
    noLeaderError({ members: () => members, diskFull: undefined }, (nodeId) => nodeId);
  const lost = explain([view("m1", true), view("m2", false), view("m3", false)]);
  assert.equal(
    lost.message,
    "the cluster has no leader: 1 of 3 managers is reachable (m1; m2 and m3 are not); start or reconnect them, or run `tsswarm swarm init --force-new-cluster` on m1 if they are permanently lost",
  );
  const learning = explain([{ ...view("m1", true), isLearner: true }, view("m2", false)]);
  assert.match(learning.message, /`tsswarm swarm init --force-new-cluster` on m1 if they are permanently lost$/);
  const electing = explain([view("m1", true), view("m2", true), view("m3", false)]);
  assert.match(electing.message, /2 of 3 managers are reachable \(m1 and m2; m3 is not\).*about to be elected/);
  const withFull = (...others: MemberView[]): string =>
    explain([view("m1", true), { ...view("m2", true), isDiskFull: true }, ...others]).message;
  assert.match(withFull(view("m3", true)), /about to be elected/);
  assert.match(withFull(view("m3", false)), /m3 is not\), but too few can store a vote; the disk is full on m2,/);
  assert.match(withFull(view("m3", false), view("m4", false)), /permanently lost; the disk is full on m2,/);
  assert.match(explain([]).message, /^this manager is still joining and has no cluster state yet/);
});

test("among 1,000 nodes, a call outlasts an election of 12 seconds", async () => {
  const clock = new ManualClock();
  const store = memoryStore(clock);
  for (let index = 0; index < 1_000; index += 1) await addNode(store, `n${index}`);
  const status: { leader?: object } = {};
  const log = { self: { raftId: 2 }, subscribe: () => () => undefined, members: () => [], status: () => status };
  const found = new LeaderLocator({ log: log as unknown as GroupLog, store, clock }).leaderWait().find(never);
  await clock.advance(12_000);
  status.leader = { raftId: 1 };
  await clock.advance(3_000);
  assert.equal((await found).kind, "there");
});
