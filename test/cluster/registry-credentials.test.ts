// Cluster-wide registry credentials: a user provides them once, every node uses them, they can be replaced, and they
// are never exposed.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { labDir } from "../../deploy/lab/lab.ts";
import { TaskState } from "../../proto/model/task/state.ts";
import { runningImage, startLabRegistry } from "./support/lab-registry.ts";
import { type Ran, runProgram } from "./support/program.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "login", workers: 2 });
const [FIRST, SECOND] = ["hush-first", "hush-second"];
const registry = await startLabRegistry(lab, { kind: "basic", username: "anna", password: FIRST });
after(() => registry.close());
const QUICK = ["--stop-grace-period", "1s", "--restart-max-delay", "5s"];

/** Runs the CLI as a user whose configuration no daemon can read. */
function person(name: string, words: readonly string[], input?: string): Promise<Ran> {
  return lab.tsswarm("m1", words, { env: { DOCKER_CONFIG: `${lab.scratch}/${name}` }, input });
}

const logIn = (password: string): Promise<Ran> =>
  person("anna", ["login", "--cluster", "-u", "anna", "--password-stdin", registry.host], password);

function image(name: string): string {
  registry.mock.content.add(`team/${name}`, "1", runningImage(name));
  return `${registry.host}/team/${name}:1`;
}

test("every node pulls with the credentials that one user provided", async () => {
  const refused = await logIn("hush-wrong");
  assert.equal(refused.code, 1, "the registry is asked first");
  assert.equal(await lab.run("login", "--list"), "REGISTRY   USERNAME   UPDATED\n");
  const taken = await logIn(FIRST);
  assert.equal(taken.code, 0, taken.stderr);
  assert.match(await lab.run("login", "--list"), /^10\.77\.0\.1:5000 +anna +.* ago$/m);
  await lab.create("web", "--mode", "global", ...QUICK, image("web"));
  await lab.untilRunning("web", 3);
});

test("existing services use a new password on the next attempt", async () => {
  registry.mock.auth.password = SECOND;
  await lab.create("late", "--no-resolve-image", ...QUICK, image("late"));
  const failed = await lab.until((view) => view.tasks("late").find(({ status }) => status.error !== ""));
  assert.doesNotMatch(failed.status.error, /hush/);
  assert.equal((await logIn(SECOND)).code, 0);
  await lab.untilRunning("late", 1);
});

test("a service carries its creator's credentials, and a restarted node receives them again", async () => {
  assert.equal((await person("anna", ["logout", "--cluster", registry.host])).code, 0);
  assert.equal((await person("bob", ["login", "-u", "anna", "--password-stdin", registry.host], SECOND)).code, 0);
  assert.equal(await lab.run("login", "--list"), "REGISTRY   USERNAME   UPDATED\n", "a login alone is the person's");
  await registry.down();
  const onW1 = ["--no-resolve-image", "--constraint", "node.hostname==w1", ...QUICK];
  const words = ["service", "create", "-d", "--name", "own", "--with-registry-auth", ...onW1, image("own")];
  const made = await person("bob", words);
  assert.equal(made.code, 0, made.stderr);
  await lab.until((view) => view.tasks("own").find(({ status }) => status.state >= TaskState.PREPARING));
  await lab.kill("w1");
  await registry.up();
  await lab.start("w1");
  await lab.untilRunning("own", 1);
});

test("a stack also carries the credentials, and the digest of its tag", async () => {
  assert.equal((await person("anna", ["logout", "--cluster", registry.host])).code, 0);
  const deploy = { placement: { constraints: ["node.hostname==w2"] } };
  const file = JSON.stringify({ services: { web: { image: image("shop"), stop_grace_period: "1s", deploy } } });
  const made = await person("bob", ["stack", "deploy", "-d", "--with-registry-auth", "-c", "-", "shop"], file);
  assert.equal(made.code, 0, made.stderr);
  const [task] = await lab.untilRunning("shop_web", 1);
  assert.match(task?.spec.container.imageDigest ?? "", /^sha256:/);
});

test("a job's token does not replace the cluster's credentials, which take over when the token expires", async () => {
  registry.mock.auth.password = "hush-job";
  assert.equal((await person("job", ["login", "-u", "anna", "--password-stdin", registry.host], "hush-job")).code, 0);
  registry.mock.auth.password = SECOND;
  assert.equal((await logIn(SECOND)).code, 0);
  const words = ["service", "create", "-d", "--name", "job", "--with-registry-auth", ...QUICK, image("job")];
  assert.equal((await person("job", words)).code, 0);
  await lab.untilRunning("job", 1);
});

test("a new task of an unpinned tag runs the registry's current image, or the local copy when the registry is down", async () => {
  const pulled = async (): Promise<string> => (await lab.run("image", "inspect", "--format", "{{.Id}}", name)).trim();
  const name = image("moving");
  await lab.create(
    "moving",
    "--no-resolve-image",
    "--constraint",
    "node.hostname==m1",
    "--update-monitor",
    "1s",
    ...QUICK,
    name,
  );
  await lab.untilRunning("moving", 1);
  const first = await pulled();
  registry.mock.content.add("team/moving", "1", runningImage("moved"));
  await lab.run("service", "update", "-q", "--force", "moving");
  assert.notEqual(await pulled(), first);
  const users = await lab.run("ps", "-q", "--filter", `ancestor=${await pulled()}`);
  assert.equal(users.trim().split("\n").filter(Boolean).length, 1);
  await registry.down();
  await lab.run("service", "update", "-q", "--force", "moving");
  await lab.untilRunning("moving", 1);
});

test("no password appears in any node's files or in manager responses", async () => {
  const found = await runProgram([
    "grep",
    "-rlaE",
    "hush-(first|second|wrong|job)",
    "--exclude-dir=scratch",
    labDir(lab.lab.name),
  ]);
  assert.deepEqual([found.stdout, found.code], ["", 1]);
  const { tasks } = await lab.until((view) => ({ tasks: view.tasks("own") }));
  assert.doesNotMatch(JSON.stringify(tasks), /hush/);
});
