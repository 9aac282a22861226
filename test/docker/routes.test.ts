// Docker's CLI knows nothing of routes and autoscaling, and keeps them when it changes a service or the swarm.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { DEMO } from "../cluster/support/network-probes.ts";
import type { Ran } from "../cluster/support/program.ts";
import { dockerHost } from "../cluster/support/python-sdk.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { SWARM_SETTINGS, routeSettings } from "../http/support/kept-settings.ts";
import { untilStatus } from "../http/support/route-probes.ts";
import { DOCKER_CLI } from "./support/dockerd.ts";

const lab = await openTestLab({ name: "droute", workers: 0 });
const FILE = `${lab.scratch}/compose.yml`;
const DEPLOY = ["stack", "deploy", "--resolve-image=never", "-c", FILE, "shop"];

function docker(...words: readonly string[]): Promise<Ran> {
  return lab.on("m1", [DOCKER_CLI, "-H", dockerHost(lab, "m1"), ...words]);
}

test("updates, rollbacks and deploys keep the settings, and scaling is refused", async () => {
  const web = {
    image: DEMO,
    stop_signal: "SIGKILL",
    volumes: ["data:/data"],
    deploy: { update_config: { monitor: "100ms" } },
    "x-tsswarm": { routes: "shop.test:80", autoscale: { min: 2, max: 3, requests: 100 }, shared_volumes: ["data"] },
  };
  writeFileSync(FILE, JSON.stringify({ version: "3.8", services: { web }, volumes: { data: {} } }));
  await lab.run("swarm", "update", ...SWARM_SETTINGS);
  await lab.run(...DEPLOY);
  const before = await routeSettings(lab, "shop_web");
  for (const words of [
    ["service", "update", "-d", "--env-add=A=1", "shop_web"],
    ["service", "rollback", "-d", "shop_web"],
    ["swarm", "update", "--task-history-limit=3"],
    // The second deploy changes nothing.
    DEPLOY,
    DEPLOY,
  ]) {
    const { code, stderr } = await docker(...words);
    assert.equal(code, 0, `${words.join(" ")}: ${stderr}`);
    assert.deepEqual(await routeSettings(lab, "shop_web"), before, words.join(" "));
  }
  const counted = { ...web, deploy: { ...web.deploy, replicas: 3 } };
  writeFileSync(FILE, JSON.stringify({ version: "3.8", services: { web: counted }, volumes: { data: {} } }));
  const redeployed = await docker(...DEPLOY);
  assert.equal(redeployed.code, 0, redeployed.stderr);
  const scaled = await docker("service", "scale", "-d", "shop_web=3");
  assert.notEqual(scaled.code, 0);
  assert.match(scaled.stderr, /shop_web is autoscaled/);
  assert.equal(
    (await docker("service", "inspect", "-f", "{{.Spec.Mode.Replicated.Replicas}}", "shop_web")).stdout,
    "2\n",
  );
  await untilStatus(lab, { node: "m1", host: "shop.test" }, "200");
});
