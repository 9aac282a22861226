// A volume that `volumes_from` shares gets each new image's files through drains, moves, jobs and one-off commands.

import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { Project } from "./support/project.ts";

const lab = await openTestLab({ name: "refill", workers: 2 });
const deploy = { update_config: { monitor: "100ms" } };
const onWorker = { ...deploy, placement: { constraints: ["node.role==worker"] } };
const web = { image: "tsswarm/demo:1", volumes_from: ["app"], deploy };

function image(code: string): { readonly Dockerfile: string } {
  return { Dockerfile: `FROM tsswarm/demo:1\nRUN mkdir /code && echo ${code} >/code/a\nVOLUME /code` };
}

async function deployed(name: string, app: object, others: object = {}): Promise<Project> {
  const services = { app: { build: ".", deploy: onWorker, ...app }, web, ...others };
  const project = new Project(lab, name, { "compose.yml": JSON.stringify({ services }), ...image("one") });
  await project.run("up");
  await project.exec("web", "echo saved >/code/upload");
  return project;
}

async function assertFollows(project: Project, code: string): Promise<void> {
  project.write(image(code));
  await project.run("up");
  assert.equal(await project.exec("web", "cat /code/a /code/upload"), `${code}\nsaved\n`);
}

for (const [name, app] of [
  ["running", {}],
  ["exited", { command: "true" }],
] as const)
  test(`it follows the image after a drain and a move, whose owner is ${name}`, async () => {
    const project = await deployed(name, app);
    const first = await project.nodeOf("web");
    await lab.run("node", "drain", "--move-volumes", "--wait", first);
    await lab.run("node", "update", "--availability", "active", first);
    await assertFollows(project, "two");
    assert.notEqual(await project.nodeOf("web"), first);
    await project.run("down");
    await lab.run("volume", "move", `${name}_anon.app.code.1`, first);
    await assertFollows(project, "three");
    assert.equal(await project.nodeOf("web"), first);
    await project.run("down");
  });

test("a job that inherits it works on the new files", async () => {
  const copy = { ...web, command: "cp /code/a /code/seen" };
  const waiter = { ...web, depends_on: { copy: { condition: "service_completed_successfully" } } };
  const project = await deployed("jobs", {}, { copy, web: waiter });
  await assertFollows(project, "two");
  assert.equal(await project.exec("web", "cat /code/seen"), "two\n");
  await project.run("down");
});

test("a running one-off command fails the deploy before any task stops", async () => {
  const project = await deployed("busy", {});
  const ids = await project.taskIds("app", "web");
  const running = lab.tsswarm("m1", [
    "service",
    "run",
    "busy_web",
    "sh",
    "-c",
    "until [ -e /code/end ]; do sleep 0.1; done",
  ]);
  await lab.until((view) => [...view.running()].find((name) => name.startsWith("busy_web-run-")));
  project.write(image("two"));
  const { code, stderr } = await project.tsswarm(["up"]);
  const after = await project.taskIds("app", "web");
  await project.exec("web", "grep one /code/a && touch /code/end");
  assert.deepEqual([code, after, (await running).code], [1, ids, 0]);
  assert.match(stderr, /while busy_web-run-\S+ .* uses it: try again when that has ended/);
  await assertFollows(project, "two");
});
