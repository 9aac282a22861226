// What `up` and `stack deploy` do with bound files, per-node directories and the volumes that managers have named.

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { workloadEffects } from "../../../../../manager/features/maintenance/reboot/workloads.ts";
import { whyImmovable } from "../../../../../manager/mechanisms/orchestrator/rebalance-plan.ts";
import { withMounts } from "../../../../../proto/model/image/mounted-images.ts";
import { ContainerStatus } from "../../../../../proto/gen/objects.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { VERSION } from "../../../../../proto/model/levels.ts";
import { Mount, Mount_Type } from "../../../../../proto/gen/specs.ts";
import { reportAnonymousVolumes } from "../../../../support/clusters/anonymous-volumes.ts";
import { BoundProject } from "./support/bound-project.ts";
import { copyOn, putCopies } from "../../../../../manager/mechanisms/volumes/copies.ts";

const BIND = ["./app.db:/app.db"];
const MOUNT = ["shop_file.app_x2e_db/files:/app.db"];

const taskIds = ({ cluster }: BoundProject): readonly string[] =>
  cluster.fake.running(cluster.service("shop_web").id).map(({ id }) => id);

/** Deploys one replica, whose node then reports a write to the file. */
async function written(t: TestContext): Promise<BoundProject> {
  const project = new BoundProject(t, { web: BIND }, { "app.db": "schema" });
  await project.up();
  const [{ source: volume, volumeSeed } = Mount.create()] = project.mountsOf("web");
  const state = { content: volumeSeed?.files?.content ?? "", replacedAtMs: 0, changed: true };
  const files = [{ volume, hostname: "a", state }];
  const { listDirectoryVolumes } = project.cluster.client;
  project.control = {
    async listDirectoryVolumes(request, options) {
      const { keptPaths } = project.mountsOf("web")[0] ?? {};
      return {
        ...(await listDirectoryVolumes(request, options)),
        files,
        kept: keptPaths ? { [volume]: keptPaths } : {},
      };
    },
  };
  return project;
}

for (const deploy of [{}, { replicas: 3 }, { mode: "global" }])
  test(`an edit of an unchanged file replaces the tasks, which stay spread: ${JSON.stringify(deploy)}`, async (t) => {
    const project = new BoundProject(t, { web: { volumes: BIND, deploy } }, { "app.db": "one" });
    await project.up();
    const before = taskIds(project);
    project.write({ "app.db": "two" });
    await project.up();
    const tasks = project.cluster.fake.running(project.cluster.service("shop_web").id);
    assert.ok(tasks.every(({ id }) => !before.includes(id)));
    const nodes = Math.min(before.length, project.cluster.fake.view.nodes.all().length);
    assert.deepEqual([project.mounts("web"), new Set(tasks.map(({ nodeId }) => nodeId)).size], [MOUNT, nodes]);
  });

test("a file that changed on both sides stops the deploy until it is replaced", async (t) => {
  const project = await written(t);
  assert.match(await project.up(), /is up to date/);
  const before = taskIds(project);
  project.write({ "app.db": "edited" });
  const { code, err } = await project.tryUp();
  assert.match(err, /nothing was changed:\n.*changed both here and in volume .* up --replace \.\/app.db/);
  assert.deepEqual([code, taskIds(project), project.uploads.size], [1, before, 1]);
  const tasks = taskIds(project);
  await project.up("--keep", "./app.db");
  assert.match(await project.up(), /its local change is not deployed.*up to date/s);
  assert.deepEqual(taskIds(project), tasks);
  await project.up("--replace", "./app.db", "--yes");
  assert.ok(project.mountsOf("web")[0]?.volumeSeed?.files?.replacedAtMs);
  project.control = {};
  assert.match(await project.up(), /is up to date/);
});

test("a written file stays in its volume without the local one and with :ro, and is not split", async (t) => {
  const project = await written(t);
  project.edit({ web: { volumes: BIND, deploy: { replicas: 3 } } });
  assert.match((await project.tryUp()).err, /would start without it.*single_copy_volumes/);
  project.edit({ web: BIND });
  rmSync(`${project.dir}/app.db`);
  assert.match(await project.up(), /is up to date/);
  project.edit({ web: [`${BIND[0]}:ro`] });
  await project.up();
  assert.deepEqual(project.mounts("web"), [`${MOUNT[0]}:ro`]);
});

/** A service as `up` of 0.4.0 deployed it. Its task's node runs `engineVersion`. */
async function withPrivateCopy(t: TestContext, engineVersion = "0.4.0", replicas = 1): Promise<BoundProject> {
  const project = new BoundProject(
    t,
    { web: { volumes: [`${BIND[0]}:ro`], deploy: { replicas } } },
    { "app.db": "schema" },
  );
  await project.up();
  const { fake } = project.cluster;
  const [{ image, ...mount } = Mount.create({ type: Mount_Type.IMAGE })] = project.mountsOf("web");
  const copy = image?.files && { ...image, files: { ...image.files, privateCopy: true } };
  fake.updateService(project.cluster.service("shop_web").id, (spec) =>
    withMounts(spec, [{ ...mount, readOnly: false, image: copy }]),
  );
  fake.settle();
  const { nodeId } = fake.running(project.cluster.service("shop_web").id)[0] ?? assert.fail();
  fake.changeNode(nodeId, (node) => ({ ...node, description: { ...node.description, engineVersion } }));
  project.edit({ web: { volumes: BIND, deploy: { replicas } } });
  return project;
}

test("no update, scaling, drain or reboot drops a private copy on a node of 0.4.0 unasked", async (t) => {
  const project = await withPrivateCopy(t);
  const { fake } = project.cluster;
  const before = taskIds(project);
  const { nodeId } = fake.running(project.cluster.service("shop_web").id)[0] ?? assert.fail();
  const other = fake.view.nodes.all().find(({ id }) => id !== nodeId)?.id ?? assert.fail();
  for (const command of [
    "service update -d --force shop_web",
    `service update -d --constraint-add node.id!=${nodeId} shop_web`,
    "service scale -d shop_web=0",
    `node drain ${nodeId}`,
    `node drain ${other} ${nodeId}`,
    `node update --availability drain ${nodeId}`,
  ]) {
    const { code, err } = await project.run(command.split(" "));
    assert.match(err, /written to \/app.db is lost with its task: first upgrade/, command);
    assert.equal(code, 1);
  }
  const effects = workloadEffects(fake.view, nodeId, { anonymousVolumes: [], containers: [] });
  assert.match(effects.find(({ downtimeKey }) => downtimeKey !== "")?.text ?? "", /app.db is lost/);
  assert.match(whyImmovable(project.cluster.service("shop_web"), []) ?? "", /"tsswarm up"/);
  const succeeds = async (command: string): Promise<void> => {
    const { code, err } = await project.run(command.split(" "));
    assert.equal(code, 0, err);
    fake.settle();
  };
  await succeeds("service update -d --label-add a=b shop_web");
  await succeeds(`node drain ${other}`);
  assert.deepEqual(taskIds(project), before);
  await succeeds(`node drain --force ${nodeId}`);
  await succeeds("service update -d --mount-rm /app.db shop_web");
});

test("no new secret or node label drops a private copy on a node of 0.4.0", async (t) => {
  const project = await withPrivateCopy(t, VERSION);
  const { fake } = project.cluster;
  const run = async (command: string): Promise<string> => {
    const { code, err } = await project.run(command.split(" "));
    fake.settle();
    return `${code} ${err}`;
  };
  project.write({ one: "1", two: "2" });
  assert.match(await run(`secret create key ${project.dir}/one`), /^0/);
  assert.match(await run("service update -d --secret-add key --constraint-add node.labels.a!=b shop_web"), /^0/);
  const { nodeId } = fake.running(project.cluster.service("shop_web").id)[0] ?? assert.fail();
  fake.changeNode(nodeId, (node) => ({ ...node, description: { ...node.description, engineVersion: "0.4.0" } }));
  for (const command of [`node update --label-add a=b ${nodeId}`, `secret set -d key ${project.dir}/two`])
    assert.match(await run(command), /^1 .*written to \/app.db is lost with its task: first upgrade/s, command);
  assert.match(await run(`node update --label-add a=c ${nodeId}`), /^0/);
});

test("up asks before it replaces a task that has a private copy on a node of 0.4.0", async (t) => {
  const project = await withPrivateCopy(t);
  const { code, err, out } = await project.tryUp();
  assert.match(`${code} ${out}${err}`, /^1 .*\/app.db moves to a volume/s);
  await project.up("--yes");
  assert.deepEqual(project.mounts("web"), MOUNT);
});

function reportChangedCopies({ cluster: { fake } }: BoundProject): void {
  const container = ContainerStatus.create({ anonymousVolumes: { paths: ["/app.db"] } });
  fake.commit((tx) =>
    tx.tasks.all().map((task) => tx.tasks.update({ ...task, status: { ...task.status, container } })),
  );
  fake.settle();
}

test("a changed private copy stays through updates, the first up and its rollback", async (t) => {
  const project = await withPrivateCopy(t, VERSION);
  const before = taskIds(project);
  reportChangedCopies(project);
  assert.deepEqual([project.mounts("web"), taskIds(project)], [MOUNT, before]);
  for (const command of ["service update -d --force shop_web", "up", "service rollback -d shop_web"]) {
    const { code, err } = await (command === "up" ? project.tryUp() : project.run(command.split(" ")));
    project.cluster.fake.settle();
    assert.deepEqual([code, project.mounts("web")], [0, MOUNT], err);
  }
});

test("a first up that is rolled back leaves the service on the file's volume", async (t) => {
  const project = await withPrivateCopy(t, VERSION);
  project.cluster.fake.fate = ({ spec, status }) =>
    spec.container.image === "web:2" && status.state === TaskState.RUNNING ? TaskState.FAILED : undefined;
  project.edit({ web: { image: "web:2", volumes: BIND, deploy: { update_config: { failure_action: "rollback" } } } });
  assert.equal((await project.tryUp()).code, 1);
  assert.deepEqual(
    [project.cluster.service("shop_web").spec.task.container.image, project.mounts("web")],
    ["web:1", MOUNT],
  );
});

test("up asks before it leaves the changed copies of several replicas behind", async (t) => {
  const project = await withPrivateCopy(t, VERSION, 2);
  reportChangedCopies(project);
  const { code, err, out } = await project.tryUp();
  assert.match(`${code} ${out}${err}`, /^1 .*stays in volume shop_web_copy\.\w+\.1: .* \.\/app\.db/s);
  await project.up("--yes");
  assert.deepEqual(project.mounts("web"), MOUNT);
});

/** The tasks first change their copies as they exit. */
function writeAtExit(project: BoundProject, ids: readonly string[]): void {
  const { fake } = project.cluster;
  const container = ContainerStatus.create({ anonymousVolumes: { paths: ["/app.db"] } });
  const step = fake.step.bind(fake);
  fake.step = (...rest) => {
    const result = step(...rest);
    fake.commit((tx) => {
      for (const task of ids.flatMap((id) => tx.tasks.get(id) ?? []))
        if (task.status.state === TaskState.SHUTDOWN && task.status.container?.anonymousVolumes === undefined)
          tx.tasks.update({ ...task, status: { ...task.status, container } });
    });
    return result;
  };
}

const OWN_COPY = /^shop_web_copy\.\w+\.\{\{\.Task\.Slot\}\}$/;

for (const index of [0, 1])
  test(`a replica's first write during the first up stays with its slot, and fails the deploy: ${index}`, async (t) => {
    const project = await withPrivateCopy(t, VERSION, 2);
    const { fake } = project.cluster;
    const running = () => fake.running(project.cluster.service("shop_web").id);
    const writer = running()[index] ?? assert.fail();
    writeAtExit(project, [writer.id]);
    const first = await project.tryUp();
    assert.match(`${first.code} ${first.out}${first.err}`, /^1 .*wrote to \/app\.db during the update/s);
    fake.settle();
    const kept = fake.view.tasks.get(writer.id)?.spec.container.mounts[0]?.source ?? "";
    assert.match(kept, OWN_COPY);
    const successor = running().find(({ slot }) => slot === writer.slot);
    assert.deepEqual([successor?.nodeId, successor?.spec.container.mounts[0]?.source], [writer.nodeId, kept]);
    const second = await project.tryUp();
    assert.match(`${second.code} ${second.out}${second.err}`, /^1 .*stays in volume shop_web_copy/s);
    await project.up("--yes");
    assert.deepEqual(project.mounts("web"), MOUNT);
  });

test("after a failed first up, the replicas that still have private copies do not share one volume", async (t) => {
  const project = await withPrivateCopy(t, VERSION, 3);
  const { fake } = project.cluster;
  const before = taskIds(project);
  fake.fate = ({ spec, status }) =>
    spec.container.image === "web:2" && status.state === TaskState.RUNNING ? TaskState.FAILED : undefined;
  project.edit({ web: { image: "web:2", volumes: BIND, deploy: { replicas: 3 } } });
  assert.equal((await project.tryUp()).code, 1);
  reportChangedCopies(project);
  const left = before.filter((id) => taskIds(project).includes(id)).map((id) => fake.view.tasks.get(id));
  assert.equal(left.length, 2);
  for (const each of [...left.map((task) => task?.spec), project.cluster.service("shop_web").spec.task])
    assert.match(each?.container.mounts[0]?.source ?? "", OWN_COPY);
});

test("a global service has the seed of its directory after down and up, for nodes that join", async (t) => {
  const project = new BoundProject(
    t,
    { web: { volumes: ["./conf:/conf"], deploy: { mode: "global" } } },
    { "conf/a": "" },
  );
  await project.up();
  const { fake } = project.cluster;
  fake.commit((tx) => {
    const copies = tx.nodes.all().map((node) => copyOn(tx, node, "shop_dir.conf"));
    putCopies(
      tx,
      copies.map((copy) => ({ ...copy, reported: true, hasData: true })),
    );
  });
  await project.disk.follow(fake);
  await project.cluster.remove();
  await project.up();
  assert.deepEqual(project.sent("web"), ["a"]);
  assert.match(await project.up(), /is up to date/);
  project.write({ "conf/b": "" });
  await project.up();
  assert.deepEqual([project.sent("web"), project.filesIn("shop_dir.conf")], [["a", "b"], { a: "", b: "" }]);
  assert.match(await project.up(), /is up to date/);
});

test("a stack keeps an image's volume through deploys and its removal, and asks before a mount hides it", async (t) => {
  const project = new BoundProject(t, { web: {} });
  await project.stackDeploy();
  reportAnonymousVolumes(project.cluster.fake, "/data");
  const [mounts, before] = [project.mounts("web"), taskIds(project)];
  assert.match(mounts.join(), /^shop_web_anon\.data\./);
  assert.match((await project.stackDeploy()).out, /is up to date/);
  assert.deepEqual(taskIds(project), before);
  await project.cluster.remove();
  assert.equal((await project.stackDeploy()).code, 0);
  project.imageVolumes = { paths: ["/data"] };
  await project.up();
  assert.deepEqual(project.mounts("web"), mounts);
  project.edit({ web: ["data:/data"] }, "volumes: { data: {} }");
  const { code, err, out } = await project.stackDeploy();
  assert.match(`${code} ${out}${err}`, /^1 .*\/data changes from volume shop_web_anon.* its data stays behind/s);
});

/** Returns the mounts that the service had before its stack was removed. */
async function removedWithKeptVolume(project: BoundProject): Promise<readonly string[]> {
  await project.stackDeploy();
  reportAnonymousVolumes(project.cluster.fake, "/data");
  const mounts = project.mounts("web");
  await project.cluster.remove();
  return mounts;
}

test("a removed stack gets its kept volume back a year later, and after a deploy that failed", async (t) => {
  const project = new BoundProject(t, { web: {} });
  const { fake } = project.cluster;
  const passYear = (): void => {
    fake.nowMs += 365 * 86_400_000;
    fake.settle();
  };
  const mounts = await removedWithKeptVolume(project);
  passYear();
  project.edit({ web: { image: "sick:1" } });
  assert.equal((await project.stackDeploy()).code, 1);
  passYear();
  project.edit({ web: {} });
  assert.equal((await project.stackDeploy()).code, 0);
  assert.deepEqual(project.mounts("web"), mounts);
  await project.cluster.remove();
  fake.commit((tx) => tx.volumes.all().forEach(({ id }) => tx.volumes.remove(id)));
  passYear();
  assert.deepEqual(fake.view.deployments.all(), []);
});

test("a removed stack with a kept volume returns with several replicas only once its file says what they get", async (t) => {
  const project = new BoundProject(t, { web: {} });
  const mounts = await removedWithKeptVolume(project);
  project.edit({ web: { deploy: { replicas: 3 } } });
  const { code, err } = await project.stackDeploy();
  assert.match(`${code} ${err}`, /^1 .*kept data in \/data.*x-tsswarm.anonymous_volumes/s);
  project.edit({ web: { deploy: { replicas: 3 }, "x-tsswarm": { anonymous_volumes: "keep" } } });
  assert.equal((await project.stackDeploy()).code, 0);
  assert.deepEqual(project.mounts("web"), mounts);
});
