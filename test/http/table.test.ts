// Which nodes are routers, and how routes behave when HAProxy dies, a node is drained or leaves, or a backup is restored.

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { openHaproxyProcess } from "../../agent/router/process/haproxy-process.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { silentLogger } from "../../proto/base/log.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { startWithout } from "../cluster/support/restore-fixture.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { bound, eventually } from "../cluster/support/timeouts.ts";
import { HEALTH_PATH, hasPrivateKey, routerDir, statusOf, untilServed, untilStatus } from "./support/route-probes.ts";
import { passwordFile } from "../support/fixtures/password-file.ts";
import { passphraseFlag } from "../cluster/support/passphrase.ts";

const lab = await openTestLab({ name: "table", workers: 1 });
const NODES = ["m1", "w1"];
const host = "shop.test";

test("a dnsrr service on an internal network is routed, and only then does HAProxy run", async () => {
  assert.deepEqual(
    NODES.map((node) => existsSync(routerDir(lab, node))),
    [false, false],
  );
  await lab.run("network", "create", "-d", "overlay", "--internal", "back");
  const flags = ["--endpoint-mode=dnsrr", "--network=back", "--constraint=node.role==manager"];
  await lab.create("web", ...flags, `--route=host=${host},port=80,tls=internal,http=allow`, DEMO);
  await lab.untilRunning("web", 1);
  await untilServed(lab);
  for (const node of NODES) assert.equal(await statusOf(lab, { node, host }), "200", node);
});

test("only nodes that match the constraint answer and have keys", async () => {
  await eventually(() => NODES.every((node) => hasPrivateKey(routerDir(lab, node))) || undefined);
  assert.ok(!hasPrivateKey(`${labNodePaths(lab.lab.name, "w1").stateDir}/network`));
  await lab.run("swarm", "update", "--router-constraint-add=node.role==manager");
  await eventually(() => !existsSync(routerDir(lab, "w1")) || undefined);
  assert.deepEqual(await Promise.all(NODES.map((node) => statusOf(lab, { node, host }))), ["200", "000"]);
  await lab.run("swarm", "update", "--router-constraint-rm=node.role==manager");
  await untilServed(lab);
  assert.equal(await statusOf(lab, { node: "w1", host }), "200");
});

test("a killed HAProxy returns with the current tasks", async () => {
  await lab.run("service", "update", "--force", "--update-monitor=0s", "web");
  const { runDir } = labNodePaths(lab.lab.name, "w1");
  const { current } = await openHaproxyProcess({ runDir, clock: systemClock, logger: silentLogger }).workers(bound());
  process.kill(current ?? assert.fail("w1 has no worker"), "SIGKILL");
  await eventually(() => !existsSync(`/proc/${current}`) || undefined);
  await untilStatus(lab, { node: "w1", host }, "200");
});

test("a drained router fails its health URL and goes on serving", async () => {
  await lab.run("swarm", "update", "--router-drain-delay=1s");
  assert.match(await lab.run("node", "drain", "--wait", "w1"), /waiting 1s for load balancers/);
  assert.equal(await statusOf(lab, { node: "w1", host, path: HEALTH_PATH }), "503");
  assert.equal(await statusOf(lab, { node: "w1", host }), "200");
  await lab.run("node", "update", "--availability=active", "w1");
  await untilStatus(lab, { node: "w1", host, path: HEALTH_PATH }, "200");
});

test("routes work after a restore, even one that is newer than the backup, and keep their password", async () => {
  const admin = { host: "admin.test" };
  await lab.create("admin", "--constraint=node.hostname==w1", "--route=admin.test:80,tls=none", DEMO);
  const backup = `${lab.scratch}/nightly.backup`;
  await lab.run("system", "backup", "-o", backup, passphraseFlag(lab));
  await lab.create("late", "--constraint=node.hostname==w1", "--route=late.test:80", DEMO);
  await untilStatus(lab, { node: "w1", host: "late.test" }, "200");
  await writeFile(`${lab.scratch}/users`, passwordFile("one"));
  await lab.run("secret", "create", "users", `${lab.scratch}/users`);
  await lab.run("service", "update", "--label-add=a=b", "--route-add=admin.test:80,tls=none,basic-auth=users", "admin");
  await lab.run("service", "rollback", "admin");
  assert.equal(await statusOf(lab, { node: "w1", ...admin }), "401");
  await lab.kill("m1");
  await startWithout(lab, ["node", "manager"]);
  await lab.run("system", "restore", backup, passphraseFlag(lab));
  await untilServed(lab);
  for (const node of NODES) await untilStatus(lab, { node, host }, "200");
  assert.equal(await statusOf(lab, { node: "w1", host: "late.test" }), "200");
  assert.equal(await statusOf(lab, { node: "w1", ...admin }), "401");
  await lab.run("system", "restore", "--apply");
  await untilStatus(lab, { node: "w1", host: "late.test" }, "404");
  for (const node of NODES) {
    assert.equal(await statusOf(lab, { node, ...admin }), "401");
    const login = ["-u", "ann:one", "-H", `Host: ${admin.host}`, `http://${lab.address(node)}/`];
    assert.equal((await lab.on("m1", ["curl", "-sf", "--noproxy", "*", "--max-time", "10", ...login])).code, 0);
  }
  await lab.remove("admin");
});

test("HAProxy stops when its node leaves, and when the last route is removed", async () => {
  assert.equal((await lab.tsswarm("w1", ["swarm", "leave"])).code, 0);
  assert.ok(!existsSync(routerDir(lab, "w1")));
  await lab.remove("web");
  await eventually(() => !existsSync(routerDir(lab, "m1")) || undefined);
});

test("on the last node, a password that is newer than the backup outlasts a leave, a restart and a restore", async () => {
  const [route, backup] = ["admin.test:80,tls=none", `${lab.scratch}/open.backup`];
  await lab.create("admin", `--route=${route}`, DEMO);
  await lab.run("system", "backup", "-o", backup, passphraseFlag(lab));
  await lab.run("secret", "create", "staff", `${lab.scratch}/users`);
  await lab.run("service", "update", `--route-add=${route},basic-auth=staff`, "admin");
  await lab.run("swarm", "leave", "--force");
  await lab.kill("m1");
  await lab.start("m1");
  await lab.run("system", "restore", "--apply", backup, passphraseFlag(lab));
  const firstAnswer = async () => /^[1-5].*/.exec(await statusOf(lab, { node: "m1", host: "admin.test" }))?.[0];
  assert.equal(await eventually(firstAnswer), "401");
  const login = ["-u", "ann:one", "-H", "Host: admin.test", `http://${lab.address("m1")}/`];
  const curl = ["curl", "-sf", "--noproxy", "*", "--max-time", "10", ...login];
  await eventually(async () => (await lab.on("m1", curl)).code === 0 || undefined);
});
