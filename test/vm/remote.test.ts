// From an unprivileged account to two nodes and a deployed stack, through real sshd. The tests build on each other in order.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../cluster/support/timeouts.ts";
import { Laptop } from "./support/laptop.ts";
import { PATIENCE_MS } from "./support/machine.ts";
import { bootPair, installDeb, synchronizeClocks } from "./support/pair.ts";
import { DEMO } from "./support/web-service.ts";

const STACK = `
services:
  web:
    image: ${DEMO}
    ports: ["8080:80"]
    deploy: { replicas: 2, placement: { max_replicas_per_node: 1 } }
`;
const DAEMON_PID = "systemctl show -P MainPID tsswarmd";

const pair = await bootPair("debian-12-sshd");
const { first, second } = pair;
await synchronizeClocks(pair);
const laptop = await Laptop.open(pair);
const admin = `tsswarm -H ssh://root@${first.address}`;
const addSecond = `${admin} node add root@${second.address} --package tsswarm_*.deb --label zone=b --timeout 10m`;

test("an unprivileged account creates a cluster over SSH", async () => {
  await Promise.all([installDeb(first), laptop.authorize(first, "root"), laptop.authorize(second, "root")]);
  assert.equal(await laptop.must("id -un"), "nobody\n");
  assert.match(await laptop.must(`${admin} swarm init --dispatcher-heartbeat 60s`), /^Swarm initialized/);
});

test("node add installs the Debian package on the second machine and joins it", async () => {
  const output = await laptop.must(addSecond);
  assert.match(output, /^Installing the package$.*^Node n2 \(\w+\) is ready as a worker\.$/ms);
  assert.doesNotMatch(output, /SWMTKN/);
  assert.equal(
    await first.tsswarm("node", "inspect", "-f", "{{.Status.State}} {{.Spec.Labels.zone}}", "n2"),
    "ready b\n",
  );
  assert.equal(
    await second.must("systemctl is-enabled tsswarmd; ls /var/cache | grep -c tsswarm; true"),
    "enabled\n0\n",
  );
});

test("node add again only checks the node", async () => {
  const before = [await second.must(DAEMON_PID), await first.tsswarm("node", "ls", "-q")];
  const output = await laptop.must(addSecond);
  assert.match(output, /Already in this cluster.*^Node n2 \(\w+\) is ready as a worker\.$/ms);
  assert.doesNotMatch(output, /Uploading|Installing|Starting|Joining/);
  assert.deepEqual([await second.must(DAEMON_PID), await first.tsswarm("node", "ls", "-q")], before);
  assert.equal(await first.tsswarm("swarm", "token", "ls", "--format", "{{.Uses}}"), "1/1\n");
});

test("a deployer imports a context and deploys a stack, which responds on both machines", async () => {
  await first.must("tsswarm image load --demo");
  await laptop.must(`${admin} user create ci --role deployer --stack shop --allow port=8080 > ci.context`);
  await laptop.must("tsswarm context import prod ci.context");
  await laptop.must("cat > compose.yml", STACK);
  await laptop.must("tsswarm --context prod stack deploy -c compose.yml shop");
  for (const { address } of [first, second]) {
    let last = "";
    await eventually(
      async () => {
        const { stderr, stdout } = await laptop.run(`for i in 1 2 3 4; do curl -sS -m 5 http://${address}:8080/; done`);
        last = stdout + stderr;
        return (/^task: shop_web\.1/m.test(last) && /^task: shop_web\.2/m.test(last)) || undefined;
      },
      () => `both tasks respond on ${address}: ${last}`,
      { boundMs: PATIENCE_MS, stepMs: 1000 },
    );
  }
});

test("an admin reaches the worker with --node, and the deployer can neither do that nor add nodes", async () => {
  assert.equal(await laptop.must(`${admin} --node n2 info --format '{{.Name}}'`), "n2\n");
  assert.match(await laptop.must(`${admin} --node n2 ps`), /shop_web\.\d/);
  for (const command of ["--node n2 ps", `node add root@${second.address} --label zone=c`]) {
    const { code, stderr } = await laptop.run(`tsswarm --context prod ${command}`);
    assert.equal(code, 1);
    assert.match(stderr, /admin/);
  }
});

test("with an admin's context and sudo, node add installs the archive and adds a manager", async () => {
  await laptop.must("tsswarm --context prod stack rm shop");
  await second.must("tsswarm swarm leave && dpkg --purge tsswarm");
  await first.tsswarm("node", "rm", "--force", "n2");
  await second.must("useradd -m ops && echo 'ops ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/ops");
  await laptop.authorize(second, "ops");
  await laptop.must(`${admin} user create ops --role admin > ops.context && tsswarm context import ops ops.context`);
  const add = `node add ssh://ops@${second.address}:22 --package tsswarm-*.tar.gz --role manager --timeout 10m`;
  assert.match(await laptop.must(`tsswarm --context ops ${add}`), /^Node n2 \(\w+\) is ready as a manager\.$/m);
  assert.equal(await second.must("command -v tsswarm"), "/usr/local/bin/tsswarm\n");
});
