// A task's default route stays on eth0 and works beside routes, direct networks and a change of encryption.

import assert from "node:assert/strict";
import { before, test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { untilPasses } from "../support/time/until-passes.ts";
import { Project } from "./support/project.ts";

const lab = await openTestLab({ name: "eth", workers: 0 });
const HOST = lab.address("m1");
const project = new Project(lab, "site", {
  "compose.yml": `
x-base: &base { image: "tsswarm/demo:1", restart: always, stop_grace_period: 0s }
services:
  named:
    <<: *base
    entrypoint: [sh, -c, "echo named > /tmp/index.html && exec httpd -f -h /tmp -p $$(hostname -i):80"]
    x-tsswarm: { routes: [{ hosts: [named.test], port: 80, tls: none }] }
  both: { <<: *base, ports: ["8080:80", "127.0.0.1:8081:80"] }
  near: { <<: *base, networks: [plain] }
networks:
  plain: { driver_opts: { tsswarm.datapath: direct } }`,
});

async function assertWorks(services: readonly string[]): Promise<void> {
  for (const service of services) {
    assert.match(await project.exec(service, "ip route"), /^default .*dev eth0/m);
    assert.match(await project.exec(service, `timeout 5 wget -qO- http://${HOST}:8080/`), /^client: /m, service);
  }
  assert.ok(await lab.http("m1", "http://127.0.0.1:8081/"));
  assert.equal((await lab.on("m1", ["curl", "-sm5", "-H", "Host: named.test", HOST])).stdout, "named\n");
}

before(() => project.run("up"));

test("routers, published ports and the outside are reached, also after a daemon restart", async () => {
  await assertWorks(["named", "both", "near"]);
  await lab.kill("m1");
  await lab.start("m1");
  await untilPasses(() => assertWorks(["named", "both", "near"]));
});

test("turning encryption on keeps the route", async () => {
  await lab.remove("site_near");
  await lab.run("network", "rm", "site_plain");
  const before = await project.exec("both", "cat /sys/class/net/eth0/ifindex");
  await lab.run("swarm", "update", "--encrypt-data-path");
  await untilPasses(async () => assert.notEqual(await project.exec("both", "cat /sys/class/net/eth0/ifindex"), before));
  await untilPasses(() => assertWorks(["named", "both"]));
});
