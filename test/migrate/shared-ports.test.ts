// A port of the routing mesh that another program also has. It stands in for Docker's mesh, which needs IPVS.

import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { PortUser } from "../../proto/gen/migrate.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { bound, eventually } from "../cluster/support/timeouts.ts";

const lab = await openTestLab({ name: "share", workers: 0 });
const share = async (user: PortUser) =>
  (await lab.local("m1").sharePorts({ ports: { "8080/tcp": user } }, { signal: bound() })).boundPorts;
const answerer = async () => {
  const page = await lab.http("m1", `http://${lab.address("m1")}:8080/`);
  return page === "other" ? page : page && "tsswarm";
};
const until = (name: string) =>
  eventually(
    async () => (await answerer()) === name || undefined,
    () => `${name} answers`,
  );

test("new connections go to the port's user at once, and the setting outlasts the daemon", async (t) => {
  await lab.run("service", "create", "--quiet", "--name", "web", "--publish", "8080:80", "tsswarm/demo:1");
  assert.deepEqual(await share(PortUser.TSSWARM), []);
  mkdirSync(`${lab.scratch}/www`);
  writeFileSync(`${lab.scratch}/www/index.html`, "other");
  const stopping = new AbortController();
  const server = lab.on("m1", ["busybox", "httpd", "-f", "-p", "8080", "-h", `${lab.scratch}/www`], {
    signal: stopping.signal,
  });
  t.after(() => stopping.abort());
  await eventually(
    async () => (await share(PortUser.TSSWARM))[0],
    () => "the other program binds the port",
  );
  assert.equal(await answerer(), "tsswarm");

  await share(PortUser.DOCKER);
  assert.equal(await answerer(), "other");
  await share(PortUser.TSSWARM);
  assert.equal(await answerer(), "tsswarm");
  await lab.kill("m1");
  await lab.start("m1");
  await lab.run("service", "scale", "web=2");
  assert.equal(await answerer(), "tsswarm");

  stopping.abort();
  await server;
  assert.deepEqual(await share(PortUser.DEFAULT), ["8080/tcp"]);
  await until("tsswarm");
  await assert.rejects(
    lab.local("m1").sharePorts({ ports: { http: PortUser.DOCKER } }, { signal: bound() }),
    /invalid port/,
  );
});

test("without a Docker manager, the commands say what is missing", async () => {
  const { code, stderr } = await lab.tsswarm("m1", ["migrate", "plan"]);
  assert.equal(code, 1);
  assert.match(stderr, /no tsswarm node is on a Docker Swarm manager[^]*m1: dockerd is not listening on /);
  assert.equal(await lab.run("migrate", "finish"), "No node runs a dockerd that is in a swarm.\n");
});
