// Capsules on real daemons: they remain after the task and service are removed, and are collected from every reachable
// node. Also tests template expansion.

import assert from "node:assert/strict";
import { test } from "node:test";
import { isTerminal } from "../../proto/model/task/state.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "cap", workers: 1 });
const DEMO = "tsswarm/demo:1";
const ONCE = ["--restart-condition", "none"];

test("a removed task's exit code, signal, memory, health checks and log tail can still be read", async () => {
  await lab.create("bad", "--replicas", "2", ...ONCE, DEMO, "sh", "-c", "echo starting; echo oops >&2; exit 3");
  await lab.create(
    "hog",
    "--limit-memory",
    "20m",
    ...ONCE,
    DEMO,
    "sh",
    "-c",
    "x=aaaaaaaa; while true; do x=$x$x; done",
  );
  const health = ["--health-cmd", "echo not well; exit 1", "--health-interval", "200ms", "--health-retries", "2"];
  await lab.create("sick", ...health, "--health-start-period", "1ms", ...ONCE, DEMO);
  await lab.until((view) => {
    const tasks = ["bad", "hog", "sick"].flatMap((name) => view.tasks(name));
    return tasks.length === 4 && tasks.every((task) => isTerminal(task.status.state)) ? true : undefined;
  });
  await lab.remove("bad", "hog", "sick");
  const listed = await lab.run("capsule", "ls", "--format", "{{.Name}} {{.End}}");
  assert.deepEqual(listed.trim().split("\n").sort(), [
    "bad.1 exit 3",
    "bad.2 exit 3",
    "hog.1 killed by SIGKILL (out of memory)",
    "sick.1 exit 0",
  ]);
  const [bad] = JSON.parse(await lab.run("capsule", "inspect", "bad.1")) as {
    ExitCode: number;
    Err: string;
    Log: string[];
  }[];
  assert.deepEqual([bad?.ExitCode, bad?.Err, bad?.Log], [3, "task: non-zero exit (3)", ["starting", "oops"]]);
  assert.match(await lab.run("capsule", "inspect", "--pretty", "sick.1"), /^Health:\n {2}\S+ exit 1: not well$/m);
  const missing = await lab.tsswarm("m1", ["capsule", "inspect", "nosuch"]);
  assert.deepEqual(
    [missing.code, missing.stderr],
    [1, "Error: no capsule found for task nosuch: the task has not exited, or its capsule has expired\n"],
  );
});

test("names an unreachable node and shows the others", async () => {
  await lab.cut("w1", "both");
  const ran = await lab.tsswarm("m1", ["capsule", "ls", "--format", "{{.Node}}"]);
  await lab.heal("w1");
  assert.equal(ran.code, 0);
  assert.match(ran.stderr, /^warning: (node w1 is down|failed to get all capsules from node w1): /);
  assert.deepEqual([...new Set(ran.stdout.trim().split("\n"))], ["m1"]);
});

test("expands templates on the task's node and rejects unknown fields", async () => {
  const where = "{{.Node.Hostname}} {{.Task.Name}} {{.Service.Labels.tier}}";
  const flags = ["--label", "tier=front", "--hostname", "{{.Service.Name}}-{{.Task.Slot}}", "--env", `WHERE=${where}`];
  await lab.create("tpl", ...flags, DEMO);
  const [task] = await lab.untilRunning("tpl", 1);
  const said = await lab.run("exec", task?.id ?? "", "sh", "-c", "hostname; echo $WHERE");
  assert.match(said, new RegExp(`^tpl-1\\n(m1|w1) tpl\\.1\\.${task?.id ?? ""} front\\n$`));
  const refused = await lab.tsswarm("m1", ["service", "create", "--name", "x", "--env", "A={{.Task.Number}}", DEMO]);
  assert.match(
    refused.stderr,
    /task\.container\.env\[0\] "A=<hidden>" is not valid: .*unknown field \.Task\.Number; valid fields are /,
  );
  await lab.remove("tpl");
});
