// Exec and logs for tasks, from any node to any node: exit codes, input, terminals, following, and partial results when
// a node is down.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { get } from "node:http";
import { createServer } from "node:net";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { NodeStatus_State } from "../../proto/gen/objects.ts";
import { STACK_LABEL } from "../../proto/model/service/stack.ts";
import { ApiClient } from "../support/servers/api-client.ts";
import { untilPasses } from "../support/time/until-passes.ts";
import { bound } from "./support/timeouts.ts";
import { lostOutputs } from "./support/python-sdk.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "exec", workers: 2 });
const DEMO = "tsswarm/demo:1";
const QUICK = ["--stop-grace-period", "100ms"];

test("exec runs in a task on any node and exits with the command's status", async () => {
  await lab.create("box", ...QUICK, "--replicas", "3", "--env", "COLOUR=blue", DEMO, "sleep", "1000");
  const tasks = await lab.untilRunning("box", 3);
  for (const { slot, status } of tasks) {
    const ran = await lab.tsswarm("m1", [
      "exec",
      `box.${slot}`,
      "sh",
      "-c",
      "echo $COLOUR; echo $(hostname) >&2; exit 7",
    ]);
    assert.deepEqual(
      { ...ran, stderr: ran.stderr.trim() },
      { code: 7, stdout: "blue\n", stderr: status.container?.containerId.slice(0, 12) },
    );
  }
  const flags = ["--user", "nobody", "--workdir", "/tmp", "--env", "SIZE=big"];
  const ran = await lab.tsswarm("m1", ["exec", ...flags, "box.1", "sh", "-c", "id -un; pwd; echo $SIZE"]);
  assert.equal(ran.stdout, "nobody\n/tmp\nbig\n", ran.stderr);
});

test("exec, cp and logs take a service's name", async () => {
  await lab.create("app_db", ...QUICK, "--label", `${STACK_LABEL}=app`, DEMO, "sh", "-c", "echo ready; sleep 1000");
  await lab.untilRunning("app_db", 1);
  await lab.run("exec", "app_db", "sh", "-c", "echo inside >/tmp/note");
  assert.match(await lab.run("cp", "-p", "app", "db:/tmp/note", "-"), /inside/);
  assert.match(await lab.run("logs", "app_db"), /^app_db\.1@\w+ +\| ready$/m);
  assert.match(await lab.run("logs", "-p", "app"), /^db\.1@\w+ +\| ready$/m);
  await lab.remove("app_db");
});

test("running a scheduled job now gives its output and exit code", async () => {
  const job = ["--mode", "replicated-job", "--schedule", "@yearly", "--restart-condition", "none"];
  await lab.run("service", "create", "--name", "nightly", ...job, DEMO, "sh", "-c", "echo report; exit 3");
  const forced = await lab.tsswarm("m1", ["service", "update", "--force", "nightly"]);
  assert.deepEqual([forced.code, forced.stdout.endsWith("\nreport\n")], [3, true], forced.stdout + forced.stderr);
  const ran = await lab.tsswarm("m1", ["service", "run", "nightly"]);
  assert.deepEqual([ran.code, ran.stdout], [3, "report\n"], ran.stderr);
  assert.match(ran.stderr, /task nightly\.1: task: non-zero exit \(3\)/);
  await lab.remove("nightly");
});

test("with --node, a list of one node's objects names it on stderr", async () => {
  const { code, stderr, stdout } = await lab.tsswarm("m1", ["--node", "w1", "volume", "ls", "-q"]);
  assert.deepEqual([code, stdout, stderr], [0, "", "Only on node w1. For the cluster: tsswarm volume ls --cluster\n"]);
  assert.equal((await lab.tsswarm("m1", ["volume", "ls"])).stderr, "");
});

test("exec reports failures with the shell's conventional exit statuses", async () => {
  const missing = await lab.tsswarm("m1", ["exec", "box.1", "/no/such"]);
  assert.equal(missing.code, 127);
  assert.match(missing.stderr, /\/no\/such/);
  const folder = await lab.tsswarm("m1", ["exec", "box.1", "/etc"]);
  assert.equal(folder.code, 126);
  const nobody = await lab.tsswarm("m1", ["exec", "ghost.1", "true"]);
  assert.equal(nobody.code, 1);
  assert.match(nobody.stderr, /ghost\.1/);
  const worker = await lab.tsswarm("w1", ["exec", "box.1", "true"]);
  assert.equal(worker.code, 1);
  assert.match(worker.stderr, /not a swarm manager/);
});

test("exec -i forwards input of any size, and its EOF", async () => {
  const input = "0123456789abcde\n".repeat(65_536);
  for (const slot of [1, 2, 3]) {
    const ran = await lab.tsswarm("m1", ["exec", "-i", `box.${slot}`, "cat"], { input });
    assert.equal(ran.code, 0, ran.stderr);
    assert.ok(ran.stdout === input, `${ran.stdout.length} of ${input.length} bytes came back`);
  }
});

test("exec -it gives the command a terminal of the client's size", async () => {
  const words = `stty rows 33 cols 111; exec ${BIN_DIR}/tsswarm exec -it box.2 sh -c 'tty; stty size; exit 5'`;
  const ran = await lab.on("m1", ["script", "-qec", words, "/dev/null"]);
  assert.equal(ran.code, 5, ran.stdout);
  // script(1) sends its own EOF, which the terminal echoes.
  assert.match(ran.stdout.replace("^@", ""), /^\/dev\/pts\/\d+\r\n33 111\r\n$/);
  const plain = await lab.tsswarm("m1", ["exec", "-it", "box.1", "sh"]);
  assert.equal(plain.code, 1);
  assert.match(plain.stderr, /the input device is not a TTY/);
  await lab.remove("box");
});

test("service logs shows both streams of all replicas, with tail and timestamps", async () => {
  const words = ["sh", "-c", "for i in 1 2 3 4 5; do echo out $i; done; echo problem >&2; sleep 1000"];
  await lab.create("talk", ...QUICK, "--replicas", "3", DEMO, ...words);
  await lab.untilRunning("talk", 3);
  const follow = await followLogs("talk", (lines) => lines.filter((line) => line.includes("out 5")).length === 3);
  assert.equal(
    follow.filter((line) => /^talk\.[123]\.\w+@(m1|w1|w2) +\| out \d$/.test(line)).length,
    15,
    follow.join("\n"),
  );
  const all = await lab.tsswarm("m1", ["service", "logs", "talk"]);
  assert.equal(all.stdout.trim().split("\n").length, 15);
  assert.equal(
    all.stderr
      .trim()
      .split("\n")
      .filter((line) => line.endsWith("| problem")).length,
    3,
    all.stderr,
  );
  const tail = await lab.run("service", "logs", "--raw", "--tail", "3", "talk.2");
  assert.equal(tail, "out 4\nout 5\n");
  const stamped = await lab.run("service", "logs", "--raw", "-t", "talk.1");
  assert.match(stamped, /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{9}Z out 1\n/);
  assert.equal(await lab.run("service", "logs", "--since", "2100-01-01T00:00:00Z", "talk"), "");
  await lab.remove("talk");
});

test("Docker's Python SDK gets the output of every exec and attach", async () => {
  assert.equal(await lostOutputs(lab, { kind: "exec", count: 20 }), 0);
  assert.equal(await lostOutputs(lab, { kind: "attach", count: 10 }), 0);
});

test("tail returns the requested line count for a task that writes constantly, and reading its full log terminates", async () => {
  const small = ["--limit-cpu", "0.1", "--log-opt", "max-size=1m", "--constraint", "node.hostname==m1"];
  await lab.create("flood", ...QUICK, ...small, DEMO, "sh", "-c", "while :; do echo again; done");
  const [task] = await lab.untilRunning("flood", 1);
  for (const words of [
    ["logs", task?.status.container?.containerId ?? ""],
    ["service", "logs", "--raw", "flood"],
    ["service", "logs", "--raw", task?.id ?? ""],
  ]) {
    assert.deepEqual(new Set((await lab.run(...words)).trim().split("\n")), new Set(["again"]));
    assert.equal(await lab.run(...words, "--tail", "2"), "again\nagain\n");
  }
  await lab.remove("flood");
});

test("tasks write Docker's JSON, or use the cluster's default log driver if their service sets none", async (t) => {
  const received: string[] = [];
  const path = join(lab.scratch, "syslog");
  const server = createServer((socket) => socket.on("data", (data) => received.push(data.toString()))).listen(path);
  t.after(() => server.close());
  const options = [`syslog-address=unix://${path}`, "tag={{.Name}}"].flatMap((pair) => ["--default-log-opt", pair]);
  await lab.run("swarm", "update", "--default-log-driver", "syslog", ...options);
  assert.match(await lab.run("info"), /Default Log Driver: syslog .*tag=/);
  const greet = [...QUICK, "--constraint", "node.hostname==m1", DEMO, "sh", "-c", "echo hello; sleep 1000"];
  await lab.create("sent", ...greet);
  await lab.create("kept", "--log-opt", "labels=com.docker.swarm.service.name", ...greet);
  await lab.run("swarm", "update", "--default-log-driver", "");
  assert.doesNotMatch(await lab.run("info"), /Default Log Driver/);
  const [[sent], [kept]] = await Promise.all([lab.untilRunning("sent", 1), lab.untilRunning("kept", 1)]);
  await untilPasses(() =>
    assert.match(received.join(""), new RegExp(`^<30>.* sent.1.${sent?.id}\\[\\d+\\]: hello\n$`)),
  );
  assert.equal(await lab.run("service", "logs", "--raw", "sent"), "hello\n");
  const logPath = (await lab.run("inspect", "--format", "{{.LogPath}}", `kept.1.${kept?.id}`)).trim();
  const line = { log: "hello\n", stream: "stdout", attrs: { "com.docker.swarm.service.name": "kept" } };
  await untilPasses(() => assert.partialDeepStrictEqual(JSON.parse(readFileSync(logPath, "utf8")), line));
  await Promise.all([lab.remove("sent"), lab.remove("kept")]);
  await untilPasses(() => assert.equal(existsSync(logPath), false));
});

test("service logs --details shows the attributes that the log options select", async () => {
  const options = ["labels=team", "env=NOTE,TSSWARM_SERVICE_NAME", "tag={{.ImageName}}"];
  const flags = ["--container-label", "team=a", "--env", "NOTE=b c", "--constraint", "node.hostname==w1", ...QUICK];
  const greet = [DEMO, "sh", "-c", "echo one; echo two; sleep 1000"];
  await lab.create("rich", ...flags, ...options.flatMap((option) => ["--log-opt", option]), ...greet);
  await lab.create("plain", ...flags, ...greet);
  const [[task]] = await Promise.all([lab.untilRunning("rich", 1), lab.untilRunning("plain", 1)]);
  const logs = (...words: readonly string[]): Promise<string> => lab.run("service", "logs", "--raw", ...words);
  const details = `NOTE=b c,TSSWARM_SERVICE_NAME=rich,tag=${DEMO},team=a`;
  await untilPasses(async () => assert.equal(await logs("--details", "rich"), `${details} one\n${details} two\n`));
  assert.equal(await logs("rich"), "one\ntwo\n");
  await untilPasses(async () => assert.equal(await logs("--details", "plain"), "one\ntwo\n"));
  const ids = ["node", "service", "task"].map((kind) => `com.docker.swarm.${kind}.id=\\w+`).join();
  const expected = new RegExp(`NOTE=b\\+c,TSSWARM_SERVICE_NAME=rich,${ids},tag=tsswarm%2Fdemo%3A1,team=a two\n`);
  for (const path of ["services/rich/logs?follow=1&", `tasks/${task?.id}/logs?`]) {
    const { socketPath } = new ApiClient(labNodePaths(lab.lab.name, "m1").socket);
    const [response] = (await once(get({ socketPath, path: `/${path}stdout=1&details=1` }), "response")) as [Readable];
    let text = "";
    for await (const chunk of response) if ((text += String(chunk)).endsWith("two\n")) break;
    assert.match(text, expected);
  }
  await Promise.all([lab.remove("rich"), lab.remove("plain")]);
});

test("service logs -f continues with replacement tasks", async () => {
  const words = ["sh", "-c", "echo life of $(hostname); sleep 0.2; exit 1"];
  await lab.create("lives", "--restart-delay", "50ms", DEMO, ...words);
  const isEnough = (lines: readonly string[]): boolean => new Set(lines.map((line) => line.split("| ")[1])).size >= 3;
  const lines = await followLogs("lives", isEnough);
  for (const line of lines) assert.match(line, /^lives\.1\.\w+@(m1|w1|w2) +\| life of [0-9a-f]{12}$/);
  await lab.remove("lives");
});

test("with one node dead, logs of the others are shown and a warning names the missing one", async () => {
  const flags = [...QUICK, "--replicas", "3", "--replicas-max-per-node", "1"];
  await lab.create("each", ...flags, DEMO, "sh", "-c", "echo here; sleep 1000");
  await lab.untilRunning("each", 3);
  await lab.powerOff("w2");
  await lab.until((view) => (view.node("w2")?.status.state === NodeStatus_State.DOWN ? true : undefined));
  const ran = await lab.tsswarm("m1", ["service", "logs", "each"]);
  assert.equal(ran.code, 0);
  const nodes = ran.stdout
    .trim()
    .split("\n")
    .map((line) => /@(\w+) +\| here$/.exec(line)?.[1]);
  assert.deepEqual(nodes.sort(), ["m1", "w1"]);
  assert.match(ran.stderr, /warning: node w2 is down: the logs of its tasks are missing/);
  await lab.start("w2");
  await lab.untilRunning("each", 3);
  await lab.remove("each");
});

/** Collects enough stdout lines from `service logs -f`, then interrupts it as Ctrl-C would. */
async function followLogs(
  service: string,
  isEnough: (lines: readonly string[]) => boolean,
): Promise<readonly string[]> {
  const { socket } = labNodePaths(lab.lab.name, "m1");
  const child = spawn(`${BIN_DIR}/tsswarm`, ["service", "logs", "-f", service], {
    env: { ...process.env, TSSWARM_HOST: `unix://${socket}` },
    stdio: ["ignore", "pipe", "ignore"],
    signal: bound(),
    killSignal: "SIGKILL",
  });
  const ended = new Promise<number | null>((resolve, reject) => {
    child.on("error", reject);
    child.on("close", (code) => resolve(code));
  });
  let text = "";
  const complete = (): readonly string[] => text.split("\n").slice(0, -1);
  child.stdout.setEncoding("utf8").on("data", (chunk: string) => {
    text += chunk;
    if (isEnough(complete())) child.kill("SIGINT");
  });
  assert.equal(await ended, 130, text);
  return complete();
}
