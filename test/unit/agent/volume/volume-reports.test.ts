// Tests reporting real volumes to a real store: removals, lost volumes, the guard for required volumes, and prune.

import assert from "node:assert/strict";
import { existsSync, readdirSync } from "node:fs";
import { mkdtemp, rename, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { LocalVolumes, VolumeReporter, createVolumeHandlers, retainedVolumes } from "../../../../agent/index.ts";
import { GATE_WAIT_MS } from "../../../../agent/volume/replica-gate.ts";
import { findNode } from "../../../../manager/lifecycle/nodes/nodes.ts";
import { newStep } from "../../../../manager/lifecycle/stacks/deployments.ts";
import { RemoveVolumeRequest_Scope as Scope } from "../../../../proto/gen/local.ts";
import { neededVolumes, reportVolumes } from "../../../../manager/mechanisms/dispatcher/volume-reports.ts";
import type { Store } from "../../../../manager/persistence/store/store.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { systemRandom } from "../../../../proto/base/random.ts";
import { Deployment } from "../../../../proto/gen/stacks.ts";
import { ActivateWork } from "../../../../proto/gen/volume-jobs.ts";
import { type ReportVolumesRequest, VolumeDisk } from "../../../../proto/gen/volumes.ts";
import { DeploymentState, withMeta } from "../../../../proto/model/service/stack.ts";
import { addService } from "../../../support/manager/cluster-state.ts";
import { spinUntil } from "../../../support/time/spin-until.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";
import { copiesOf, mounting, putCopy, volumeStore } from "../../../support/manager/volume-state.ts";

const { signal } = new AbortController();
const CALL = { signal, caller: { kind: "local" } } as const;
const PLAIN = { driver: "", labels: {}, options: {} };

/** Node n1, which can be restarted on the same directory. */
class TestNode {
  readonly clock = new ManualClock();
  readonly requests: ReportVolumesRequest[] = [];
  readonly dir: string;
  readonly store: Store;
  volumes!: LocalVolumes;
  reporter!: VolumeReporter;
  disconnect = (): Promise<void> => Promise.resolve();

  constructor(dir: string, store: Store) {
    this.dir = dir;
    this.store = store;
  }

  get handlers(): ReturnType<typeof createVolumeHandlers> {
    return createVolumeHandlers(this.volumes, () => this.reporter);
  }

  async start(): Promise<void> {
    await this.disconnect();
    const deps = { clock: this.clock, logger: silentLogger };
    this.volumes = new LocalVolumes({ ...deps, isMember: () => true, dir: this.dir, random: systemRandom });
    this.reporter = new VolumeReporter({ ...deps, volumes: this.volumes });
    await this.volumes.open();
  }

  async connect(change: Partial<Parameters<VolumeReporter["run"]>[0]> = {}): Promise<void> {
    const stop = new AbortController();
    const leader: Parameters<VolumeReporter["run"]>[0] = {
      reportVolumes: (request) => {
        this.requests.push(request);
        return reportVolumes(this.store, request, () => "n1");
      },
      reportTrash: () => Promise.resolve({ stored: true }),
      neededVolumes: ({ names }) =>
        Promise.resolve(neededVolumes(this.store.view(), findNode(this.store.view(), "n1"), names)),
      ...change,
    };
    const over = assert.rejects(this.reporter.run(leader, "s1", stop.signal), { name: "AbortError" });
    this.disconnect = () => {
      stop.abort();
      return over;
    };
    await this.reporter.flush(signal);
  }

  async create(...names: readonly string[]): Promise<void> {
    for (const name of names) await this.volumes.create({ ...PLAIN, name }, signal);
  }

  write(name: string): Promise<void> {
    return writeFile(join(this.dir, name, "_data/file"), "rows");
  }

  require(name: string): Promise<unknown> {
    const uses = [{ ...PLAIN, name, target: "/data", image: undefined }];
    return this.volumes.hold({ containerId: "c", task: "db.1", uses, required: [name] }, signal);
  }

  prune(all: boolean): AsyncIterable<{ readonly name: string; readonly warning?: string | undefined }> {
    return this.handlers.pruneVolumes({ all, filters: [], withWarnings: true }, CALL);
  }

  names(): readonly string[] {
    return this.volumes.list().map(({ name }) => name);
  }
}

async function open(t: TestContext): Promise<TestNode> {
  const node = new TestNode(await mkdtemp(join(tmpdir(), "tsswarm-volume-reports-")), await volumeStore());
  t.after(async () => {
    await node.disconnect();
    await rm(node.dir, { recursive: true, force: true, maxRetries: 5 });
  });
  await node.start();
  return node;
}

/** The home of db is on n1, and n2 has an older copy. */
async function withHome(t: TestContext): Promise<TestNode> {
  const node = await open(t);
  await node.create("data");
  await node.write("data");
  await putCopy(node.store, "n1.data", { homeOf: ["db"] });
  await putCopy(node.store, "n2.data");
  return node;
}

test("named volumes are reported when a session starts, and after that only what changes", async (t) => {
  const node = await open(t);
  await node.create("empty", "full", "");
  await node.write("full");
  await node.volumes.create({ ...PLAIN, name: "nfs", options: { type: "nfs", device: ":/export" } }, signal);
  await node.connect();
  assert.deepEqual(copiesOf(node.store), { "n1.empty": "", "n1.full": "hasData", "n1.nfs": "shared" });
  await node.reporter.flush(signal);
  assert.equal(node.requests.length, 1);

  await node.write("empty");
  await spinUntil(() => {
    void node.clock.advance(5_000);
    return copiesOf(node.store)["n1.empty"] === "hasData";
  });
  assert.deepEqual(
    node.requests.slice(1).flatMap(({ volumes }) => volumes.map(({ name }) => name)),
    ["empty"],
  );
});

test("volume rm releases the home before it returns, and older copies become stale", async (t) => {
  const node = await withHome(t);
  await node.connect();
  const both = /also has a copy on \S+: "tsswarm volume rm --local data" .*"tsswarm volume rm --cluster data"/;
  await assert.rejects(async () => node.handlers.removeVolume({ name: "data" }, CALL), both);
  assert.deepEqual(node.names(), ["data"]);
  await node.handlers.removeVolume({ name: "data", scope: Scope.THIS_NODE }, CALL);
  assert.deepEqual(copiesOf(node.store), { "n2.data": "hasData stale" });
  assert.deepEqual(readdirSync(join(node.dir, ".removed")), []);
  // A task that was placed just before the removal gets a new volume.
  await node.require("data");
});

test("volume rm deletes an only copy, and does not guess if the volume is elsewhere or the leader cannot tell", async (t) => {
  const node = await withHome(t);
  const remove = async (name: string, scope?: Scope): Promise<unknown> =>
    node.handlers.removeVolume({ name, scope }, CALL);
  await node.create("alone");
  await node.connect({ neededVolumes: () => Promise.resolve({ names: [] }) });
  await assert.rejects(remove("alone"), /other nodes may have copies.*--local alone/);
  await node.disconnect();
  await node.connect();
  await remove("alone");
  await remove("data", Scope.DOCKER_API);
  await assert.rejects(remove("data"), /is not on this node, but on .*--cluster data/);
  await assert.rejects(remove("unknown"), { code: "NotFound" });
  assert.deepEqual(node.names(), []);
});

test("volume create fails if the volume exists with other options", async (t) => {
  const node = await open(t);
  const create = async (name: string, options: Record<string, string>): Promise<unknown> =>
    node.handlers.createVolume({ ...PLAIN, name, options }, CALL);
  const nfs = { type: "nfs", device: ":/export" };
  for (const options of [nfs, { device: nfs.device, type: nfs.type }, {}]) await create("nfs", options);
  await assert.rejects(create("nfs", { ...nfs, device: ":/other" }), /nfs already exists .* other options/);
  await node.create("plain");
  await assert.rejects(create("plain", { size: "1g" }), { code: "FailedPrecondition" });
  assert.deepEqual([node.volumes.optionsOf("nfs"), node.volumes.optionsOf("plain")], [nfs, {}]);
});

test("the volume of a service without a container is not free space", async (t) => {
  const node = await withHome(t);
  await node.create("alone");
  await node.connect({ neededVolumes: () => Promise.resolve({ names: ["data"] }) });
  const retained = (): Promise<unknown> => retainedVolumes({ cluster: node.reporter, volumes: node.volumes }, signal);
  assert.deepEqual(await retained(), new Set(["data"]));
  await node.disconnect();
  assert.deepEqual(await retained(), new Set());
});

test("a removal without a leader survives a restart, and comes before the new volume", async (t) => {
  const node = await withHome(t);
  await node.volumes.remove("data", signal);
  assert.deepEqual(readdirSync(join(node.dir, ".removed")), ["data"]);
  await node.start();
  await node.require("data");
  await node.start();
  await node.connect();
  assert.deepEqual(copiesOf(node.store), { "n1.data": "", "n2.data": "hasData stale" });
  await node.start();
  assert.deepEqual(node.volumes.removals(), []);
});

test("acknowledging one removal does not drop a later one of the same name", async (t) => {
  const node = await withHome(t);
  await node.volumes.remove("data", signal);
  const first = node.volumes.removals();
  await node.create("data");
  await node.volumes.remove("data", signal);
  await node.volumes.acknowledge(first, signal);
  await node.start();
  assert.deepEqual(node.volumes.removals(), [{ name: "data" }]);
});

test("a home that disappears is marked missing, and its task is rejected until the directory is back", async (t) => {
  const node = await withHome(t);
  await node.create("other");
  await node.connect();
  await rename(join(node.dir, "data"), join(node.dir, ".away"));
  await rm(join(node.dir, "other"), { recursive: true });
  await assert.rejects(
    node.require("data"),
    /volume data .* is missing from this node: .*"tsswarm volume ls --cluster"/,
  );
  assert.equal(existsSync(join(node.dir, "data")), false);
  await node.reporter.flush(signal);
  assert.deepEqual(copiesOf(node.store), { "n1.data": "db hasData missing", "n2.data": "hasData" });

  await rename(join(node.dir, ".away"), join(node.dir, "data"));
  await node.reporter.flush(signal);
  assert.equal(copiesOf(node.store)["n1.data"], "db hasData");
  await node.require("data");
});

test("a report of several pages leaves no gap between them", async (t) => {
  const node = await open(t);
  const names = Array.from({ length: 501 }, (_, at) => `v${1000 + at}`);
  const records = names.map((name) => ({ ...PLAIN, name, createdAtMs: 0, containerId: "" }));
  t.mock.method(node.volumes, "named", () => records);
  for (const gone of ["aa", "v1499x", "zz"]) await putCopy(node.store, `n1.${gone}`);
  await node.connect();
  assert.equal(node.requests.length, 2);
  assert.deepEqual(
    Object.keys(copiesOf(node.store)).sort(),
    names.map((name) => `n1.${name}`),
  );
});

test("while the managers cannot store volumes, removals are not kept and the report is repeated", async (t) => {
  const node = await open(t);
  await node.create("data", "gone");
  await node.volumes.remove("gone", signal);
  let isUpgraded = false;
  await node.connect({
    reportVolumes: (request) =>
      isUpgraded ? reportVolumes(node.store, request, () => "n1") : Promise.resolve({ stored: false }),
  });
  assert.deepEqual(node.volumes.removals(), []);
  isUpgraded = true;
  await node.reporter.flush(signal);
  assert.deepEqual(copiesOf(node.store), { "n1.data": "" });
});

test("prune keeps volumes that a service uses, and releases the homes of the rest", async (t) => {
  const node = await withHome(t);
  const { name: adopted } = await node.volumes.create({ ...PLAIN, name: "" }, signal);
  await node.create("kept");
  await addService(node.store, "s1", { spec: mounting("idle", "kept", { replicas: 0 }) });
  await addService(node.store, "s2", { spec: mounting("rescue", adopted) });
  await node.connect();
  await Array.fromAsync(node.prune(true));
  assert.deepEqual(node.names(), [adopted, "kept"]);
  assert.deepEqual(copiesOf(node.store), { "n1.kept": "", "n2.data": "hasData stale" });
});

test("prune keeps the volumes of services that a stack deployment in progress has yet to create or restore", async (t) => {
  const node = await open(t);
  await node.create("next", "before", "db-2", "unused");
  const deployment = withMeta(Deployment.create({ id: "d1", stack: "shop", state: DeploymentState.DEPLOYING }));
  await node.store.update((tx) => {
    tx.deployments.create(deployment);
    tx.deploymentSteps.create(newStep("d1", 0, { specBefore: mounting("old", "before") }));
    tx.deploymentSteps.create(newStep("d1", 1, { service: mounting("new", "next") }));
    tx.deploymentSteps.create(newStep("d1", 2, { service: mounting("db", "{{.Service.Name}}-{{.Task.Slot}}") }));
  });
  await node.connect();
  await Array.fromAsync(node.prune(true));
  assert.deepEqual(node.names(), ["before", "db-2", "next"]);
  await node.store.update((tx) =>
    tx.deployments.update({ ...(tx.deployments.get("d1") ?? assert.fail()), state: DeploymentState.COMPLETE }),
  );
  await Array.fromAsync(node.prune(true));
  assert.deepEqual(node.names(), []);
});

test("without a leader, prune removes only anonymous volumes, and fails if named ones were requested", async (t) => {
  const node = await withHome(t);
  await node.create("");
  assert.equal((await Array.fromAsync(node.prune(false))).length, 1);
  await node.create("");
  const failed = assert.rejects(
    Array.fromAsync(node.prune(true)),
    /1 named volume was not pruned: no manager is available/,
  );
  await node.clock.advance(10_000);
  await failed;
  assert.deepEqual(node.names(), ["data"]);
});

test("the leader's response admits a copy, unless another one has a higher epoch", async (t) => {
  const node = await open(t);
  await node.create("current", "replaced");
  for (const [name, epoch] of [
    ["current", 9],
    ["replaced", 1],
  ] as const) {
    await node.volumes.copies.activate(name, ActivateWork.create({ lineage: name, epoch }), signal);
    await putCopy(node.store, `n2.${name}`, { disk: VolumeDisk.create({ lineage: name, epoch: 5 }) });
  }
  const pass = (name: string): Promise<void> => node.volumes.gate.pass(node.volumes.get(name), signal);
  const unanswered = assert.rejects(pass("current"), /no leader has confirmed/);
  await node.clock.advance(GATE_WAIT_MS);
  await unanswered;
  const waiting = [pass("current"), assert.rejects(pass("replaced"), /a failover has replaced it/)];
  await node.connect();
  await Promise.all(waiting);
  await node.volumes.copies.activate("replaced", ActivateWork.create({ lineage: "replaced", epoch: 10 }), signal);
  await pass("replaced");
});
