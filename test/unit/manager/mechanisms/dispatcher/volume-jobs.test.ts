// Tests which volume jobs the dispatcher sends to which nodes, and which reports it stores.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { Dispatcher } from "../../../../../manager/mechanisms/dispatcher/dispatcher.ts";
import { ImageSources } from "../../../../../manager/mechanisms/dispatcher/images/sources.ts";
import { StreamBroker } from "../../../../../manager/mechanisms/dispatcher/stream-broker.ts";
import { commitEvents } from "../../../../../manager/features/events/commit-events.ts";
import type { Store } from "../../../../../manager/persistence/store/store.ts";
import type { WriteTx } from "../../../../../manager/persistence/store/tx.ts";
import {
  type NewJob,
  createJob,
  removeJobsOf,
  whyUnsupported,
} from "../../../../../manager/mechanisms/volumes/jobs.ts";
import { defined } from "../../../../../proto/base/assert.ts";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { BackupDestination } from "../../../../../proto/gen/backups.ts";
import { TellImagesRequest } from "../../../../../proto/gen/blobs.ts";
import { type AssignmentChange, AssignmentChange_Action } from "../../../../../proto/gen/dispatcher.ts";
import { NodeDescription, RestoreHold, VolumeSupport } from "../../../../../proto/gen/objects.ts";
import {
  BackupWork,
  CopyWork,
  type VolumeJobAssignment,
  VolumeJobStatus,
  VolumeJobStatus_State,
} from "../../../../../proto/gen/volume-jobs.ts";
import { VolumeCopy } from "../../../../../proto/gen/volumes.ts";
import { VERSION } from "../../../../../proto/model/levels.ts";
import { withMeta } from "../../../../../proto/model/service/stack.ts";
import type { CallContext } from "../../../../../proto/rpc/caller.ts";
import { addCluster, addNode, memoryStore } from "../../../../support/manager/cluster-state.ts";
import { ManualClock, settled } from "../../../../support/time/manual-clock.ts";

const { FAILED, PENDING, RUNNING, SUCCEEDED } = VolumeJobStatus_State;
const COPY: NewJob = {
  id: "copy",
  volume: "data",
  nodeId: "n1",
  peerNodeId: "n2",
  ownerId: "move",
  work: { $case: "copy", value: CopyWork.create({ stagedId: "staged" }) },
};

interface Agent {
  readonly changes: AssignmentChange[];
  readonly job: (id: string) => VolumeJobAssignment | undefined;
  readonly stagedIds: () => readonly string[];
  readonly report: (status: Partial<VolumeJobStatus>) => Promise<object>;
  readonly listen: (endpoint: Partial<TellImagesRequest>) => Promise<void>;
}

interface World {
  readonly clock: ManualClock;
  readonly store: Store;
  readonly update: (change: (tx: WriteTx) => unknown) => Promise<void>;
  readonly connect: (nodeId: string, description?: Partial<NodeDescription>) => Promise<Agent>;
  readonly status: () => VolumeJobStatus;
}

async function world(t: TestContext): Promise<World> {
  const clock = new ManualClock();
  const store = memoryStore(clock);
  await addCluster(store);
  for (const id of ["n1", "n2", "n3"]) await addNode(store, id);
  const random = seededRandom(3);
  const peers = new ImageSources({ store });
  peers.subscribe((nodeId) => dispatcher.peerChanged(nodeId));
  const streams = new StreamBroker({ clock, random });
  const dispatcher: Dispatcher = new Dispatcher({ store, clock, random, logger: silentLogger, streams, peers });
  const over = new AbortController();
  const running = dispatcher.run(over.signal);
  t.after(() => {
    over.abort(new Error("the test is over"));
    return running;
  });
  const turn = (): Promise<void> => settled().then(() => clock.advance(100));
  const connect: World["connect"] = async (nodeId, described = { volumeSupport: VolumeSupport.create() }) => {
    const caller = { kind: "node", nodeId, role: "worker", clusterId: "c1", addr: "10.0.0.5:40000" } as const;
    const context: CallContext = { caller, signal: over.signal };
    const description = NodeDescription.create({ hostname: `host-${nodeId}`, engineVersion: VERSION, ...described });
    const messages = dispatcher.handlers.session({ description, sessionId: "" }, context);
    const first = await messages[Symbol.asyncIterator]().next();
    const { sessionId } = first.value as { readonly sessionId: string };
    const changes: AssignmentChange[] = [];
    const follow = async (): Promise<void> => {
      for await (const message of dispatcher.handlers.assignments({ sessionId }, context))
        changes.push(...message.changes);
    };
    follow().catch(() => undefined);
    await turn();
    return {
      changes,
      job: (id) => {
        const last = changes.findLast(({ item }) => item?.$case === "volumeJob" && item.value.job?.id === id);
        return last?.action === AssignmentChange_Action.UPDATE ? (last.item?.value as VolumeJobAssignment) : undefined;
      },
      stagedIds: () =>
        changes.flatMap(({ item }) => (item?.$case === "stagedIds" ? [item.value.ids] : [])).at(-1) ?? [],
      report: async (status) => {
        const reports = [{ jobId: "copy", status: VolumeJobStatus.create(status) }];
        const [response] = await Promise.all([
          dispatcher.handlers.reportVolumeJobs({ sessionId, reports }, context),
          turn(),
        ]);
        return response;
      },
      listen: (endpoint) => peers.handlers.tell(TellImagesRequest.create(endpoint), context).then(turn),
    };
  };
  return {
    clock,
    store,
    connect,
    update: (change) => store.update(change).then(turn),
    status: () => defined(store.view().volumeJobs.get("copy"), "the job").status,
  };
}

test("a node that reports a removed job is told so", async (t) => {
  const w = await world(t);
  const target = await w.connect("n1");
  await w.update((tx) => createJob(tx, COPY));
  assert.deepEqual(await target.report({ state: RUNNING }), {});
  await w.update((tx) => removeJobsOf(tx, "move"));
  assert.deepEqual(await target.report({ state: RUNNING }), { hasRemovedJob: true });
});

test("a job goes to its two nodes, with the peer's address once that is known, until it is removed", async (t) => {
  const w = await world(t);
  const [target, source, other] = [await w.connect("n1"), await w.connect("n2"), await w.connect("n3")];
  await w.update((tx) => createJob(tx, COPY));
  const peer = (): unknown[] => [target.job("copy")?.peerAddr, target.job("copy")?.peerProblem];
  assert.deepEqual([peer(), source.job("copy")?.job?.nodeId, other.changes], [["", ""], "n1", []]);
  await source.listen({ port: 0 });
  assert.match(String(peer()[1]), /without --image-port 0/);
  await source.listen({ port: 0, problem: "the port is taken" });
  assert.deepEqual(peer(), ["", "the port is taken"]);
  await source.listen({ port: 7947 });
  assert.deepEqual(peer(), ["10.0.0.5:7947", ""]);
  await w.update((tx) => removeJobsOf(tx, "move"));
  assert.deepEqual([target.job("copy"), source.job("copy")], [undefined, undefined]);
});

test("a node that reports no support gets no jobs, and passes can say why a node cannot run one", async (t) => {
  const w = await world(t);
  await w.update((tx) => createJob(tx, COPY));
  assert.deepEqual((await w.connect("n1", { engineVersion: VERSION })).changes, []);
  await w.connect("n2", { volumeSupport: VolumeSupport.create({ rsync: true }) });
  const why = (id: string, engine: "btrfs" | "rsync"): unknown =>
    whyUnsupported(defined(w.store.view().nodes.get(id), id), engine);
  assert.match(String(why("n2", "btrfs")), /install the package btrfs-progs/);
  assert.equal(why("n2", "rsync"), undefined);
});

test("a backup job carries the repository, but never the passphrase, and only until it has finished", async (t) => {
  const w = await world(t);
  const node = await w.connect("n1");
  const destination = (password: string): Parameters<WriteTx["backupDestinations"]["create"]>[0] =>
    withMeta(BackupDestination.create({ id: "d", name: "s3", passphrase: "sesame", repository: { password } }));
  const work = { $case: "backup", value: BackupWork.create({ destinationId: "d" }) } as const;
  await w.update((tx) => tx.backupDestinations.create(destination("k1")));
  await w.update((tx) => createJob(tx, { ...COPY, peerNodeId: "", work }));
  await w.update((tx) => tx.backupDestinations.update(destination("k2")));
  assert.equal(node.job("copy")?.repository?.password, "k2");
  assert.doesNotMatch(JSON.stringify(node.changes), /sesame/);
  await node.report({ state: SUCCEEDED });
  assert.deepEqual([node.job("copy")?.job?.status?.state, node.job("copy")?.repository], [SUCCEEDED, undefined]);
});

test("only the job's node may report, states only advance, and texts are limited", async (t) => {
  const w = await world(t);
  const [target, source] = [await w.connect("n1"), await w.connect("n2")];
  await w.update((tx) => createJob(tx, COPY));
  await source.report({ state: SUCCEEDED });
  assert.equal(w.status().state, PENDING);
  await assert.rejects(target.report({ state: PENDING }), { code: "InvalidArgument" });
  await target.report({
    state: FAILED,
    error: "\u001b".repeat(5_000),
    warnings: Array.from({ length: 99 }, () => "w"),
  });
  await target.report({ state: SUCCEEDED });
  const { error, state, warnings } = w.status();
  assert.deepEqual([state, error, warnings.length], [FAILED, "\\x1b".repeat(250), 10]);
  assert.equal(source.job("copy"), undefined, "the peer stops serving");
});

test("progress is stored at a limited rate, causes no events and is not sent back", async (t) => {
  const w = await world(t);
  const target = await w.connect("n1");
  await w.update((tx) => createJob(tx, COPY));
  const actions: string[] = [];
  w.store.subscribe((commit) => {
    const events = commitEvents({ ...commit, atMs: 0, view: w.store.view() });
    actions.push(...events.map(({ action }) => action));
  });
  await target.report({ state: RUNNING, doneBytes: 1 });
  await target.report({ state: RUNNING, doneBytes: 2 });
  assert.equal(w.status().doneBytes, 1);
  await w.clock.advance(1_000);
  const atMs = w.clock.now();
  await target.report({ state: RUNNING, doneBytes: 3 });
  assert.deepEqual([w.status().doneBytes, w.status().changedAtMs], [3, atMs]);
  assert.deepEqual([actions, target.changes.length], [["running"], 1]);
});

for (const nodeId of ["n1", "n2"])
  test(`a job fails when its node ${nodeId} is removed`, async (t) => {
    const w = await world(t);
    await w.update((tx) => createJob(tx, COPY));
    await w.update((tx) => tx.nodes.remove(nodeId));
    assert.deepEqual([w.status().state, w.status().error], [FAILED, `node ${nodeId} was removed from the cluster`]);
  });

test("the jobs in a restored backup wait until it is applied, and their staged copies are kept", async (t) => {
  const w = await world(t);
  await w.update((tx) => createJob(tx, COPY));
  const hold = (restore: RestoreHold | undefined): Promise<void> =>
    w.update((tx) => tx.clusters.update({ ...defined(tx.clusters.all()[0], "the cluster"), restore }));
  await hold(RestoreHold.create({ restoredAtMs: w.clock.now() }));
  await w.update((tx) => createJob(tx, { ...COPY, id: "new" }));
  const node = await w.connect("n1");
  assert.deepEqual([node.job("copy"), node.job("new")?.job?.id, node.stagedIds()], [undefined, "new", ["staged"]]);
  await hold(undefined);
  assert.deepEqual([node.job("copy")?.job?.id, node.stagedIds()], ["copy", []]);
});

test("a node keeps the staged copy of an activation that has no job", async (t) => {
  const w = await world(t);
  const node = await w.connect("n1");
  const copy = VolumeCopy.create({ id: "n1.data", name: "data", nodeId: "n1", activation: { stagedId: "staged" } });
  await w.update((tx) => tx.volumes.create(withMeta(copy)));
  assert.deepEqual(node.stagedIds(), ["staged"]);
});
