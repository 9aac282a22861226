// A single-replica service with default settings, such as a database. Its task stays with its volume and never uses the
// data at the same time as its replacement.

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, renameSync } from "node:fs";
import { afterEach, test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { TaskState } from "../../proto/model/task/state.ts";
import { volumeErrorOf } from "../../proto/model/volume/wait.ts";
import { ApiClient } from "../support/servers/api-client.ts";
import { eventually } from "./support/timeouts.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "homes", workers: 2, heartbeatPeriodMs: 1_000 });
const DEMO = "tsswarm/demo:1";
const QUICK = ["--restart-delay", "100ms", "--update-monitor", "1s", "--constraint", "node.role==worker"];
const COUNT_STARTS = ["sh", "-c", "echo start >> /data/starts; trap exit TERM; while :; do sleep .1; done"];
/** Appends its name ten times a second, and for a second more when it is told to stop. */
const WRITER = [
  "sh",
  "-c",
  "trap 'n=10' TERM; n=9999; while [ $((n -= 1)) -gt 0 ]; do hostname >> /data/log; sleep .1; done",
];

interface Running {
  readonly task: NormalizedTask;
  readonly host: string;
}

/** Waits for a running task of the service other than `before`. */
function running(service: string, before?: Running): Promise<Running> {
  return lab.until((view) => {
    const task = view
      .wanted(service)
      .find(({ id, status }) => status.state === TaskState.RUNNING && id !== before?.task.id);
    const node = view.nodes().find(({ id }) => id === task?.nodeId);
    return task && node && { task, host: node.description.hostname };
  });
}

function linesOf(file: string): readonly string[] {
  try {
    return readFileSync(file, "utf8").split("\n").slice(0, -1);
  } catch (error) {
    assert.equal((error as NodeJS.ErrnoException).code, "ENOENT");
    return [];
  }
}

async function assertStarts(host: string, count: number): Promise<void> {
  const file = `${labNodePaths(lab.lab.name, host).stateDir}/volumes/data/_data/starts`;
  await eventually(
    () => linesOf(file).length >= count || undefined,
    () => `${count} starts on ${host}`,
  );
  assert.equal(linesOf(file).length, count);
}

function obstacleOf(service: string): Promise<string> {
  return lab.until((view) => view.wanted(service).map(volumeErrorOf).find(Boolean));
}

/** A directory shared by all lab nodes stands in for a file server. */
async function createWriter(name: string): Promise<(count: number) => Promise<void>> {
  const dir = `${lab.scratch}/${name}`;
  mkdirSync(dir);
  const mount = `src=${name},dst=/data,volume-opt=type=none,volume-opt=o=bind,volume-opt=device=${dir},shared-storage`;
  const created = await lab.tsswarm("m1", [
    "service",
    "create",
    "-d",
    "--name",
    name,
    ...QUICK,
    "--mount",
    mount,
    DEMO,
    ...WRITER,
  ]);
  assert.equal(created.code, 0, created.stderr);
  /** Asserts that `count` tasks have written, one after the other. */
  return async (count) => {
    const lines = await eventually(() => {
      const all = linesOf(`${dir}/log`);
      const names = [...new Set(all)];
      return names.length >= count && all.filter((line) => line === names.at(-1)).length >= 3 ? all : undefined;
    });
    assert.equal(lines.filter((line, index) => line !== lines[index - 1]).length, count, lines.join(" "));
  };
}

afterEach(async () => {
  for (const host of ["w1", "w2"]) await lab.run("node", "update", "--availability", "active", host);
});

test("a task that crashes starts again on its volume, and a drain leaves it running there", async () => {
  await lab.create("db", ...QUICK, "--mount", "src=data,dst=/data", DEMO, ...COUNT_STARTS);
  const first = await running("db");
  const { host } = first;
  await assertStarts(host, 1);
  assert.ok(first.task.status.container?.pid);
  process.kill(first.task.status.container.pid, "SIGKILL");
  const second = await running("db", first);
  await assertStarts(host, 2);

  const reason = new RegExp(`volume data is on ${host}, which is drained`);
  assert.match(await lab.run("node", "drain", "--plan", host), reason);
  const drain = await lab.tsswarm("m1", ["node", "drain", "--wait", host]);
  assert.equal(drain.code, 1);
  assert.match(drain.stderr, reason);
  assert.match(drain.stderr, /would leave 1 task behind\n.*\n.*drain --force/);
  assert.equal(await lab.run("node", "inspect", "-f", "{{.Spec.Availability}}", host), "active\n");
  await lab.run("node", "drain", host);
  await obstacleOf("db");
  assert.match(await lab.run("why", "db"), reason);
  assert.equal((await running("db")).task.id, second.task.id);

  const forced = await lab.tsswarm("m1", ["node", "drain", "--force", "--wait", host]);
  assert.equal(forced.code, 0, forced.stderr);
  assert.match(forced.stderr, /stopped and not running anywhere yet: db\.1/);
  await lab.run("node", "update", "--availability", "active", host);
  assert.equal((await running("db", second)).host, host);
  await assertStarts(host, 3);
});

test("with the policy empty, a drain moves the task, and a warning and an event say where its data stayed", async () => {
  const before = await running("db");
  await lab.run("service", "update", "-d", "--on-volume-unavailable", "empty", "db");
  const drain = await lab.tsswarm("m1", ["node", "drain", "--wait", before.host]);
  assert.equal(drain.code, 0, drain.stderr);
  assert.match(drain.stderr, new RegExp(`without its data, which stays in volume data on ${before.host}`));
  await assertStarts((await running("db", before)).host, 1);
  await assertStarts(before.host, 3);
  const stayed = new RegExp(`the data of volume data stayed on ${before.host}`);
  assert.match(await lab.run("service", "ps", "--no-trunc", "db"), stayed);
  assert.match(await lab.run("events", "--since", "1h", "--until", "now", "--filter", "event=volume_warning"), stayed);
  await lab.remove("db");
});

test("on shared storage a drain stops the writer before its successor starts", async () => {
  const assertWriters = await createWriter("drained");
  const { host } = await running("drained");
  await assertWriters(1);
  assert.equal(await lab.run("service", "inspect", "-f", "{{.InForce.DrainOrder}}", "drained"), "stop-first\n");
  assert.match(await lab.run("node", "drain", "--wait", host), /1 out of 1 tasks moved\n$/);
  await assertWriters(2);
  await lab.remove("drained");
});

test("on shared storage a task is not replaced while only its daemon is gone", async () => {
  const assertWriters = await createWriter("unattended");
  const { host, task } = await running("unattended");
  await lab.kill(host);
  assert.match(await obstacleOf("unattended"), new RegExp(`^volume unattended may still be in use on ${host}`));
  await lab.start(host);
  assert.deepEqual(
    (await lab.untilRunning("unattended", 1)).map(({ id }) => id),
    [task.id],
  );
  await assertWriters(1);
  await lab.remove("unattended");
});

test("on shared storage a task whose node is cut off is not replaced", async () => {
  const assertWriters = await createWriter("cut");
  const { host, task } = await running("cut");
  await lab.cut(host, "both");
  await lab.until((view) =>
    view.wanted("cut").find((each) => /^volume cut .* is down or cut off/.test(volumeErrorOf(each) ?? "")),
  );
  assert.match((await lab.tsswarm("m1", ["why", "cut"])).stdout, new RegExp(`node drain --force ${host}`));
  await lab.heal(host);
  await lab.until((view) => (view.wanted("cut").every(({ id }) => id === task.id) ? true : undefined));
  await assertWriters(1);
  await lab.remove("cut");
});

test("warns of start-first with a volume, and of a VOLUME without a mount, through the CLI and the Docker API", async () => {
  const flags = [
    "-d",
    "--name",
    "risky",
    "--replicas",
    "0",
    "--update-order",
    "start-first",
    "--mount",
    "src=risky,dst=/data",
  ];
  const twoWriters = /start-first would let two tasks write to volume risky/;
  assert.match((await lab.tsswarm("m1", ["service", "create", ...flags, DEMO])).stderr, twoWriters);
  assert.match((await lab.tsswarm("m1", ["service", "update", "-d", "--force", "risky"])).stderr, twoWriters);

  await lab.run("create", "--name", "base", DEMO);
  await lab.run("commit", "--change", "VOLUME /var/lib/db", "base", "plain:1");
  const several = ["service", "create", "--plan", "--name", "several", "--replicas", "2", "plain:1"];
  assert.match((await lab.tsswarm("m1", several)).stderr, /each task starts with a new volume at \/var\/lib\/db/);
  const api = new ApiClient(labNodePaths(lab.lab.name, "m1").socket);
  const { Warnings } = await api.ok<{ readonly Warnings: readonly string[] }>("POST /services/create", {
    Name: "api",
    Mode: { Replicated: { Replicas: 0 } },
    UpdateConfig: { Order: "start-first" },
    TaskTemplate: {
      ContainerSpec: { Image: "plain:1", Mounts: [{ Type: "volume", Source: "risky", Target: "/data" }] },
    },
  });
  assert.match(Warnings.join("\n"), twoWriters);
  await lab.remove("risky", "api");
});

test("a drain leaves a task with its host directory, until volume use says that it was copied", async () => {
  const dir = `${lab.scratch}/host-data`;
  await lab.create("hosted", ...QUICK, `--mount=type=bind,src=${dir},dst=/data,bind-create-src`, DEMO, ...COUNT_STARTS);
  const first = await running("hosted");
  const other = first.host === "w1" ? "w2" : "w1";
  const drained = await lab.tsswarm("m1", ["node", "drain", "--wait", first.host]);
  assert.notEqual(drained.code, 0);
  assert.ok(drained.stderr.includes(`"tsswarm volume use ${dir} ${other}"`), drained.stderr);
  assert.equal((await running("hosted")).task.id, first.task.id);
  await assert.rejects(lab.run("volume", "use", dir, other), /still writes to host path/);
  await lab.run("service", "scale", "hosted=0");
  // Lab nodes share a disk, so the other node has whatever is at the path.
  renameSync(dir, `${dir}.old`);
  await assert.rejects(lab.run("volume", "use", dir, other), /does not report host path/);
  renameSync(`${dir}.old`, dir);
  await lab.run("volume", "use", dir, other);
  await lab.run("service", "scale", "hosted=1");
  assert.equal((await running("hosted", first)).host, other);
  assert.equal(linesOf(`${dir}/starts`).length, 2);
  await lab.remove("hosted");
});
