// Tests x-tsswarm.failover from the file to the cluster: the volumes' options, moves and conversions, the plan's notes,
// what is rejected, and turning it off.

import assert from "node:assert/strict";
import { mock, test } from "node:test";
import { type ControlDeps, createControl } from "../../../../../manager/control/create-control.ts";
import { deployerControl } from "../../../../../manager/control/deployer/control.ts";
import { protectionOf } from "../../../../../manager/lifecycle/stacks/failover/status.ts";
import { findDeployment } from "../../../../../manager/lifecycle/stacks/requests/watch.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { VolumeSupport } from "../../../../../proto/gen/objects.ts";
import { NodeRole } from "../../../../../proto/gen/specs.ts";
import type { DeployOptions, StackSpec } from "../../../../../proto/gen/stacks.ts";
import { User, UserRole } from "../../../../../proto/gen/users.ts";
import { normalizeUser } from "../../../../../proto/model/users/user.ts";
import { VERSION } from "../../../../../proto/model/levels.ts";
import { DeploymentState, hasEnded } from "../../../../../proto/model/service/stack.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { isMoveActive } from "../../../../../proto/model/volume/move.ts";
import { failsOver } from "../../../../../proto/model/volume/sized.ts";
import { collectPages } from "../../../../../proto/rpc/pages.ts";
import { stackMessages } from "../../../../../proto/rpc/stack-messages.ts";
import { reportAnonymousVolumes } from "../../../../support/clusters/anonymous-volumes.ts";
import { leaderDefaults } from "../../../../support/clusters/leader-defaults.ts";
import { EpochCluster } from "../../../../support/clusters/epoch-cluster.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { exported } from "../../../../support/clusters/release-cluster.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";
import { projectOf, shop } from "../../../deploy/docker/compose/support/project.ts";
import { stackOf } from "../../../../../deploy/docker/compose/stack/stack.ts";
import { UpdateServiceRequest } from "../../../../../proto/gen/control.ts";

const ON = { "x-tsswarm": { failover: { "max-loss": "30s" } } };
const OPTIONS = { size: "auto", replicas: "2", "failover-max-loss": "30s", "failover-group": "shop" };
const on = (node: string): object => ({ deploy: { placement: { constraints: [`node.id==${node}`] } } });
const DB = { volumes: ["data:/data"] };
const WEB = { volumes: ["uploads:/uploads"], deploy: { replicas: 2 } };

function fileOf(services: Readonly<Record<string, object>>, more: object = ON, isUp = true): StackSpec {
  const all = Object.entries(services).map(([key, each]) => [key, { image: key, ...each }] as const);
  const file = { services: Object.fromEntries(all), volumes: { data: {}, uploads: {} }, ...more };
  return shop(JSON.stringify(file), { isUp }).spec;
}

class Shop extends EpochCluster {
  readonly deps: ControlDeps = {
    ...leaderDefaults(this.termState),
    store: this.store,
    clock: new ManualClock(this.nowMs),
    random: seededRandom(7),
    members: () => [],
    rotateTokens: (rootCa) => rootCa,
    streams: {
      connect: () => {
        const volumes = [
          { name: "shop_data", sizeBytes: 2 ** 30 },
          { name: "shop_uploads", sizeBytes: 2 ** 20 },
        ];
        return ReadableStream.from([{ frame: { $case: "volumes", value: { volumes } } }]);
      },
    },
  };
  readonly control = createControl(this.deps);

  constructor(managers = ["a", "b", "c"]) {
    super();
    for (const name of ["shop_data", "shop_uploads", "shop_dumps"]) this.stacks.set(name, "shop");
    this.exempt.add("shop_web");
    const volumeSupport = VolumeSupport.create({ btrfs: true, rsync: true });
    for (const { id } of this.view.nodes.all())
      this.changeNode(id, (node) => ({
        ...node,
        spec: { ...node.spec, role: managers.includes(id) ? NodeRole.MANAGER : NodeRole.WORKER },
        description: { ...node.description, engineVersion: VERSION, volumeSupport },
      }));
  }

  /** A node renames an anonymous volume under its running container. */
  override step(): boolean {
    for (const task of this.live) for (const mount of task.spec.container.mounts) this.disks.mount(task, mount);
    return super.step();
  }

  /** Returns the notes. */
  async send(stack: StackSpec, options: Partial<DeployOptions> = {}): Promise<string> {
    return (await collectPages(this.control.deployStack(stackMessages(stack, options), LOCAL))).warnings.join("\n");
  }

  sendAsDeployer(stack: StackSpec, more: object): Promise<unknown> {
    const spec = { name: "ci", role: UserRole.DEPLOYER, stacks: ["shop"], allow: ["image=*"], ...more };
    const user = normalizeUser(User.fromPartial({ id: "u1", spec }));
    this.commit((tx) => (tx.users.get("u1") ? tx.users.update(user) : tx.users.create(user)));
    return collectPages(deployerControl(this.deps, user, []).deployStack(stackMessages(stack, {}), LOCAL));
  }

  until(isReached: () => boolean): void {
    for (let round = 0; !isReached(); round += 1) {
      assert.ok(round < 500, "it does not come to that");
      this.run();
      if (!isReached() && !this.step()) this.nowMs += 1_000;
    }
  }

  finish(state: DeploymentState = DeploymentState.COMPLETE): string {
    const deployment = () => findDeployment(this.view, { stack: "shop", requestId: "" });
    this.until(() => hasEnded(deployment()));
    assert.equal(deployment().state, state, deployment().reason);
    this.settle();
    return deployment().reason;
  }

  async deploy(stack: StackSpec, options: Partial<DeployOptions> = {}): Promise<string> {
    const notes = await this.send(stack, options);
    this.finish();
    return notes;
  }

  get live() {
    return this.view.tasks.all().filter(({ status }) => status.state === TaskState.RUNNING);
  }

  get nodes(): readonly string[] {
    return [...new Set(this.live.map(({ nodeId }) => nodeId))];
  }

  /** The mounts of the running tasks. */
  get mounts() {
    return this.live.flatMap(({ spec }) => spec.container.mounts);
  }

  get homes() {
    return this.view.volumes.all().filter(({ homeOf }) => homeOf.length > 0);
  }
}

/** The database is on b and the uploads are on c, and no constraint keeps them there. */
async function apart(): Promise<Shop> {
  const cluster = new Shop();
  await cluster.deploy(
    fileOf(
      {
        db: { ...DB, ...on("b") },
        web: { ...WEB, deploy: { replicas: 2, placement: { constraints: ["node.id==c"] } } },
      },
      {},
    ),
  );
  await cluster.deploy(fileOf({ db: DB, web: WEB }, {}));
  return cluster;
}

test("a running stack is brought onto the node with the most data and converted, as its plan says", async () => {
  const cluster = await apart();
  const plan = await cluster.send(fileOf({ db: DB, web: WEB }), { dryRun: true });
  assert.match(plan, /the tasks of shop_db, shop_web \(2 replicas\) share one node, and fail over together/);
  assert.match(plan, /volume shop_uploads will move from host-c to host-b/);
  assert.match(plan, /volume shop_data takes about 3 ?GiB for its 1 ?GiB of data on each of 2 nodes, and grows/);
  assert.match(plan, /about 8 ?GiB of disk space in all, .* halves a database's rate of synced writes/);
  await cluster.send(fileOf({ db: DB, web: WEB }));
  cluster.until(() => cluster.view.volumeMoves.all().some(isMoveActive));
  cluster.newLeader();
  cluster.finish();
  assert.deepEqual(cluster.nodes, ["b"]);
  assert.deepEqual(
    cluster.mounts.map(({ volumeOptions }) => volumeOptions),
    [OPTIONS, OPTIONS, OPTIONS],
  );
  assert.deepEqual(
    cluster.homes.map(({ disk, protection }) => [disk?.replicas, protection?.maxLossMs]),
    [
      [2, 30_000],
      [2, 30_000],
    ],
  );
  assert.deepEqual(
    protectionOf(cluster.view, "shop").map(({ volume }) => volume),
    ["shop_data", "shop_uploads"],
  );
  const { live } = cluster;
  assert.equal(await cluster.deploy(fileOf({ db: DB, web: WEB })), "");
  assert.deepEqual(cluster.live, live);
});

test("a move that fails or is cancelled ends the deploy, and has no later effect", async () => {
  const cluster = await apart();
  cluster.silent.add("b");
  await cluster.send(fileOf({ db: DB, web: WEB }));
  cluster.until(() => cluster.view.volumeJobs.count() > 0);
  await cluster.control.cancelDeployment({ stack: "shop", requestId: "" }, LOCAL);
  cluster.finish(DeploymentState.ROLLED_BACK);
  assert.equal(cluster.view.volumeMoves.all().some(isMoveActive), false);
  cluster.silent.clear();
  cluster.broken.set("b", "no space left");
  await cluster.send(fileOf({ db: DB, web: WEB }));
  assert.match(cluster.finish(DeploymentState.ROLLED_BACK), /^the move of volume shop_uploads failed: .*no space left/);
  assert.deepEqual([cluster.nodes.toSorted(), cluster.mounts.some(failsOver)], [["b", "c"], false]);
});

test("removing the setting or rolling back ends failover, and all replicas keep their copy", async () => {
  for (const isRollback of [false, true]) {
    const cluster = new Shop();
    const file = (more: object, web: object = WEB): StackSpec => fileOf({ db: DB, web }, more, false);
    await cluster.deploy(file({}, { ...WEB, deploy: {} }));
    await cluster.deploy(file(ON, { ...WEB, deploy: {} }));
    const [node] = cluster.nodes;
    const [stack, options] = isRollback
      ? await exported(cluster.control, { stack: "shop", rollbackTo: 0 })
      : [file({}, { ...WEB, deploy: {} })];
    assert.match(await cluster.deploy(stack, options), /no longer has x-tsswarm.failover: its volumes keep their data/);
    assert.deepEqual([cluster.nodes, cluster.mounts.some(failsOver)], [[node], false]);
    assert.deepEqual(
      cluster.homes.map(({ protection }) => protection),
      [undefined, undefined],
    );
  }
  const cluster = new Shop();
  for (const more of [ON, {}, {}]) {
    await cluster.deploy(fileOf({ web: WEB }, more, false));
    assert.deepEqual([cluster.live.length, cluster.nodes.length], [2, 1]);
  }
});

test("anonymous volumes that the leader names are protected, whether they appear before or after the setting", async () => {
  for (const first of [{}, ON]) {
    const cluster = new Shop();
    const file = (more: object): StackSpec => fileOf({ db: {} }, more, false);
    await cluster.deploy(file(first));
    reportAnonymousVolumes(cluster, "/var/lib/mysql");
    await cluster.deploy(file(ON));
    assert.deepEqual(
      cluster.mounts.map(({ volumeOptions }) => volumeOptions),
      [OPTIONS],
    );
    assert.deepEqual(
      cluster.homes.map(({ protection }) => protection?.maxLossMs),
      [30_000],
    );
    const renewed = { ...file(ON), services: file(ON).services.map((each) => ({ ...each, renewsVolumes: true })) };
    assert.match(await cluster.send(renewed, { dryRun: true }), /the data in .var.lib.mysql goes to the trash/);
    const [source] = cluster.mounts.map((mount) => mount.source);
    await cluster.deploy(file({}));
    assert.deepEqual(
      cluster.mounts.map((mount) => [mount.source, mount.volumeOptions]),
      [[source, {}]],
    );
  }
});

test("a volume's own options win, except one replica, and a preview gets none", async () => {
  const cluster = new Shop();
  const volumes = { data: { driver_opts: { size: "5G", replicas: 1 } }, uploads: { driver_opts: { replicas: 3 } } };
  const notes = await cluster.deploy(fileOf({ db: { volumes: ["data:/data", "uploads:/u"] } }, { ...ON, volumes }));
  assert.deepEqual(
    cluster.mounts.map(({ volumeOptions }) => volumeOptions),
    [
      { ...OPTIONS, size: "5G" },
      { ...OPTIONS, replicas: "3" },
    ],
  );
  assert.match(notes, /volume shop_data takes 5 ?GiB on each of 2 nodes$/m);
  const preview = new Shop(["a"]);
  assert.match(await preview.deploy(fileOf({ db: DB }), { expiresMs: 30 * 86_400_000 }), /is a preview/);
  assert.deepEqual(
    preview.mounts.map(({ volumeOptions }) => volumeOptions),
    [{}],
  );
});

test("what cannot be protected is rejected with its fix, or named if it is harmless", async () => {
  const cluster = new Shop();
  const nfs = { driver_opts: { type: "nfs", o: "addr=10.0.0.1", device: ":/x" } };
  const more = { ...ON, volumes: { data: {}, uploads: {}, nfs, old: { external: true } } };
  const plan = (other: object, db: object = DB) => cluster.send(fileOf({ db, other }, more, false), { dryRun: true });
  const global = { deploy: { mode: "global" } };
  const rejected: readonly (readonly [object, RegExp, object?])[] = [
    [{ volumes: ["/srv/x:/x"] }, /\/srv\/x of service shop_other cannot be protected, .* into a named volume/],
    [{ volumes: ["old:/x"] }, /volume old .* external, .*"name: old"/],
    [{ volumes: ["nfs:/x"] }, /shared storage, .*x-tsswarm.shared_volumes/],
    [{ volumes: ["nfs:/x", "uploads:/u"], deploy: { replicas: 2 } }, /move that mount to a service without volumes/],
    [{ volumes: ["data:/x:ro"], ...global }, /other services need one copy/],
    [{ ...WEB, deploy: { replicas: 2, placement: { max_replicas_per_node: 1 } } }, /max_replicas_per_node gives each/],
    [{ volumes: ["uploads:/u"], ...on("a") }, /shop_db, shop_other .* but only host-a meets all their constraints/],
    [{ volumes: ["uploads:/u"], ...on("a") }, /but no node meets all their constraints/, { ...DB, ...on("b") }],
  ];
  for (const [other, message, db] of rejected) await assert.rejects(plan(other, db), message);
  assert.match(
    await plan({ volumes: ["uploads:/u"], ...global }),
    /shop_uploads .* does not fail over, because each node/,
  );
  assert.match(await plan({ volumes: ["nfs:/x"], deploy: { replicas: 2 } }), /shop_nfs .* does not fail over/);
  assert.doesNotMatch(await plan({ volumes: ["/srv/x:/x:ro", "/var/run/docker.sock:/s"] }), /not fail over/);
  await assert.rejects(new Shop(["a"]).send(fileOf({ db: DB })), /x-tsswarm.failover: .*needs 3 managers/);
});

test("without the setting, the plan and the first deploy say which tasks a volume keeps on one node", async () => {
  const cluster = new Shop();
  const file = fileOf({ db: DB, web: WEB }, {});
  const note = /the tasks of shop_web \(2 replicas\) share one node, because of volume shop_uploads/;
  assert.match(await cluster.deploy(file), note);
  assert.doesNotMatch(await cluster.deploy(file), note);
  assert.match(await cluster.send(file, { dryRun: true }), note);
});

test("the volumes of a removed stack, and one that only a job uses, are gathered and converted too", async () => {
  const cluster = await apart();
  const job = { volumes: ["dumps:/dumps"], deploy: { mode: "replicated-job" } };
  const file = (more: object) =>
    fileOf({ db: DB, web: WEB, job }, { ...more, volumes: { data: {}, uploads: {}, dumps: {} } });
  const deploy = async (more: object): Promise<void> => {
    await cluster.send(file(more));
    cluster.until(() => cluster.live.some(({ serviceName }) => serviceName === "shop_job"));
    for (const task of cluster.live) if (task.serviceName === "shop_job") cluster.report(task, TaskState.COMPLETE);
    cluster.finish();
  };
  await deploy({});
  await cluster.control.removeStack({ stack: "shop", requestId: "" }, LOCAL);
  cluster.finish();
  await deploy(ON);
  assert.deepEqual(
    cluster.homes.map(({ disk, nodeId, protection }) => [nodeId, disk?.replicas, protection?.maxLossMs]),
    Array.from({ length: 3 }, () => ["b", 2, 30_000]),
  );
  assert.equal(
    cluster.view.volumeJobs.all().filter(({ volume, work }) => volume === "shop_dumps" && work?.$case === "convert")
      .length,
    0,
  );
});

test("an update that knows nothing of the setting keeps the volumes protected", async () => {
  const cluster = new Shop();
  await cluster.deploy(fileOf({ db: DB }, ON, false));
  const [{ id, meta } = assert.fail("no service")] = cluster.view.services.all();
  const spec = fileOf({ db: DB }, {}, false).services[0]?.spec;
  await cluster.control.updateService({ ...UpdateServiceRequest.create({ id, version: meta.version }), spec }, LOCAL);
  assert.deepEqual(cluster.service(id).spec.task.container.mounts[0]?.volumeOptions, OPTIONS);
});

test("--data-from puts the copies for a stack with the setting on one node", async () => {
  const cluster = await apart();
  await cluster.deploy(fileOf({ db: DB, web: WEB }));
  const text = JSON.stringify({
    services: { db: { image: "db", ...DB }, web: { image: "web", ...WEB } },
    volumes: { data: {}, uploads: {} },
    ...ON,
  });
  const { spec } = stackOf(projectOf(text, { isUp: true }), "staging");
  const options = { dryRun: true, dataFrom: { stack: "shop", refreshes: false } };
  const { fill } = await collectPages(cluster.control.deployStack(stackMessages(spec, options), LOCAL));
  const [first, second] = fill?.volumes ?? [];
  assert.deepEqual([second?.nodeId, first?.mount?.volumeOptions["size"]], [first?.nodeId, "auto"]);
});

test("the node that a volume has just left can be the standby", async () => {
  const cluster = await apart();
  const placement = { constraints: ["node.id!=a"] };
  await cluster.deploy(
    fileOf({ db: { ...DB, deploy: { placement } }, web: { ...WEB, deploy: { replicas: 2, placement } } }),
  );
  assert.deepEqual(cluster.states("shop_uploads"), ["b: active", "c: replica"]);
  assert.deepEqual(
    cluster.homes.map(({ protection }) => protection?.standbyNodeId),
    ["c", "c"],
  );
});

test("a conversion that fails after the move leaves the services running on the new node", async () => {
  const cluster = await apart();
  await cluster.send(fileOf({ db: DB, web: WEB }));
  cluster.until(() => cluster.view.volumeJobs.all().some(({ work }) => work?.$case === "convert"));
  cluster.broken.set("b", "no space left");
  assert.match(cluster.finish(DeploymentState.ROLLED_BACK), /could not be converted/);
  assert.deepEqual([cluster.live.length, cluster.nodes, cluster.mounts.some(failsOver)], [3, ["b"], false]);
});

test("a deployer's quota counts the data that the setting converts", async () => {
  const cluster = await apart();
  const send = (gib: number) =>
    cluster.sendAsDeployer(fileOf({ db: DB, web: WEB }), { limits: { volumeBytes: gib * 2 ** 30 } });
  await assert.rejects(send(3), /would total 3.1\d* ?GiB, and the limit is 3 ?GiB/);
  const silent = mock.method(cluster.deps.streams, "connect", () => ReadableStream.from([]));
  await assert.rejects(send(4), /volume shop_data must be measured/);
  silent.mock.restore();
  for (const _ of [1, 2]) {
    await send(4);
    cluster.finish();
    assert.deepEqual(
      cluster.homes.map(({ protection }) => protection?.maxLossMs),
      [30_000, 30_000],
    );
  }
});

test("a deploy neither moves nor describes another stack's volume that it reads", async () => {
  const cluster = new Shop();
  const placed = (constraint: string): object => ({ deploy: { placement: { constraints: [constraint] } } });
  const bank = (db: object): StackSpec => {
    const file = { services: { db: { image: "db", ...DB, ...db } }, volumes: { data: {} }, ...ON };
    return stackOf(projectOf(JSON.stringify(file), { isUp: true }), "bank").spec;
  };
  cluster.stacks.set("bank_data", "bank");
  await cluster.deploy(fileOf({ db: { ...DB, ...on("b") } }, {}));
  await cluster.deploy(fileOf({ db: DB }, {}));
  for (const db of [placed("node.id!=b"), {}]) {
    await cluster.send(bank(db));
    cluster.until(() => hasEnded(findDeployment(cluster.view, { stack: "bank", requestId: "" })));
    cluster.settle();
  }
  const more = { ...ON, volumes: { data: {}, theirs: { external: true, name: "bank_data" } } };
  const plan = await cluster.send(fileOf({ db: { volumes: ["data:/data", "theirs:/in:ro"] } }, more), { dryRun: true });
  assert.match(plan, /volume shop_data will move from host-b/);
  assert.doesNotMatch(plan, /volume bank_data (takes|will move)/);
});
