// What the name given to `exec`, `cp`, `logs` and `why` stands for, and the logs of a whole stack.

import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { type TestContext, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { SwarmError, preconditionError } from "../../../../../proto/base/errors.ts";
import { type LogsRequest, LogsMessage } from "../../../../../proto/gen/control.ts";
import type { StreamFrame } from "../../../../../proto/gen/streams.ts";
import { taskName } from "../../../../../proto/model/task/name.ts";
import { bufferedText } from "../../../../support/buffered-text.ts";
import { type CommandSetup, runCommand } from "../../../../support/cli/run-command.ts";
import { BoundProject } from "../stack/support/bound-project.ts";

const SERVICES = { web: { deploy: { replicas: 3 } }, db: {} };
const CONTAINER_ID = "db".padEnd(64, "0");

/** Commands run in the project's directory. Tasks answer with their name, and `containers` are the node's. */
async function shop(t: TestContext) {
  const project = new BoundProject(t, SERVICES);
  await project.up();
  const { client, fake } = project.cluster;
  const before = process.cwd();
  process.chdir(project.dir);
  t.after(() => process.chdir(before));
  const containers: string[] = [];
  const labels: Record<string, string> = {};
  const requests: LogsRequest[] = [];
  async function* answer(frames: AsyncIterable<StreamFrame>): AsyncGenerator<StreamFrame> {
    for await (const { frame } of frames) {
      const task = frame?.$case === "open" ? fake.view.tasks.get(frame.value.taskId) : undefined;
      assert.ok(task !== undefined && frame?.$case === "open");
      if (frame.value.kind?.$case === "copy") throw preconditionError(`copy in ${taskName(task)}`);
      yield { frame: { $case: "stdout", value: Buffer.from(taskName(task)) } };
      yield { frame: { $case: "exit", value: { code: 0 } } };
      return;
    }
  }
  const control: CommandSetup["control"] = {
    ...client,
    exec: answer,
    copyFiles: answer,
    async *logs(request, { signal }) {
      requests.push(request);
      const tasks = request.taskRefs.flatMap((id) => fake.view.tasks.get(id) ?? []);
      for (const task of [...tasks, ...fake.running(request.serviceRef).toSorted((a, b) => a.slot - b.slot)]) {
        const line = { atUs: task.serviceName === "shop_db" ? 15 : task.slot * 10, data: Buffer.from("hello") };
        yield LogsMessage.create({ lines: [{ taskId: task.id, nodeId: task.nodeId, line }] });
      }
      if (request.follow) await setTimeout(60_000, undefined, { signal });
    },
  };
  const engine: CommandSetup["engine"] = ({ route }) => {
    const ref = /^GET \/containers\/(.*)\/json$/.exec(route)?.[1];
    if (ref === undefined) return { status: 409, message: "reached the container" };
    const name = containers.find((each) => each === ref || CONTAINER_ID.startsWith(ref));
    if (name === undefined) return { status: 404, message: `No such container: ${ref}` };
    return { Id: CONTAINER_ID, Name: `/${name}`, Config: { Labels: labels } };
  };
  const run = (line: string, setup: CommandSetup = {}) => runCommand(line.split(" "), { control, engine, ...setup });
  const says = async (line: string, setup?: CommandSetup) => {
    const { code, err, out } = await run(line, setup);
    return code === 0 ? out : `failed: ${err}`;
  };
  return { containers, fake, labels, project, requests, run, says };
}

test("exec, cp, logs and why take a service by its full or short name, and a slot", async (t) => {
  const { fake, project, says } = await shop(t);
  for (const [ref, task] of [
    ["shop_db", "shop_db.1"],
    ["web", "shop_web.1"],
    ["web.2", "shop_web.2"],
  ]) {
    assert.equal(await says(`exec ${ref} true`), task);
    assert.match(await says(`cp ${ref}:/a -`), new RegExp(`copy in ${task}`));
    assert.match(await says(`logs ${ref}`), new RegExp(`^${task}@host-n\\d +\\| hello\n`));
    assert.match(await says(`why ${ref}`), new RegExp(`^${task} `));
  }
  assert.match(await says("cp web:/a -"), /Using only shop_web\.1, one of several running tasks/);
  process.chdir("/");
  assert.match(await says("exec web true"), /^failed: .*No such container: web\n.*-p STACK/);
  assert.equal(await says("exec -p shop web.3 true"), "shop_web.3");
  assert.match(await says("exec -p other shop_web true"), /^failed: stack other has no service shop_web/);
  assert.match(await says("exec -p= shop_web true"), /^failed: the stack's name is empty/);
  fake.scale(project.cluster.service("shop_db").id, 0);
  fake.settle();
  assert.match(await says("exec shop_db true"), /^failed: service shop_db has no running task/);
});

test("a name with two meanings is rejected, and each form that the error offers has one", async (t) => {
  const { containers, fake, project, says } = await shop(t);
  containers.push("web");
  for (const line of ["exec web true", "cp web:/a -", "logs web"])
    assert.match(
      await says(line),
      /"web" is ambiguous: for the container, use db0{10}; for service shop_web, use shop_web/,
    );
  for (const line of [
    "exec db0000000000 true",
    "container exec web true",
    "container cp web:/a -",
    "container logs web",
  ])
    assert.doesNotMatch(await says(line), /ambiguous|shop_web/, line);
  assert.match(await says("container exec web true"), /reached the container/);
  assert.equal(await says("exec -p shop web true"), "shop_web.1");
  // The container's ID starts with this name.
  assert.equal(await says("exec db true"), "shop_db.1");
  const { spec } = project.cluster.service("shop_db");
  fake.createService("plain", { ...spec, name: "db", labels: {} });
  fake.settle();
  assert.match(await says("exec db true"), /for service shop_db, use shop_db; for service db, use plain/);
  assert.equal(await says("exec plain true"), "db.1");
});

test("a task's container that has its service's short name is not ambiguous", async (t) => {
  const { containers, labels, project, says } = await shop(t);
  containers.push("db", "web");
  labels["com.docker.swarm.service.id"] = project.cluster.service("shop_db").id;
  assert.match(await says("exec db true"), /reached the container/);
  assert.match(await says("exec web true"), /ambiguous/);
});

test("a container's name works on a worker, without a leader and beside a broken Compose file", async (t) => {
  const { containers, project, says } = await shop(t);
  containers.push("tool");
  project.write({ "compose.yml": "name: [" });
  const failing = (error: Error): CommandSetup => ({ control: { getService: () => Promise.reject(error) } });
  for (const setup of [
    {},
    failing(preconditionError("not a manager")),
    failing(new SwarmError("Unavailable", "no leader")),
  ])
    assert.match(await says("exec tool true", setup), /reached the container/);
  assert.equal(await says("exec shop_db true"), "shop_db.1");
});

test("without a leader, a short name does not reach a container whose ID starts with it", async (t) => {
  const { containers, says } = await shop(t);
  containers.push("tool");
  const failing = (error: Error): CommandSetup => ({ control: { getService: () => Promise.reject(error) } });
  const leaderless = failing(new SwarmError("Unavailable", "no leader"));
  for (const line of ["exec db true", "cp db:/a -", "logs db"])
    assert.match(await says(line, leaderless), /^failed: .*may be a service.*use db0{10}: no leader/, line);
  assert.match(await says("container exec db true", leaderless), /reached the container/);
  assert.match(await says("exec db true", failing(preconditionError("not a manager"))), /reached the container/);
  process.chdir("/");
  assert.match(await says("exec db true", leaderless), /reached the container/);
});

test("a short name does not reach the stack of another project with the same name", async (t) => {
  const { says } = await shop(t);
  const other = new BoundProject(t, { web: {}, mail: {} });
  assert.equal((await other.run(["up", "-f", `${other.dir}/compose.yml`])).code, 0);
  const control = other.cluster.client;
  for (const line of ["exec web true", "logs", "service run web true"])
    assert.match(await says(line, { control }), /may belong to another project.*add -p shop/, line);
});

test("without a terminal, logs prints the stack's lines in order and exits", async (t) => {
  const { requests, says } = await shop(t);
  assert.deepEqual((await says("logs")).match(/^[^@]+(?=@host-n\d +\| hello$)/gm), ["web.1", "db.1", "web.2", "web.3"]);
  assert.ok(requests.every(({ follow, tail }) => !follow && tail === undefined));
  assert.match(await says("logs -p none"), /^failed: stack none has no services/);
  assert.match(await says("logs -f --grep x"), /^failed: .*cannot be combined with --follow/);
  process.chdir("/");
  assert.match(await says("logs"), /^failed: this directory has no Compose project/);
});

test(
  "on a terminal, logs follows the stack, including a service that a deploy adds",
  { timeout: 20_000 },
  async (t) => {
    const { project, requests, run } = await shop(t);
    const stdout = Object.assign(new PassThrough(), { isTTY: true });
    assert.equal((await run("logs --follow=false", { stdout })).code, 0);
    requests.length = 0;
    bufferedText(stdout);
    const stop = new AbortController();
    t.after(() => stop.abort());
    const following = run("logs", { stdout, signal: stop.signal });
    let shown = "";
    const until = async (text: string) => {
      while (!(shown += bufferedText(stdout)).includes(text)) await setTimeout(10, undefined, { signal: t.signal });
    };
    await until("db.1@");
    project.edit({ ...SERVICES, mail: {} });
    await project.up();
    while (requests.length < 3) await setTimeout(10, undefined, { signal: t.signal });
    assert.deepEqual(
      requests.map(({ follow, tail }) => [follow, tail]),
      [
        [true, 20],
        [true, 20],
        [true, undefined],
      ],
    );
    assert.equal(requests[2]?.serviceRef, project.cluster.service("shop_mail").id);
    stop.abort(new SwarmError("Cancelled", "interrupted"));
    await following;
  },
);
