// Tests autoscaling with real routers and containers: requests, CPU, a redeploy, and scaling to zero and back.

import assert from "node:assert/strict";
import { rm, writeFile } from "node:fs/promises";
import { test } from "node:test";
import { replicasOf } from "../../proto/model/service/mode.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import type { Ran } from "../cluster/support/program.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { bound } from "../cluster/support/timeouts.ts";

/** Responds with the request's body. */
const ECHO = `mkdir -p /www/cgi-bin
printf '#!/bin/sh\\nprintf "Content-Type: text/plain\\\\r\\\\n\\\\r\\\\n"; head -c $CONTENT_LENGTH' >/www/cgi-bin/echo
chmod +x /www/cgi-bin/echo
exec busybox httpd -f -p 8080 -h /www`;
/** Uses all the CPU that it may while the file /control/busy exists. */
const WORK = "while :; do [ -e /control/busy ] || sleep 0.2; done";
const BATCHES_MAX = 60;

const lab = await openTestLab({ name: "scale", workers: 1, heartbeatPeriodMs: 60_000 });

function curl(node: string, host: string, ...words: readonly string[]): Promise<Ran> {
  const path = words.at(-1) ?? "";
  const flags = ["-sSf", "--max-time", "60", "-H", `Host: ${host}`, ...words.slice(0, -1)];
  return lab.on(node, ["curl", ...flags, `http://${lab.address(node)}${path}`]);
}

async function replicas(ref: string): Promise<number | undefined> {
  const { spec } = await lab.control.getService({ ref }, { signal: bound() });
  return spec?.mode && replicasOf({ mode: spec.mode });
}

async function deploy(downDelay: string, ...flags: readonly string[]): Promise<string> {
  const input = `services:
  web:
    image: tsswarm/demo:1
    deploy: {update_config: {monitor: 1ms}}
    x-tsswarm:
      routes: ["shop.test:80"]
      autoscale: {min: 1, max: 3, requests: 5, down_delay: ${downDelay}}`;
  const { code, stderr, stdout } = await lab.tsswarm("m1", ["stack", "deploy", ...flags, "-c", "-", "shop"], { input });
  assert.equal(code, 0, stderr);
  return stdout;
}

test("requests through both routers add replicas, a redeploy keeps them, and they go when the load does", async () => {
  await deploy("1h");
  for (let batch = 0; (await replicas("shop_web")) !== 3; batch += 1) {
    assert.ok(batch < BATCHES_MAX, await lab.run("why", "shop_web"));
    const sent = await Promise.all(["m1", "w1"].map((node) => curl(node, "shop.test", "--rate", "30/s", "/?[1-30]")));
    for (const { code, stderr } of sent) assert.equal(code, 0, stderr);
  }
  const ids = async (): Promise<readonly string[]> =>
    (await lab.untilRunning("shop_web", 3)).map(({ id }) => id).sort();
  const before = await ids();
  assert.match(await lab.run("why", "shop_web"), /last scaled from \d to 3 .*requests\/s at a target of 5 per task/);
  assert.doesNotMatch(await deploy("1h", "--plan"), /replicas/);
  await deploy("1h");
  assert.deepEqual(await ids(), before);
  assert.equal(await lab.run("service", "history", "-q", "shop_web"), "1\n");
  await deploy("2s");
  await lab.untilRunning("shop_web", 1);
  await lab.run("stack", "rm", "shop");
});

test("a POST to a stopped service arrives with its body, also right after the stop", async () => {
  const flags = ["--route=echo.test:8080", "--autoscale=min=0,max=1,idle=2s", "--stop-grace-period=1s"];
  await lab.run("service", "create", "--name=echo", ...flags, "--update-monitor=0s", DEMO, "sh", "-c", ECHO);
  for (const node of ["w1", "m1", "w1"]) {
    await lab.untilRunning("echo", 0);
    const body = `${node} `.repeat(10_000);
    const { stderr, stdout } = await curl(node, "echo.test", "--data-binary", body, "/cgi-bin/echo");
    assert.ok(stdout === body, `${stdout.length} of ${body.length} bytes: ${stderr}`);
  }
  await lab.remove("echo");
});

test("a service without a route scales on CPU", async () => {
  const flags = ["--autoscale=max=2,cpu=0.05,down-delay=2s", "--limit-cpu=0.2", "--stop-grace-period=1ms"];
  await lab.create(
    "work",
    ...flags,
    `--mount=type=bind,src=${lab.scratch},dst=/control,shared-storage`,
    DEMO,
    "sh",
    "-c",
    WORK,
  );
  await writeFile(`${lab.scratch}/busy`, "");
  await lab.untilRunning("work", 2);
  assert.match(await lab.run("why", "work"), /last scaled from 1 to 2 .* CPUs at a target of 0.05 per task/);
  await rm(`${lab.scratch}/busy`);
  await lab.untilRunning("work", 1);
});

test("a broken version of a stopped service fails the command and is rolled back", async () => {
  const flags = ["--route=trial.test:80", "--autoscale=min=0,max=1,idle=1s", "--update-failure-action=rollback"];
  await lab.run("service", "create", "--name=trial", ...flags, "--update-monitor=1s", "--rollback-monitor=1ms", DEMO);
  await lab.untilRunning("trial", 0);
  const { code, stderr } = await lab.tsswarm("m1", ["service", "update", "--entrypoint=/missing", "trial"]);
  assert.equal(code, 1);
  assert.match(stderr, /service rolled back/);
  assert.equal((await curl("w1", "trial.test", "/")).code, 0);
  await lab.remove("trial");
});
