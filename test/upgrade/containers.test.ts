// An earlier release's task containers are listed after the upgrade. Standalone containers survive a downgrade.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../cluster/support/timeouts.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { MixedLab } from "./support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "own", managers: 1, workers: 1 });
const run = (...words: readonly string[]): Promise<string> => mixed.current("w1", ...words);

test("the earlier release's task container can be listed and used for exec", async () => {
  await mixed.earlier("m1", "service", "create", "-d", "--name", "web", "--constraint", "node.hostname==w1", DEMO);
  const [task] = await mixed.lab.untilRunning("web", 1);
  await mixed.upgrade("w1");
  const id = await eventually(
    async () => (await run("ps", "-q", "--no-trunc")).trim() || undefined,
    () => "it is listed",
  );
  assert.equal(id, task?.status.container?.containerId);
  assert.equal(await run("exec", id, "echo", "inside"), "inside\n");
});

test("standalone containers keep running after a downgrade, with their files and volumes", async () => {
  const count = "echo x >> /runs; echo x >> /data/runs; cat /runs /data/runs | wc -l";
  assert.equal(await run("run", "--name", "ended", "-v", "/data", DEMO, "sh", "-c", count), "2\n");
  await run("run", "-d", "--name", "runs", "-p", "8080:80", DEMO);
  const pid = await run("inspect", "-f", "{{.State.Pid}}", "runs");
  await mixed.takeBack("w1");
  await mixed.earlier("w1", "swarm", "leave");
  await mixed.replace("w1", "current");
  assert.equal(await run("inspect", "-f", "{{.State.Pid}}", "runs"), pid);
  assert.equal(await run("start", "-a", "ended"), "4\n");
  await eventually(
    () => mixed.lab.http("m1", `http://${mixed.lab.address("w1")}:8080/`),
    () => "its port answers",
  );
});
