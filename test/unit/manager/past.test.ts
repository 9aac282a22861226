// `--at` and `diff --since`, from the command to history and back.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { defined } from "../../../proto/base/assert.ts";
import { ManagerStatus, NodeStatus_State } from "../../../proto/gen/objects.ts";
import { checkWeek } from "../../sim/week/checks.ts";
import { FastCluster } from "../../sim/week/cluster.ts";
import { MINUTE_MS, liveWeek, must, populate } from "../../sim/week/week.ts";
import { addNode } from "../../support/cluster-state.ts";

const CREATE = "service create -d --no-resolve-image --name";
const UPDATE = "service update -d --no-resolve-image";

async function small(): Promise<FastCluster> {
  const cluster = await FastCluster.open();
  await populate(cluster, { nodes: 2, services: 3, replicas: 2 });
  return cluster;
}

/** Each a minute after what came before. */
async function inTurn(cluster: FastCluster, lines: readonly string[]): Promise<void> {
  await cluster.live(MINUTE_MS);
  for (const line of lines) {
    await must(cluster, line);
    await cluster.live(MINUTE_MS);
  }
}

const timeless = (text: string): string => text.replace(/\d{4}-\d\d-\d\dT[\d:]{8}(Z|[+-]\d\d:\d\d)/g, "TIME");

test("a week of a small cluster is answered right, and what is older has expired", async () => {
  const cluster = await FastCluster.open();
  await checkWeek(cluster, await liveWeek(cluster, { nodes: 4, services: 3, replicas: 4, stepMs: 30 * MINUTE_MS }));
});

test("with --at every verb prints what it printed then, also of what is gone", async () => {
  const cluster = await small();
  for (const noun of ["secret", "config"])
    await cluster.command(`${noun} create old -`, { stdin: Readable.from(Buffer.from("content")) });
  await inTurn(cluster, [
    "network create -d overlay back",
    `${CREATE} web --network back -l com.docker.stack.namespace=shop --constraint node.labels.disk==ssd web:1`,
  ]);
  const lines = [
    ...["ls", "ps web", "inspect --pretty web"].map((verb) => `service ${verb}`),
    ...["ls", "ps node0", "inspect node0"].map((verb) => `node ${verb}`),
    ...["ls", "ps shop", "services shop"].map((verb) => `stack ${verb}`),
    ...["network", "secret", "config"].map((noun) => `${noun} ls`),
    "why web",
  ];
  const then = await Promise.all(lines.map((line) => must(cluster, line)));
  await inTurn(cluster, ["service rm web", "node drain node0", "network rm back", "secret rm old", "config rm old"]);
  for (const [index, line] of lines.entries()) {
    assert.notEqual((await cluster.command(line)).out, then[index], line);
    const { err, out } = await cluster.command(`${line} --at -6m`);
    assert.deepEqual([out, timeless(err)], [then[index], "As of TIME (history reaches back to TIME)\n"], line);
  }
});

test("the leader is who was elected last before that moment, also hours before", async () => {
  const cluster = await FastCluster.open();
  for (const id of ["a", "b"]) await addNode(cluster.store, id, { managerStatus: ManagerStatus.create() });
  for (const [term, nodeId] of ["a", "b"].entries()) {
    await cluster.store.update(() => undefined, { elected: { nodeId, term } });
    await cluster.live(120 * MINUTE_MS);
    await cluster.setNodeState("a", term === 0 ? NodeStatus_State.READY : NodeStatus_State.DOWN);
    await cluster.live(60 * MINUTE_MS);
  }
  assert.equal(await must(cluster, "node ls --at 3h1m --format {{.ManagerStatus}}"), "Leader\nReachable\n");
  assert.equal(await must(cluster, "node ls --at 1m --format {{.ManagerStatus}}"), "Unreachable\nLeader\n");
});

test("diff tells what differs, what came and went meanwhile, and who did it", async () => {
  const cluster = await small();
  await cluster.command("secret create key -", { stdin: Readable.from(Buffer.from("first")) });
  await inTurn(cluster, [
    `${UPDATE} --replicas 3 --env-add A=\u001B[2J app0`,
    `${UPDATE} --network-rm shop app0`,
    "service rm app1",
    "node update --availability pause node0",
    "node update --availability active node0",
    "network create -d overlay brief",
    "network rm brief",
    "network create -d overlay back",
  ]);
  // As after each election, which is no news.
  for (const { id } of cluster.store.view().nodes.all()) await cluster.setNodeState(id, NodeStatus_State.UNKNOWN);
  await cluster.command("secret set key -", { stdin: Readable.from(Buffer.from("second")) });
  await cluster.fail(
    defined(
      cluster.store
        .view()
        .tasks.all()
        .find((task) => task.serviceName === "app2"),
      "app2 has tasks",
    ),
  );
  assert.equal(
    timeless(await must(cluster, "diff --since 9m")),
    `node node0: changed and changed back
  TIME updated by root on m1: availability
  TIME updated by root on m1: availability
network back: added
  + name: back
  + driver: overlay
  TIME created by root on m1
network brief: added and removed
  TIME created by root on m1
  TIME removed by root on m1
secret key: changed
  ~ version: 1 -> 2
  TIME updated by root on m1: version
service app0: changed
  + task.container.env[A]: \\x1b[2J
  - task.networks: target=shop
  ~ replicated.replicas: 2 -> 3
  TIME updated by root on m1: task.container.env[A], replicated.replicas
  TIME updated by root on m1: task.networks
  tasks: 2 -> 3 running, 6 created, 0 failed
service app1: removed
  TIME removed by root on m1
  tasks: 2 -> 0 running, 0 created, 0 failed
service app2: unchanged
  tasks: 2 -> 1 running, 0 created, 1 failed
`,
  );
  assert.equal(
    await must(cluster, "diff --since 7m --until 6m --format {{.Name}}:{{.Change}}"),
    "app0:unchanged\napp1:removed\n",
  );
});

test("diff keeps the last ten edits of an object, and begins where history does", async () => {
  const cluster = await small();
  await inTurn(
    cluster,
    Array.from({ length: 12 }, (_, turn) => `node update --label-add turn=${turn} node0`),
  );
  const { err, out } = await cluster.command("diff --since 3d");
  assert.match(out, /\+ labels\[turn\]: 11\n {2}\(2 earlier.*\n(.* updated.*: labels\[turn\]\n){10}\w/);
  assert.match(err, /WARNING: history does not reach back to/);
});

test("moments that cannot be answered are refused, and nothing of the present is printed", async () => {
  const cluster = await small();
  for (const [line, reason] of [
    ["service ls --at=", /invalid value for "at"/],
    ["service ls --at 2030-01-01", /in the future/],
    ["service ls --at 2d", /history reaches back to/],
    ["diff --since 3d --until 2d", /history reaches back to/],
    ["diff --since 1s --until 2s", /--until .* is before --since/],
    ["diff --since 1s web", /either --since, or a container/],
    ["diff", /either --since, or a container/],
  ] as const) {
    const { code, err, out } = await cluster.command(line);
    assert.deepEqual([code, out], [1, ""], line);
    assert.match(err, reason);
  }
});
