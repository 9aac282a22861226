// A release that may not run beside this one is upgraded by stopping all daemons first. Its tasks keep running, although
// the store still has the old version for every node, and whatever remains of it is rejected with the way forward.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { NodeStatus_State } from "../../proto/gen/objects.ts";
import { LEVEL, VERSION } from "../../proto/model/levels.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { bound, eventually } from "../cluster/support/timeouts.ts";
import { MixedLab } from "./support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "togeth", isUnsupported: true, managers: 2, workers: 1 });
const { lab, nodes } = mixed;
const earlier = (line: string): Promise<string> => mixed.earlier("m1", ...line.split(" "));
const WAY_FORWARD = /stop all daemons and upgrade them together/;

async function running(): Promise<readonly string[]> {
  const tasks = [
    ...(await lab.untilRunning("web", 3)),
    ...(await lab.untilRunning("db", 1)),
    ...(await lab.untilRunning("plain", 1)),
  ];
  return tasks.map(({ id, status }) => `${id} ${status.container?.pid}`).sort();
}

function untilRejected(node: string): Promise<unknown> {
  const log = labNodePaths(lab.lab.name, node).log;
  return eventually(
    () => WAY_FORWARD.exec(readFileSync(log, "utf8")) ?? undefined,
    () => `${node} logs the way forward`,
  );
}

await earlier("network create -d overlay app");
await earlier(`service create -d --name web --mode global --network app --publish 8080:80 ${DEMO}`);
await earlier(`service create -d --name db --constraint node.role==worker --mount source=rows,target=/rows ${DEMO}`);
await earlier(`create --name base ${DEMO}`);
await mixed.earlier("m1", "commit", "--change", "VOLUME /data", "base", "plain:1");
await earlier("service create -d --name plain --constraint node.hostname==m1 --stop-grace-period 0s plain:1");
const before = await running();
await earlier("exec plain.1 touch /data/saved");
await earlier("exec db.1 touch /rows/saved");

test("this CLI changes nothing through the old daemon", async () => {
  await assert.rejects(mixed.current("m1", "service", "rm", "db"), WAY_FORWARD);
  assert.ok((await mixed.current("m1", "version")).includes(mixed.from.version));
});

test("an upgraded manager takes no part in Raft with an old one, and accepts no old worker", async () => {
  await Promise.all(nodes.map((node) => lab.stop(node)));
  await Promise.all([lab.start("m1"), mixed.startEarlier("m2")]);
  await untilRejected("m1");
  await Promise.all([mixed.replace("m2", "current"), mixed.startEarlier("w1")]);
  await untilRejected("w1");
  await eventually(
    async () =>
      /cannot connect until they are upgraded: w1$/m.exec((await lab.tsswarm("m1", ["node", "ls"])).stderr) ??
      undefined,
  );
});

test("once all are upgraded, the same containers run with their data and ports", async () => {
  await mixed.replace("w1", "current");
  for (const name of nodes)
    await lab.until((view) => {
      const node = view.node(name);
      return (node?.status.state === NodeStatus_State.READY && node.description.engineVersion === VERSION) || undefined;
    });
  await eventually(
    async () => (await lab.control.getCluster({}, { signal: bound() })).migratedLevel === LEVEL || undefined,
  );
  assert.deepEqual(await running(), before);
  assert.equal(await lab.run("exec", "db.1", "ls", "/rows"), "saved\n");
  for (const node of nodes) await eventually(() => lab.http("m1", `http://${lab.address(node)}:8080/`));
});

test("what a task wrote to its image's VOLUME before the upgrade outlives its next replacement", async () => {
  await lab.run("service", "update", "-q", "--force", "--update-monitor", "1s", "plain");
  assert.equal(await lab.run("exec", "plain.1", "ls", "/data"), "saved\n");
});

test("only this CLI can update a service", async () => {
  await assert.rejects(earlier("service update -d --env-add A=1 db"), new RegExp(`install ${VERSION} where it runs`));
  await lab.run("service", "update", "-q", "--force", "--update-monitor", "1s", "db");
  assert.equal(await lab.run("exec", "db.1", "ls", "/rows"), "saved\n");
});

test("the old CLI cannot deploy a stack, through the leader or the other manager", async () => {
  const file = `${lab.scratch}/shop.yml`;
  writeFileSync(file, JSON.stringify({ services: { app: { image: DEMO } } }));
  for (const node of ["m1", "m2"])
    await assert.rejects(
      mixed.earlier(node, "stack", "deploy", "-d", "-c", file, "shop"),
      new RegExp(`install ${VERSION} where it runs`),
    );
  assert.equal(await lab.run("stack", "ls", "--format", "{{.Name}}"), "");
});
