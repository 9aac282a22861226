// Volumes as tasks see them, with real containers and real volumes.

import assert from "node:assert/strict";
import {
  chownSync,
  existsSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { ContainerImage } from "../../agent/container/deps.ts";
import { ContainerExecutor } from "../../agent/task/executor.ts";
import type { Controller } from "../../agent/exec/executor.ts";
import { LocalVolumes } from "../../agent/volume/local.ts";
import { openCgroups } from "../../native/index.ts";
import { containerIdOf } from "../../proto/base/container-id.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { silentLogger } from "../../proto/base/log.ts";
import { systemRandom } from "../../proto/base/random.ts";
import { Mount, Mount_Type, OneOff } from "../../proto/gen/specs.ts";
import { newId } from "../../proto/model/ids.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { STACK_LABEL } from "../../proto/model/service/stack.ts";
import { TaskState } from "../../proto/model/task/state.ts";
import { KEPT_LABEL } from "../../proto/model/volume/anonymous.ts";
import { makeTask } from "../support/fixtures/tasks.ts";
import { makeExecutor } from "./support/executor.ts";
import { bound } from "./support/harness.ts";
import { makeTestBed } from "./support/tiny-root.ts";

const bed = makeTestBed();
const database = join(bed.base, "database");
const dir = join(bed.base, "volumes");

interface Node {
  readonly executor: ContainerExecutor;
  readonly volumes: LocalVolumes;
}

/** Creates the task dependencies as a starting daemon would. */
async function openNode(): Promise<Node> {
  const volumes = new LocalVolumes({
    dir,
    clock: systemClock,
    random: systemRandom,
    logger: silentLogger,
  });
  await volumes.open();
  const config = { config: { Volumes: { "/var/db/": {}, "/cache": {} } } };
  const image = { id: "sha256:db", config, layers: [database, bed.layer] };
  return { executor: makeExecutor(bed, { image, volumes }), volumes };
}

let node: Node;

before(async () => {
  mkdirSync(join(database, "var/db"), { recursive: true });
  writeFileSync(join(database, "var/db/schema"), "v1\n");
  chownSync(join(database, "var/db"), 1000, 1001);
  node = await openNode();
});

after(async () => {
  await (await openNode()).executor.sweep(new Set(), bound());
  await openCgroups().removeTree(bed.cgroupParent, bound());
  bed.remove();
});

function mount(source: string, target: string, change: Partial<Mount> = {}): Mount {
  return { ...Mount.create(), type: Mount_Type.VOLUME, source, target, ...change };
}

function taskOf(script: string, mounts: readonly Mount[] = []): NormalizedTask {
  const made = makeTask("t", { image: "db" });
  const container = {
    ...made.spec.container,
    command: ["/bin/sh", "-c", script],
    user: "bob",
    stopGraceMs: 100,
    mounts,
  };
  return { ...made, id: newId(systemRandom), spec: { ...made.spec, container } };
}

async function up(task: NormalizedTask): Promise<Controller> {
  const controller = await node.executor.controller(task, bound());
  await controller.prepare(bound());
  await controller.start(bound());
  return controller;
}

/** Runs the task to completion and returns its exit code. */
async function run(task: NormalizedTask): Promise<number | undefined> {
  const controller = await up(task);
  await controller.wait(bound());
  const code = controller.status().container?.exitCode;
  await controller.remove(bound());
  return code;
}

test("an image's VOLUME is private to the container, and is deleted when the task is removed, not when it exits", async () => {
  const task = taskOf("grep v1 /var/db/schema && echo data > /var/db/new && test ! -w /cache");
  const controller = await up(task);
  await controller.wait(bound());
  assert.equal(controller.status().container?.exitCode, 0);
  const [own, ...others] = node.volumes.list().filter(({ mountpoint }) => existsSync(join(mountpoint, "new")));
  assert.ok(own !== undefined && others.length === 0);
  assert.equal(node.volumes.list().length, 2);
  await assert.rejects(node.volumes.remove(own.name, bound()), /volume is in use - \[web\.1 \(.*\), ended\]/);
  await controller.remove(bound());
  assert.deepEqual(node.volumes.list(), []);
});

test("a named volume outlives its task, and the slot's next task finds it whatever the image has at that path", async () => {
  const data = mount("data-{{.Task.Slot}}", "/var/db");
  assert.equal(await run(taskOf("echo v2 > /var/db/schema || echo v2 > /var/db/mine", [data])), 0);
  assert.equal(readFileSync(join(dir, "data-1/_data/mine"), "utf8"), "v2\n");
  assert.equal(await run(taskOf("grep v1 /var/db/schema && grep v2 /var/db/mine", [data])), 0);
  // Mounted above the image's own volume, which would otherwise hide it and be deleted with the container.
  const above = mount("all", "/var", { volumeLabels: { tier: "gold" } });
  assert.equal(await run(taskOf("echo kept > /var/db/mine", [above])), 0);
  assert.equal(readFileSync(join(dir, "all/_data/db/mine"), "utf8"), "kept\n");
  assert.deepEqual(
    node.volumes.list().map(({ labels, name }) => [name, labels]),
    [
      ["all", { tier: "gold" }],
      ["data-1", {}],
    ],
  );
  const nothing = mount("bare", "/var/db", { volumeNoCopy: true });
  assert.equal(await run(taskOf("test ! -e /var/db/schema", [nothing])), 0);
  const readOnly = mount("data-1", "/var/db", { readOnly: true });
  assert.equal(await run(taskOf("cat /var/db/mine && ! echo x > /var/db/mine", [readOnly])), 0);
});

/** Its VOLUME /site has a page with that version, and a file of that name. */
function siteImage(version: string): ContainerImage {
  const layer = join(bed.base, `site-${version}`);
  if (!existsSync(layer)) {
    mkdirSync(join(layer, "site"), { recursive: true });
    writeFileSync(join(layer, "site/page"), version);
    writeFileSync(join(layer, "site", version), "");
    for (const path of ["site", "site/page"]) chownSync(join(layer, path), 1000, 1001);
    utimesSync(join(layer, "site/page"), 1_000, 1_000);
  }
  return {
    id: `sha256:${version}`,
    config: { config: { Volumes: { "/site": {} } } },
    layers: [layer, bed.layer],
  };
}

async function siteTask(version: string, task: NormalizedTask): Promise<Controller> {
  const controller = await makeExecutor(bed, { image: siteImage(version), volumes: node.volumes }).controller(
    task,
    bound(),
  );
  await controller.prepare(bound());
  return controller;
}

async function succeeds(controller: Controller): Promise<void> {
  await controller.start(bound());
  await controller.wait(bound());
  assert.equal(controller.status().container?.exitCode, 0);
  await controller.remove(bound());
}

function keptSite(name: string): Mount {
  return mount(name, "/site", { volumeLabels: { [KEPT_LABEL]: "image" } });
}

test("a kept volume that no task has changed follows the image once its last task has stopped, and on a rollback", async () => {
  const inner = mount("", "/site/var/tmp", { type: Mount_Type.TMPFS });
  const mounts = [keptSite("site"), inner];
  const page = (): string => readFileSync(join(dir, "site/_data/page"), "utf8");
  const first = taskOf("sleep 600", [inner]);
  const old = await siteTask("v1", first);
  await old.start(bound());
  old.update({ ...first, spec: { ...first.spec, container: { ...first.spec.container, mounts } } });

  const next = taskOf("grep v2 /site/page && test -e /site/v2 -a ! -e /site/v1", mounts);
  const standby = await siteTask("v2", { ...next, replaces: first.id, desiredState: TaskState.READY });
  assert.equal(page(), "v1");
  await old.shutdown(bound());
  await succeeds(standby);
  await old.remove(bound());

  node = await openNode();
  await succeeds(await siteTask("v1", taskOf("grep v1 /site/page && test ! -e /site/v2", mounts)));
  assert.equal(page(), "v1");
  await node.volumes.remove("site", bound());
});

test("a kept volume gets the new image's files beside those that a task added, also on a rollback", async () => {
  const mounts = [keptSite("added")];
  await succeeds(await siteTask("v1", taskOf("mkdir /site/.cache && echo mine > /site/.cache/a", mounts)));
  const check = "grep v2 /site/page && grep mine /site/.cache/a && test -e /site/v2 -a ! -e /site/v1";
  await succeeds(await siteTask("v2", taskOf(`${check} && rm -f /site/v2 && echo edited > /site/v2`, mounts)));
  const restored = "grep v1 /site/page && grep edited /site/v2 && test -e /site/v1";
  await succeeds(await siteTask("v1", taskOf(restored, mounts)));
  await assert.rejects(siteTask("v2", taskOf("true", mounts)), /both a task and the image have changed/);
  await succeeds(await siteTask("v1", taskOf("rm /site/v2", mounts)));
  await succeeds(await siteTask("v2", taskOf("echo edited > /site/page", mounts)));
  await assert.rejects(siteTask("v1", taskOf("true", mounts)), /both a task and the image have changed \/site\/page/);
  await node.volumes.remove("added", bound());
});

test("a renewal starts a kept volume again from the image, once, and a rollback has the old data back", async () => {
  const run = async (version: string, script: string, volumeRenewal?: string, change: object = {}): Promise<void> => {
    const task = taskOf(script, [keptSite("renewed")]);
    await succeeds(await siteTask(version, { ...task, spec: { ...task.spec, volumeRenewal }, ...change }));
  };
  const due = { renewsVolumes: true };
  await run("v1", "echo mine > /site/page");
  await run("v2", "grep v2 /site/page && echo failed > /site/page", "first", { ...due, desiredState: TaskState.READY });
  await run("v1", "grep mine /site/page");
  await run("v2", "grep v2 /site/page && echo new > /site/page", "second", due);
  await run("v2", "grep new /site/page", "second", due);
  assert.equal(readdirSync(join(dir, "renewed/earlier")).includes("earlier"), false);

  // A crash before the last rename of the exchange.
  renameSync(join(dir, "renewed/earlier"), join(dir, ".staged/crashed.old"));
  mkdirSync(join(dir, "renewed/earlier"));
  node = await openNode();
  await run("v1", "grep mine /site/page");
  await run("v2", "grep new /site/page", "second");
  // A renewal that is over empties nothing.
  await run("v2", "grep new /site/page", "missed");

  // The next service of that name continues with the data.
  await run("v2", "grep new /site/page", undefined, { serviceId: "next" });
  assert.equal(existsSync(join(dir, "renewed/earlier")), false);
  await node.volumes.remove("renewed", bound());
});

test("an update fails while the old task still runs if both changed a file, also before the volume was named", async () => {
  const mounts = [keptSite("early")];
  const first = taskOf("echo mine > /site/page && touch /site/done && sleep 600");
  const old = await siteTask("v1", first);
  await old.start(bound());
  old.update({ ...first, spec: { ...first.spec, container: { ...first.spec.container, mounts } } });
  while (!existsSync(join(dir, "early/_data/done"))) await systemClock.sleep(10, bound());
  const standby = { ...taskOf("true", mounts), replaces: first.id, desiredState: TaskState.READY };
  await assert.rejects(
    siteTask("v2", standby),
    /volume early .* changed \/site\/page\. .*--mount-add dst=\/site,volume-nocopy.*--renew-anon-volumes.*--anonymous-volumes discard/,
  );
  await old.shutdown(bound());
  const asItIs = [{ ...keptSite("early"), volumeNoCopy: true }];
  await succeeds(await siteTask("v2", taskOf("grep mine /site/page && test ! -e /site/v2", asItIs)));
  await old.remove(bound());
  await node.volumes.remove("early", bound());
});

test("a task fails rather than run old files in a volume that is in use, or whose list of files was left behind", async () => {
  const mounts = [mount("shop_anon.web.site.1", "/site", { volumeLabels: { [STACK_LABEL]: "shop" } })];
  const path = join(dir, "shop_anon.web.site.1");
  const old = await siteTask("v1", taskOf("sleep 600", mounts));
  await old.start(bound());
  await assert.rejects(siteTask("v2", taskOf("true", mounts)), /another container is running on it/);
  await old.shutdown(bound());
  await old.remove(bound());
  for (const name of readdirSync(path)) if (name.startsWith("image-files.")) rmSync(join(path, name));
  await assert.rejects(siteTask("v2", taskOf("true", mounts)), /must first be used with image sha256:v1/);
  await succeeds(await siteTask("v1", taskOf("true", mounts)));
  await succeeds(await siteTask("v2", taskOf("grep v2 /site/page", mounts)));
  await node.volumes.remove("shop_anon.web.site.1", bound());
});

test("an update fails while the old task still runs if a one-off command uses a volume that must change", async () => {
  const mounts = [keptSite("busy")];
  await succeeds(await siteTask("v1", taskOf("true", mounts)));
  const job = taskOf("sleep 600", [mount("busy", "/site")]);
  const command = await siteTask("v1", { ...job, spec: { ...job.spec, oneOff: OneOff.create() } });
  const standby = (): NormalizedTask => ({ ...taskOf("grep v2 /site/page", mounts), desiredState: TaskState.READY });
  await assert.rejects(siteTask("v2", standby()), /while web\.1 .* uses it: try again when that has ended/);
  await command.shutdown(bound());
  await command.remove(bound());
  await succeeds(await siteTask("v2", standby()));
  await node.volumes.remove("busy", bound());
});

/** Returns the mount as 0.4.0 treats it, which records nothing, and as this release does. */
function upVolume(key: string): { readonly name: string; readonly before: Mount[]; readonly now: Mount[] } {
  const name = `shop_anon.${key}.site.1`;
  const now = [mount(name, "/site", { volumeLabels: { [STACK_LABEL]: "shop" } })];
  return { name, before: [mount(name, "/site")], now };
}

const withoutCopy = (mounts: readonly Mount[]): Mount[] => mounts.map((each) => ({ ...each, volumeNoCopy: true }));

const OTHER_VERSION = /an earlier image left another version of \/site\/page\. .*volume-nocopy.*discard/;

test("a volume of unknown origin rejects another image's files, also on a retry, and takes its own", async () => {
  const { before: unrecorded, name, now } = upVolume("down");
  await succeeds(await siteTask("v1", taskOf("true", unrecorded)));
  const task = taskOf("true", now);
  const image = siteImage("v2");
  const failed = await makeExecutor(bed, { image, volumes: node.volumes }).controller(task, bound());
  await assert.rejects(failed.prepare(bound()), OTHER_VERSION);
  failed.update({ ...task, desiredState: TaskState.SHUTDOWN });
  await failed.remove(bound());
  await assert.rejects(siteTask("v2", taskOf("true", now)), OTHER_VERSION);
  await succeeds(await siteTask("v1", taskOf("true", now)));
  await succeeds(await siteTask("v2", taskOf("grep v2 /site/page && test ! -e /site/v1", now)));
  await node.volumes.remove(name, bound());
});

test("a volume of unknown origin with a task's edit is used only as the error advises", async () => {
  const { before: unrecorded, name, now } = upVolume("edited");
  await succeeds(await siteTask("v1", taskOf("echo mine > /site/page", unrecorded)));
  await assert.rejects(siteTask("v2", taskOf("true", now)), OTHER_VERSION);
  await assert.rejects(siteTask("v1", taskOf("true", now)), OTHER_VERSION);
  await succeeds(await siteTask("v1", taskOf("grep mine /site/page", withoutCopy(now))));
  await node.volumes.remove(name, bound());
});

/** Like `siteImage`, with only the page, so that a task's edit hides every difference between two versions. */
function pageImage(version: string): ContainerImage {
  const image = siteImage(version);
  rmSync(join(image.layers[0] ?? "", "site", version), { force: true });
  return image;
}

test("a task's edit does not let an image pass that reached the node after the volume was filled", async () => {
  const { before: unrecorded, name, now } = upVolume("pulled");
  pageImage("first");
  await succeeds(await siteTask("first", taskOf("echo edited >> /site/page", unrecorded)));
  pageImage("pulled");
  await assert.rejects(siteTask("pulled", taskOf("true", now)), OTHER_VERSION);
  await succeeds(await siteTask("first", taskOf("grep edited /site/page", withoutCopy(now))));
  await node.volumes.remove(name, bound());
});

test("a task's edit does not let an image pass that was on the node before the volume", async () => {
  const { before: unrecorded, name, now } = upVolume("ambiguous");
  for (const version of ["one", "other"]) pageImage(version);
  await succeeds(await siteTask("one", taskOf("echo edited >> /site/page", unrecorded)));
  await assert.rejects(siteTask("other", taskOf("true", now)), OTHER_VERSION);
  await node.volumes.remove(name, bound());
});

test("a file that a running task's newer image adds does not count as removed by a task", async () => {
  const { before: unrecorded, name, now } = upVolume("lacking");
  writeFileSync(join(pageImage("plain").layers[0] ?? "", "site/page"), "added");
  await succeeds(await siteTask("plain", taskOf("true", unrecorded)));
  utimesSync(join(siteImage("added").layers[0] ?? "", "site/added"), 1_000, 1_000);
  const task = taskOf("sleep 600", unrecorded);
  const old = await siteTask("added", task);
  await old.start(bound());
  old.update({ ...task, spec: { ...task.spec, container: { ...task.spec.container, mounts: now } } });
  await old.shutdown(bound());
  await old.remove(bound());
  const image = { ...siteImage("added"), id: "sha256:rebuilt" };
  const executor = makeExecutor(bed, { image, volumes: node.volumes });
  const next = await executor.controller(taskOf("test -e /site/added", now), bound());
  await next.prepare(bound());
  await succeeds(next);
  await node.volumes.remove(name, bound());
});

test("a running task's image is not taken for the origin of an earlier image's files", async () => {
  const { before: unrecorded, name, now } = upVolume("stale");
  await succeeds(await siteTask("v1", taskOf("true", unrecorded)));
  const task = taskOf("sleep 600", unrecorded);
  const old = await siteTask("v2", task);
  await old.start(bound());
  old.update({ ...task, spec: { ...task.spec, container: { ...task.spec.container, mounts: now } } });
  await old.shutdown(bound());
  await old.remove(bound());
  await succeeds(await siteTask("v2", taskOf("grep v1 /site/page", now)));
  const rebuilt = { ...siteImage("v2"), id: "sha256:rebuilt" };
  const next = await makeExecutor(bed, { image: rebuilt, volumes: node.volumes }).controller(
    taskOf("true", now),
    bound(),
  );
  await assert.rejects(next.prepare(bound()), OTHER_VERSION);
  await node.volumes.remove(name, bound());
});

test("a volume gets the image's files once volume-nocopy is removed", async () => {
  const task = taskOf("sleep 600", [{ ...keptSite("uncopied"), volumeNoCopy: true }]);
  const old = await siteTask("v1", task);
  await old.start(bound());
  writeFileSync(join(dir, "uncopied/_data/own"), "mine");
  old.update({ ...task, desiredState: TaskState.SHUTDOWN });
  await old.shutdown(bound());
  await old.remove(bound());
  await succeeds(await siteTask("v1", taskOf("grep v1 /site/page && grep mine /site/own", [keptSite("uncopied")])));
  await node.volumes.remove("uncopied", bound());
});

test("a database's volume of unknown origin is not touched", async () => {
  const { name } = await node.volumes.create({ name: "table", driver: "", labels: {}, options: {} }, bound());
  const data = join(dir, name, "_data");
  writeFileSync(join(data, "rows"), "1");
  const { ctimeMs, ino } = statSync(data);
  assert.equal(await run(taskOf("grep 1 /cache/rows", [{ ...keptSite(name), target: "/cache" }])), 0);
  assert.deepEqual([statSync(data).ctimeMs, statSync(data).ino], [ctimeMs, ino]);
  await node.volumes.remove(name, bound());
});

test("a volume used by a running task cannot be removed, also after a daemon restart", async () => {
  const task = taskOf("sleep 60", [mount("busy", "/var/db")]);
  const controller = await up(task);
  const refusal = { message: `remove busy: volume is in use - [web.1 (${task.id})]` };
  await assert.rejects(node.volumes.remove("busy", bound()), refusal);
  controller.close();
  node = await openNode();
  await node.executor.sweep(new Set([task.id]), bound());
  await assert.rejects(node.volumes.remove("busy", bound()), refusal);
  const adopted = await node.executor.controller(task, bound());
  await adopted.shutdown(bound());
  // The slot's next task may be about to use the data.
  await assert.rejects(node.volumes.remove("busy", bound()), /in use/);
  await adopted.remove(bound());
  await node.volumes.remove("busy", bound());
});

test("a volume subpath is mounted alone, and symlinks cannot escape it", async () => {
  const whole = mount("tree", "/var/db");
  assert.equal(await run(taskOf("mkdir -p /var/db/a/b && echo inner > /var/db/a/b/file", [whole])), 0);
  const below = (volumeSubpath: string): readonly Mount[] => [mount("tree", "/sub", { volumeSubpath })];
  assert.equal(await run(taskOf("grep inner /sub/file", below("a/b"))), 0);
  const tree = join(dir, "tree/_data");
  symlinkSync("a/b", join(tree, "inside"));
  symlinkSync("/etc", join(tree, "absolute"));
  symlinkSync("../../data-1/_data", join(tree, "other"));
  assert.equal(await run(taskOf("grep inner /sub/file", below("inside"))), 0);
  for (const path of ["absolute", "other"])
    await assert.rejects(run(taskOf("true", below(path))), { message: new RegExp(`${path} is outside the volume`) });
  await assert.rejects(run(taskOf("true", below("nowhere"))), { message: /nowhere in the volume: no such file/ });
  assert.deepEqual(readdirSync(join(dir, ".users")), []);
});

test("a task with an unavailable volume fails with the reason and leaves nothing", async () => {
  const before = node.volumes.list().length;
  const bad = mount("{{.Node.Hostname}}/x", "/data");
  await assert.rejects(run(taskOf("true", [bad])), { message: /"w1\/x" includes invalid characters/ });
  const file = mount("", "/etc/passwd");
  const failed = taskOf("true", [file]);
  await assert.rejects(run(failed), {
    message: /\/etc\/passwd is a file in the image, but a volume must be a directory/,
  });
  assert.equal(node.volumes.list().length, before);
  assert.equal(existsSync(join(bed.base, "containers", containerIdOf(failed.id))), false);
});
