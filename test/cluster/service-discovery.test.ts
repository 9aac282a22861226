// Services on one network stay reachable from every node by name, virtual IP and published port while their tasks
// change.

import { test } from "node:test";
import { eventually } from "./support/timeouts.ts";
import { DEMO, NetworkProbes } from "./support/network-probes.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "led", managers: 1, workers: 1 });
const eyes = await NetworkProbes.open(lab, "app");
const FLAGS = ["--network", "app", "--stop-grace-period", "500ms"];

async function untilRight(): Promise<void> {
  let last: readonly string[] = [];
  await eventually(
    async () => {
      last = await eyes.differences([{ service: "web", port: 8080 }, { service: "db" }]);
      return last.length === 0 ? true : undefined;
    },
    () => last.join("\n"),
  );
}

test("names, virtual IPs and ports route to serving tasks from every node, through scaling, updates and a daemon crash", async () => {
  await lab.create("web", "--replicas", "3", "--publish", "8080:80", ...FLAGS, DEMO);
  await lab.create("db", "--endpoint-mode", "dnsrr", "--replicas", "2", ...FLAGS, DEMO);
  await lab.untilRunning("web", 3);
  await lab.untilRunning("db", 2);
  await untilRight();
  await lab.run("service", "scale", "-d", "web=1", "db=3");
  await lab.untilRunning("web", 1);
  await lab.untilRunning("db", 3);
  await untilRight();
  await lab.run("service", "update", "-d", "--image", "tsswarm/demo:2", "--replicas", "2", "web");
  await lab.untilRunning("web", 2);
  await untilRight();
  await lab.kill("w1");
  await lab.start("w1");
  await untilRight();
});
