// A stack moves between clusters that are not the simplest: Docker has three managers, the hosts are behind 1:1 NAT,
// the network is encrypted, and tsswarm's manager is locked in the middle of the move.

import assert from "node:assert/strict";
import { test } from "node:test";
import { demoImage } from "../../deploy/lab/demo-image.ts";
import { all } from "../../deploy/migrate/hosts.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { IS_DOCKER, assertNoTrace, killAt, migrate, tryMigrate } from "./support/checks.ts";
import { DOCKER_MANAGER, NODES, openSwarmLab } from "./support/swarm-lab.ts";

const swarm = await openSwarmLab({ name: "odd", docker: "28.5", topology: "nat" });
const { lab } = swarm;
const docker = (...args: readonly string[]) => swarm.docker(DOCKER_MANAGER, ...args);
await all(NODES, (node) => swarm.docker(node, "load", "--input", demoImage()));
await docker("node", "promote", "m1", "w2");
await eventually(
  async () => (await docker("node", "ls")).match(/Leader|Reachable/g)?.length === NODES.length || undefined,
  () => "Docker has three managers",
);
await docker("network", "create", "--driver", "overlay", "--opt", "encrypted", "private");
await swarm.dockerWithInput({ node: DOCKER_MANAGER, input: "hidden" }, "secret", "create", "key", "-");
const FLAGS = `--quiet --no-resolve-image --stop-signal KILL --entrypoint= --endpoint-mode dnsrr --network private
  --secret key --mount src=log,dst=/data --constraint node.hostname==w2`.split(/\s+/);
const LOGS = `${IS_DOCKER} && echo -n d >> /data/log || echo -n t >> /data/log; sleep 1000`;
await docker("service", "create", "--name", "app", ...FLAGS, "tsswarm/demo:1", "sh", "-c", LOGS);

test("a move that meets a locked manager says so, and continues once it is unlocked", async () => {
  await lab.run("swarm", "update", "--autolock");
  const key = await lab.run("swarm", "unlock-key", "--quiet");
  await killAt(swarm, ["stack", "app"], /^Copying the last/m, 0);
  await lab.kill("m1");
  await lab.start("m1");
  assert.match((await tryMigrate(swarm, "stack", "app")).stderr, /needs to be unlocked/);
  const unlocked = await lab.tsswarm("m1", ["swarm", "unlock"], { input: key });
  assert.equal(unlocked.code, 0, unlocked.stderr);
  await eventually(
    async () => /^app: partly moved/m.test((await tryMigrate(swarm, "plan")).stdout) || undefined,
    () => "the nodes reconnect",
  );
  await migrate(swarm, "stack", "app");
  assert.equal(await lab.run("exec", "app.1", "cat", "/data/log", "/run/secrets/key"), "dthidden");
  assert.match(await lab.run("network", "inspect", "private"), /"Encrypted": true/);
});

test("it returns while one of Docker's managers is down", async () => {
  await swarm.killDockerd("m1");
  await migrate(swarm, "back", "app");
  const container = (await swarm.docker("w2", "ps", "--quiet", "--filter", "name=^app")).trim();
  assert.equal(await swarm.docker("w2", "exec", container, "cat", "/data/log"), "dtd");
  await swarm.startDockerd("m1");
  const [, removal = ""] = await eventually(
    async () => /On m1, left by .*\n\s+docker (rm .*)/m.exec((await tryMigrate(swarm, "finish")).stdout) ?? undefined,
    () => "finish lists the container that could not be removed",
  );
  await swarm.docker("m1", ...removal.split(" "));
  await assertNoTrace(swarm);
});
