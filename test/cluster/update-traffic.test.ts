// An update that changes the target port and the network loses no request, by published port and by name, also in a canary and its
// rollback, or when a node is slow. test/network/spec-fields.test.ts does the same for every field.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { daemonPid } from "../../deploy/lab/process.ts";
import { isPaused } from "../../proto/model/service/update-plan.ts";
import { openTestLab } from "./support/test-lab.ts";
import { Traffic, startClient, untilUpdated } from "./support/traffic.ts";

const lab = await openTestLab({ name: "uptraf", workers: 1 });
const ORDER = ["update", "rollback"].flatMap((kind) => [`--${kind}-order=start-first`, `--${kind}-monitor=0s`]);
const HEALTH = [
  "--health-cmd=wget -qO- http://127.0.0.1:8000/health && wget -qO- http://127.0.0.1:$PORT/health",
  "--health-interval=300ms",
  "--health-retries=100",
];
/** Clients by name use port 8000 in every version. */
const SERVER = ["tsswarm/demo:1", "sh", "-c", "/httpd 8000 & exec /httpd"];
/** Longer than the wait for a node when no other task of the service runs. */
const STALL_MS = 4_000;
const DISCONNECTED_MS = 800;
const NEXT = [
  ...["--image=tsswarm/demo:2", "--env-add=PORT=81", "--publish-rm=80", "--publish-add=8080:81"],
  ...["--network-rm=old", "--network-add=name=new,alias=www"],
];

test("a new target port and another network lose no request in a canary, a rollback and an update", async (t) => {
  for (const network of ["old", "new"]) await lab.run("network", "create", network);
  const first = ["--replicas=2", "--env=PORT=80", "--publish=8080:80", "--network=name=old,alias=www"];
  await lab.create("web", ...first, ...ORDER, ...HEALTH, ...SERVER);
  const [both, onlyOld] = await Promise.all([startClient(lab, "w1", ["old", "new"]), startClient(lab, "m1", ["old"])]);
  await untilUpdated(lab, "web");
  const byPort = Traffic.fromNode(lab, { node: "w1", url: `http://${lab.address("m1")}:8080/` });
  const byName = Traffic.fromContainer(both, "http://web:8000/");
  const byAlias = Traffic.fromContainer(both, "http://www:8000/");
  const onOld = Traffic.fromContainer(onlyOld, "http://www:8000/");
  const all = [byPort, byName, byAlias, onOld];
  t.after(() => all.forEach((each) => each.stop()));
  const versions = (of: readonly Traffic[]): Promise<readonly string[]> =>
    Promise.all(of.map(async (each) => (await each.check()).join()));
  assert.deepEqual(await versions(all), ["1", "1", "1", "1"]);

  // A service that has the same alias and never becomes healthy.
  await lab.create("idle", "--network=name=old,alias=www", "--health-cmd=false", "--health-interval=1h", ...SERVER);
  await lab.run("service", "update", "-d", "--canary=1", ...NEXT, "web");
  await lab.until((view) => (isPaused(view.service("web")?.updateStatus) ? true : undefined));
  assert.deepEqual(await versions([byPort, onOld]), ["1,2", "1"]);

  await lab.run("service", "rollback", "-d", "web");
  await untilUpdated(lab, "web");
  assert.deepEqual(await versions(all), ["1", "1", "1", "1"]);

  await lab.run("service", "update", "-d", ...NEXT, "web");
  await untilUpdated(lab, "web");
  assert.deepEqual(await versions([byPort, byName, byAlias]), ["2", "2", "2"]);
});

test("a task serves until a node that stalls and then reconnects has stopped sending to it", async (t) => {
  const placed = ["--replicas=2", "--constraint=node.hostname==m1", "--env=PORT=80", "--publish=8090:80"];
  await lab.create("steady", ...placed, ...HEALTH, ...SERVER);
  await untilUpdated(lab, "steady");
  const traffic = Traffic.fromNode(lab, { node: "m1", url: `http://${lab.address("w1")}:8090/` });
  t.after(() => traffic.stop());
  assert.deepEqual(await traffic.check(), ["1"]);

  const pid = daemonPid(lab.lab, "w1") ?? assert.fail("w1 has no daemon");
  process.kill(pid, "SIGSTOP");
  try {
    await Promise.all([lab.run("service", "scale", "-d", "steady=1"), setTimeout(STALL_MS)]);
    const ended = await lab.on("m1", ["ss", "-Ht", "--kill", "dst", lab.address("w1"), "sport", "=", ":2377"]);
    assert.match(ended.stdout, /:2377/);
    await setTimeout(DISCONNECTED_MS);
  } finally {
    process.kill(pid, "SIGCONT");
  }
  await untilUpdated(lab, "steady");
  assert.deepEqual(await traffic.check(), ["1"]);
});
