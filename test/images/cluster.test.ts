// Services with images from a registry. Each node pulls by digest, across changes to the tag, the registry and its
// passwords.

import assert from "node:assert/strict";
import { mkdir, writeFile } from "node:fs/promises";
import { after, test } from "node:test";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { TaskState } from "../../proto/model/task/state.ts";
import { addMachine } from "../cluster/support/add-machine.ts";
import { runningImage, startLabRegistry } from "../cluster/support/lab-registry.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";

const lab = await openTestLab({ name: "img", managers: 3, workers: 2 });
const registry = await startLabRegistry(lab, { kind: "basic", username: "anna", password: "first", isPublic: false });
after(() => registry.close());
const WEB = `${registry.host}/team/web:1`;
const one = runningImage("one");
const two = runningImage("two");
const QUICK = ["--stop-grace-period", "1s", "--update-monitor", "0", "--restart-max-delay", "5s"];

/** Logs in on the host, which all nodes share. */
async function logIn(password: string): Promise<void> {
  const folder = process.env["DOCKER_CONFIG"] ?? "";
  const auth = Buffer.from(`anna:${password}`).toString("base64");
  await mkdir(folder, { recursive: true });
  await writeFile(`${folder}/config.json`, JSON.stringify({ auths: { [registry.host]: { auth } } }));
}

/** The content of /version in each task, in slot order. */
async function versions(tasks: readonly NormalizedTask[]): Promise<readonly string[]> {
  const names = tasks.map(({ serviceName, slot }) => `${serviceName}.${slot}`);
  return Promise.all(names.map((name) => lab.run("exec", name, "/bin/busybox", "cat", "/version")));
}

test("a service stays on its pinned digest, also on nodes that join later, until its image is set again", async () => {
  await logIn("first");
  registry.mock.content.add("team/web", "1", one);
  const workers = ["--constraint", "node.role==worker", "--replicas-max-per-node", "1"];
  await lab.create("web", "--replicas", "2", ...workers, ...QUICK, WEB);
  assert.deepEqual(await versions(await lab.untilRunning("web", 2)), ["one", "one"]);
  const [named, image] = ["{{.Spec.TaskTemplate.ContainerSpec.Image}}", "{{.Image}}"];
  assert.equal(await lab.run("service", "inspect", "--format", named, "web"), `${WEB}@${one.root.digest}\n`);
  assert.equal(
    await lab.run("service", "ps", "--no-trunc", "--format", image, "web"),
    `${WEB}@${one.root.digest}\n`.repeat(2),
  );
  assert.equal(await lab.run("service", "ls", "--format", image), `${WEB}\n`);
  registry.mock.content.add("team/web", "1", two);
  const { address } = await addMachine(lab, "x1");
  const token = (await lab.run("swarm", "join-token", "-q", "worker")).trim();
  const joined = await lab.tsswarm("x1", ["swarm", "join", "--token", token, `${lab.address("m1")}:2377`]);
  assert.equal(joined.code, 0, `${address}: ${joined.stderr}`);
  await lab.run("service", "scale", "web=3");
  assert.deepEqual(await versions(await lab.untilRunning("web", 3)), ["one", "one", "one"]);
  await lab.run("service", "update", "--image", WEB, "web");
  assert.deepEqual(await versions(await lab.untilRunning("web", 3)), ["two", "two", "two"]);
  await lab.run("service", "rollback", "web");
  assert.deepEqual(await versions(await lab.untilRunning("web", 3)), ["one", "one", "one"]);
});

test("a worker gets a mounted image from the registry or from the node that made it, and cannot remove it", async () => {
  await lab.run("run", "--name", "maker", "--network", "none", "tsswarm/demo:1", "sh", "-c", "echo made > /version");
  await lab.run("commit", "maker", "made:1");
  registry.mock.content.add("team/data", "1", runningImage("pulled"));
  const mounts = ["src=made:1,dst=/made", `src=${registry.host}/team/data:1,dst=/version,image-subpath=version`];
  const flags = [...mounts.flatMap((mount) => ["--mount", `type=image,${mount}`]), "--constraint", "node.hostname==w1"];
  await lab.create("mounting", ...flags, ...QUICK, "tsswarm/demo:1");
  await lab.untilRunning("mounting", 1);
  assert.equal(await lab.run("exec", "mounting.1", "cat", "/made/version", "/version"), "made\npulled");
  const id = (await lab.run("image", "inspect", "--format", "{{.Id}}", "made:1")).trim();
  const removal = await lab.tsswarm("w1", ["image", "rm", "--force", id]);
  assert.match(removal.stderr, /cannot be forced.* using it/);
  await lab.run("service", "rm", "mounting");
});

test("an image on any node runs on every node without the registry, and a new service needs --no-resolve-image", async () => {
  await registry.down();
  await lab.run("service", "update", "--force", "web");
  assert.deepEqual(await versions(await lab.untilRunning("web", 3)), ["one", "one", "one"]);
  // Only the workers have the image.
  await lab.run("service", "update", "--constraint-rm", "node.role==worker", "--replicas", "6", "web");
  assert.deepEqual(
    await versions(await lab.untilRunning("web", 6)),
    Array.from({ length: 6 }, () => "one"),
  );
  await lab.run("service", "scale", "web=3");
  const startedMs = Date.now();
  const other = `${registry.host}/team/other:1`;
  const made = await lab.tsswarm("m1", ["service", "create", "-d", "--name", "other", ...QUICK, other]);
  assert.equal(made.code, 1, made.stderr);
  assert.ok(Date.now() - startedMs < 10_000, "nobody waits for it");
  assert.match(made.stderr, /could not be looked up, .* add --no-resolve-image/);
  await lab.create("other", "--no-resolve-image", ...QUICK, other);
  await lab.until((view) => view.tasks("other").find(({ status }) => status.error !== ""));
  registry.mock.content.add("team/other", "1", two);
  await registry.up();
  assert.deepEqual(await versions(await lab.untilRunning("other", 1)), ["two"]);
  await lab.remove("other");
});

test("a tag that does not exist pauses the update with the registry's reason", async () => {
  const ran = await lab.tsswarm("m1", ["service", "update", "--image", `${registry.host}/team/web:9`, "web"]);
  assert.equal(ran.code, 1, ran.stdout + ran.stderr);
  assert.match(ran.stderr, /service update paused: update paused due to failure .* of task \w{25}: .*team\/web:9/);
  await lab.run("service", "rollback", "web");
  assert.deepEqual(await versions(await lab.untilRunning("web", 3)), ["one", "one", "one"]);
});

test("a slow pull reports progress, does not time out, and continues after a daemon restart", async () => {
  registry.mock.content.add("team/large", "1", runningImage("large", 20_000_000));
  registry.bytesPerSecond = 1_000_000;
  const image = `${registry.host}/team/large:1`;
  const making = lab.tsswarm("m1", [
    "service",
    "create",
    "--name",
    "large",
    "--constraint",
    "node.hostname==w1",
    ...QUICK,
    image,
  ]);
  await lab.until((view) => view.tasks("large").find(({ status }) => /: [\d.]+MB of 2\d/.test(status.message)));
  const shown = await lab.run("service", "ps", "large");
  assert.match(shown, / Preparing \d+ seconds ago, pulling the image: [\d.]+MB of 2[\d.]+MB/);
  assert.match(await lab.run("why", "large"), /it is preparing on w1 \(large\.1\), pulling the image: /);
  await lab.kill("w1");
  await lab.start("w1");
  const made = await making;
  assert.equal(made.code, 0, made.stderr);
  assert.match(made.stdout, /^1\/1: pulling the image: [\d.]+MB of 2[\d.]+MB \[=/m);
  const goneOn = registry.mock.requests.filter(({ headers }) => headers["range"] !== undefined);
  assert.ok(goneOn.length > 0, "what was here is not fetched again");
  registry.bytesPerSecond = Infinity;
  await lab.remove("large");
});

test("a rejected password is reported on the task, and the corrected one is picked up", async () => {
  registry.mock.auth.password = "second";
  registry.mock.content.add("team/late", "1", two);
  await lab.create(
    "late",
    "--no-resolve-image",
    "--restart-condition",
    "none",
    ...QUICK,
    `${registry.host}/team/late:1`,
  );
  const refused = await lab.until((view) =>
    view.tasks("late").find(({ status }) => status.state === TaskState.REJECTED),
  );
  assert.match(refused.status.error, /authentication required|unauthorized/i);
  await logIn("second");
  assert.deepEqual(await versions(await lab.untilRunning("late", 1)), ["two"]);
  await lab.remove("late", "web");
});
