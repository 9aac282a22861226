// A `service run --at` keeps its copy while the volume is restored in place and moved to another node.

import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";

const lab = await openTestLab({ name: "runatmv", workers: 1 });
const SERVE = ["sh", "-c", "[ -e /data/rows ] || echo kept >/data/rows; exec sleep 600"];

const runAt = (script: string) => ["service", "run", "--at", "0s", "--entrypoint", "sh", "db", "-c", script];
const read = async (): Promise<string> => (await lab.tsswarm("m1", runAt("cat /data/rows"))).stdout;

test("neither a restore in place nor a move ends a run, or gets its writes", async () => {
  const mount = "source=data,target=/data,volume-opt=size=256M";
  await lab.create("db", "--stop-grace-period", "0s", "--mount", mount, "tsswarm/demo:1", ...SERVE);
  await eventually(async () => (await read()) === "kept\n" || undefined);
  const [home] = (await lab.run("service", "ps", "--format", "{{.Node}}", "db")).split("\n");

  const started = Promise.withResolvers<{ kill: (signal: "SIGTERM") => unknown }>();
  let output = "";
  const ran = lab.tsswarm("m1", runAt("echo scratch >>/data/rows; while cat /data/rows; do sleep 0.2; done"), {
    onSpawn: (child) =>
      child.stdout?.on("data", (chunk) => {
        output += String(chunk);
        started.resolve(child);
      }),
  });
  const client = await Promise.race([started.promise, ran.then(({ stderr }) => assert.fail(stderr))]);
  try {
    await lab.run("volume", "restore", "data", "--at", "0s");
    await lab.run("volume", "move", "data", home === "m1" ? "w1" : "m1");
    output = "";
    await eventually(() => output.includes("kept\nscratch\n") || undefined);
    assert.equal(await lab.run("exec", "db", "cat", "/data/rows"), "kept\n");
    assert.equal(await read(), "kept\n");
  } finally {
    client.kill("SIGTERM");
    await ran;
  }
});
