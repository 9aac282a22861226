// Starts each long operation that has a stall limit, on nodes that report no progress until the test lets them.

import type { TestContext } from "node:test";
import { beginRecovery } from "../../../../manager/features/state-backup/recovery/begin.ts";
import { planRecovery } from "../../../../manager/features/state-backup/recovery/plan.ts";
import { theCluster } from "../../../../manager/persistence/store/lookups.ts";
import { keepAlive, removeAbandonedRuns } from "../../../../manager/features/one-off/keep-alive.ts";
import { TermState } from "../../../../manager/mechanisms/registration/term-state.ts";
import { current } from "../../../../manager/features/maintenance/run.ts";
import type { MemberView } from "../../../../manager/persistence/replication/group-log.ts";
import { draftStore } from "../../../../manager/lifecycle/membership/initial-state.ts";
import { ManagerReplacer } from "../../../../manager/lifecycle/membership/replacement/replacer.ts";
import { defined } from "../../../../proto/base/assert.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { BackupRepository } from "../../../../proto/gen/backup-specs.ts";
import { RecoverRequest } from "../../../../proto/gen/local.ts";
import { type Maintenance, Maintenance_State } from "../../../../proto/gen/maintenance.ts";
import { ManagerPolicyStatus, ManagerReplacement_State } from "../../../../proto/gen/managers.ts";
import { Cluster, UpdateStatus_State, VolumeSupport } from "../../../../proto/gen/objects.ts";
import { NodeRole, TaskSpec } from "../../../../proto/gen/specs.ts";
import { type DeployOptions, StackService, StackSpec } from "../../../../proto/gen/stacks.ts";
import { withMounts } from "../../../../proto/model/image/mounted-images.ts";
import { VERSION } from "../../../../proto/model/levels.ts";
import { normalizeCluster } from "../../../../proto/model/objects.ts";
import { DeploymentState, hasEnded } from "../../../../proto/model/service/stack.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import { isMoveActive } from "../../../../proto/model/volume/move.ts";
import { BackupCluster } from "../../../support/clusters/backup-cluster.ts";
import { EpochCluster } from "../../../support/clusters/epoch-cluster.ts";
import type { FakeCluster } from "../../../support/clusters/fake-cluster.ts";
import { MoveCluster } from "../../../support/clusters/move-cluster.ts";
import { RebootCluster } from "../../../support/clusters/reboot-cluster.ts";
import { StackCluster } from "../../../support/clusters/stack-cluster.ts";
import { VolumeCluster, local, specOf } from "../../../support/clusters/volume-cluster.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";
import { UpgradeRig } from "../features/maintenance/upgrade-rig.ts";
import { protectedCluster } from "../mechanisms/volumes/protection/cluster.ts";
import { CATALOG } from "../../../../manager/features/catalog.ts";

export const RUNNING = "running";
export const DONE = "done";

export interface Stalled {
  /** Lets time pass under a leader. */
  pass(ms: number): Promise<void> | void;
  /** Lets time pass without one. The next leader has either seen the outage or just started. */
  loseLeader(ms: number, next: "witness" | "restarted"): Promise<void> | void;
  /** Lets the nodes work again. */
  heal(): void;
  /** RUNNING, DONE, or the error. */
  outcome(): string;
}

function on(cluster: FakeCluster, own: Pick<Stalled, "heal" | "outcome"> & Partial<Stalled>): Stalled {
  const pass = (ms: number): void => {
    cluster.nowMs += ms;
    while (cluster.run() || cluster.step());
  };
  pass(0);
  return { pass, loseLeader: (ms, next) => cluster.loseLeader(ms, next), ...own };
}

function holdTasks(cluster: FakeCluster): () => void {
  cluster.fate = ({ status }) => (status.state === TaskState.STARTING ? status.state : undefined);
  return () => (cluster.fate = () => undefined);
}

function updateOutcome(cluster: FakeCluster): string {
  const { state } = defined(cluster.service("db").updateStatus, "an update");
  if (state === UpdateStatus_State.UPDATING) return RUNNING;
  if (state === UpdateStatus_State.COMPLETED) return DONE;
  // A later message replaces the one with the cause.
  const updates = cluster.proposer.log.flatMap(({ changes }) => changes);
  return updates
    .flatMap(({ object }) => (object?.$case === "service" ? object.value.updateStatus?.message : []))
    .join();
}

export async function deploy(options: Partial<DeployOptions> = {}): Promise<Stalled> {
  const cluster = new StackCluster();
  const heal = holdTasks(cluster.fake);
  const services = [{ ...StackService.create(), spec: specOf("shop_db", []) }];
  await cluster.send({ ...StackSpec.create({ name: "shop" }), services }, options);
  const outcome = (): string => {
    const { reason, state } = cluster.deployment;
    return state === DeploymentState.COMPLETE ? DONE : reason || RUNNING;
  };
  return on(cluster.fake, { heal, outcome });
}

export async function stackRemoval(): Promise<Stalled> {
  const cluster = new StackCluster();
  const services = [{ ...StackService.create(), spec: specOf("shop_db", []) }];
  await cluster.deploy({ ...StackSpec.create({ name: "shop" }), services });
  cluster.fake.stubborn.add(cluster.service("shop_db").id);
  await cluster.client.removeStack({ stack: "shop", requestId: "" }, {});
  const outcome = (): string => {
    if (!hasEnded(cluster.deployment)) return RUNNING;
    return cluster.fake.view.tasks.count() === 0 ? DONE : "it ended before its task had stopped";
  };
  return on(cluster.fake, { heal: () => cluster.fake.stubborn.clear(), outcome });
}

export function update(progressDeadlineMs?: number): Stalled {
  const cluster = new VolumeCluster();
  cluster.start("db", []);
  const heal = holdTasks(cluster);
  cluster.updateService("db", (spec) => ({ ...spec, update: { ...spec.update, progressDeadlineMs } }));
  cluster.forceUpdate("db");
  return on(cluster, { heal, outcome: () => updateOutcome(cluster) });
}

function hangingJobs(): MoveCluster {
  const cluster = new MoveCluster();
  const volumeSupport = VolumeSupport.create({ btrfs: true, rsync: true });
  for (const { id } of cluster.view.nodes.all())
    cluster.changeNode(id, (node) => ({ ...node, description: { ...node.description, volumeSupport } }));
  cluster.start("db", [local("data")]);
  cluster.jobFate = () => "hang";
  return cluster;
}

export function move(how: "command" | "drain"): Stalled {
  const cluster = hangingJobs();
  if (how === "drain") cluster.drainWithVolumes("a");
  else cluster.move("data", "b");
  const outcome = (): string => {
    const found = defined(cluster.view.volumeMoves.all()[0], "a move");
    if (found.triedNodeIds.length > 0) return "the drain tries another node";
    return found.error || (isMoveActive(found) ? RUNNING : DONE);
  };
  return on(cluster, { heal: () => (cluster.jobFate = () => undefined), outcome });
}

export function conversion(): Stalled {
  const cluster = hangingJobs();
  cluster.updateService("db", (spec) => withMounts(spec, [local("data", { volumeOptions: { size: "1G" } })]));
  return on(cluster, { heal: () => (cluster.jobFate = () => undefined), outcome: () => updateOutcome(cluster) });
}

export function growth(): Stalled {
  const cluster = new EpochCluster();
  cluster.silent.add(cluster.start("db", [local("data", { volumeOptions: { size: "1G" } })]).nodeId);
  cluster.updateService("db", (spec) => withMounts(spec, [local("data", { volumeOptions: { size: "2G" } })]));
  return on(cluster, { heal: () => cluster.silent.clear(), outcome: () => updateOutcome(cluster) });
}

/** The home is down, and the failure that its limit causes is a promotion. */
export function failover(): Stalled {
  const cluster = protectedCluster();
  cluster.lose("a", true);
  const outcome = (): string => {
    const home = defined(cluster.view.volumes.get("a.data"), "the home");
    if (home.homeOf.length === 0) return "the standby was promoted";
    return home.protection?.failoverAtMs === undefined ? DONE : RUNNING;
  };
  return on(cluster, { heal: () => cluster.bringBack("a"), outcome });
}

async function backedUp(t: TestContext): Promise<BackupCluster> {
  const cluster = await BackupCluster.open(t);
  for (const { id } of cluster.view.nodes.all())
    cluster.changeNode(id, (node) => ({ ...node, description: { ...node.description, engineVersion: VERSION } }));
  cluster.start("db", [local("data")]);
  await cluster.ok("backup data");
  return cluster;
}

function silence(cluster: BackupCluster): () => void {
  for (const { id } of cluster.view.nodes.all()) cluster.silent.add(id);
  return () => cluster.silent.clear();
}

function restoreOutcome(cluster: BackupCluster): string {
  const { error } = defined(cluster.view.volumeRestores.all()[0], "a restore");
  return error || (cluster.jobs().length > 0 ? RUNNING : DONE);
}

export async function backup(t: TestContext): Promise<Stalled> {
  const cluster = await backedUp(t);
  const heal = silence(cluster);
  await cluster.ok("backup data --detach");
  const outcome = (): string => cluster.state("data").error || (cluster.backups.length === 2 ? DONE : RUNNING);
  return on(cluster, { heal, outcome });
}

export async function restore(t: TestContext): Promise<Stalled> {
  const cluster = await backedUp(t);
  const heal = silence(cluster);
  await cluster.ok("restore data --as old --detach");
  return on(cluster, { heal, outcome: () => restoreOutcome(cluster) });
}

export async function restoreTest(t: TestContext): Promise<Stalled> {
  const cluster = await backedUp(t);
  const heal = silence(cluster);
  await cluster.ok("restore data --test --detach");
  const outcome = (): string => {
    const { ended } = defined(cluster.view.restoreTests.all()[0], "a test");
    return ended === undefined ? RUNNING : ended.error || DONE;
  };
  return on(cluster, { heal, outcome });
}

/** The cluster's own state stands in for its backup. */
export async function recovery(t: TestContext): Promise<Stalled> {
  const cluster = await backedUp(t);
  const { deps, nowMs, store } = cluster;
  const rootCa = { ...theCluster(cluster.view).rootCa, caDigest: `sha256:${"a".repeat(64)}` };
  cluster.commit((tx) => tx.clusters.update({ ...theCluster(tx), rootCa }));
  const draft = draftStore(deps.clock, { bytes: Buffer.concat([...store.save()]), index: store.version });
  const repository = BackupRepository.create({ url: "/backups", password: "hush" });
  const state = { missingImages: [], id: "5".repeat(64), clusterId: "cluster", createdAtMs: nowMs };
  const planned = await planRecovery(
    { ...deps, repositories: defined(deps.repositories, "the repositories"), store: draft },
    { ...RecoverRequest.create(), repository, state, passphrase: "hush", ref: "" },
    t.signal,
  );
  cluster.disks.clear();
  cluster.addNode("m");
  cluster.changeNode("m", (node) => ({ ...node, description: { ...node.description, engineVersion: VERSION } }));
  cluster.setRestic("m", true);
  await beginRecovery(store, planned, { nodeId: "m", random: deps.random });
  cluster.newLeader();
  cluster.reportVolumes("m");
  return on(cluster, { heal: silence(cluster), outcome: () => restoreOutcome(cluster) });
}

/** The worker c was promoted to restore the number of managers, and has yet to get its vote. */
export function managerReplacement(t: TestContext): Stalled {
  const cluster = new VolumeCluster();
  const members = ["a", "b"].map((nodeId) => ({ nodeId, reachable: true, isLearner: false }) as MemberView);
  for (const id of ["a", "b", "c"])
    cluster.changeNode(id, (node) => ({ ...node, spec: { ...node.spec, role: NodeRole.MANAGER } }));
  const replacement = { newNodeId: "c", newNodeName: "c", promotedByUser: true, startedAtMs: cluster.nowMs };
  const managers = ManagerPolicyStatus.fromPartial({
    replacement: { ...replacement, state: ManagerReplacement_State.RUNNING },
  });
  const { spec } = Cluster.fromPartial({ spec: { managers: { count: 3 } } });
  cluster.commit((tx) => tx.clusters.update(normalizeCluster({ ...theCluster(tx), spec, managers })));
  const pass = (ms: number): Promise<void> => {
    cluster.nowMs += ms;
    return new ManagerReplacer({
      operations: CATALOG.operations,
      store: cluster.store,
      log: { members: () => members, readBarrier: () => Promise.resolve(), removeMember: () => Promise.resolve() },
      clock: { ...systemClock, now: () => cluster.nowMs },
      stallClock: cluster.stallClock,
      logger: silentLogger,
    }).step(t.signal);
  };
  const outcome = (): string => {
    const { reason, state } = defined(theCluster(cluster.view).managers?.replacement, "a replacement");
    return state === ManagerReplacement_State.RUNNING ? RUNNING : reason || DONE;
  };
  const heal = (): void => void members.push({ nodeId: "c", reachable: true, isLearner: false } as MemberView);
  return on(cluster, { pass, heal, outcome });
}

function maintenanceOutcome({ error, state }: Maintenance, done: Maintenance_State): string {
  return error || (state === done ? DONE : RUNNING);
}

/** A worker's daemon is away, so it does not prepare the new version. */
export async function upgrade(t: TestContext): Promise<Stalled> {
  const rig = await UpgradeRig.open(t, "m1 w1");
  rig.host("w1").stop(Infinity);
  await rig.start();
  await rig.pass(2);
  return {
    pass: (ms) => rig.pass(ms / 1_000),
    loseLeader: (ms, next) => rig.loseLeader(ms, next),
    heal: () => rig.host("w1").stop(0),
    outcome: () => maintenanceOutcome(rig.maintenance, Maintenance_State.UPGRADED),
  };
}

export async function reboot(): Promise<Stalled> {
  const cluster = new RebootCluster();
  cluster.staysOff.add("a");
  await cluster.request({ nodeRefs: ["a"] });
  for (let tick = 0; tick < 5 && cluster.reboots.length === 0; tick += 1) await cluster.tick(0);
  const pass = async (ms: number): Promise<void> => {
    cluster.nowMs += ms;
    await cluster.tick(0);
  };
  const outcome = (): string => maintenanceOutcome(current(cluster.view), Maintenance_State.COMPLETED);
  return on(cluster, { pass, heal: () => cluster.staysOff.clear(), outcome });
}

/** The client of a `service run` sends no keep-alive. The leader keeps its term, as if it had been suspended. */
export async function oneOffRun(t: TestContext): Promise<Stalled> {
  const cluster = new VolumeCluster();
  cluster.createService("db", specOf("db", []));
  const spec = specOf("run", []);
  const { oneOff } = TaskSpec.fromPartial({ oneOff: { serviceId: "db" } });
  cluster.createService("run", { ...spec, task: { ...spec.task, oneOff } });
  const timers = new ManualClock();
  const clock = { ...systemClock, after: timers.after.bind(timers), sleep: timers.sleep.bind(timers) };
  const deps = {
    clock: { ...clock, now: () => cluster.nowMs, monotonicMs: () => cluster.nowMs },
    store: cluster.store,
    termState: new TermState(),
    stallClock: { read: (now: number) => cluster.stallClock.read(now) },
  };
  void removeAbandonedRuns(deps, t.signal);
  await timers.advance(0);
  let isRenewed = false;
  return {
    pass: (ms) => {
      cluster.nowMs += ms;
      if (isRenewed) keepAlive(deps, "run");
      return timers.advance(1_000);
    },
    loseLeader: (ms, next) => cluster.loseLeader(ms, next),
    heal: () => (isRenewed = true),
    outcome: () => (cluster.service("run").pendingDelete ? "the job was removed" : isRenewed ? DONE : RUNNING),
  };
}
