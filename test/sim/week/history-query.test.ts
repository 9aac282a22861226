// Tests `--at` and `diff --since` from the CLI to the history and back.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { EventReader } from "../../../manager/features/events/reader.ts";
import { KINDS, type Objects } from "../../../manager/persistence/store/kinds.ts";
import { defined } from "../../../proto/base/assert.ts";
import { Webhook } from "../../../proto/gen/alerts.ts";
import { ManagerStatus, Meta, NodeStatus_State, RegistryCredential } from "../../../proto/gen/objects.ts";
import { RedisSetting } from "../../../proto/gen/redis.ts";
import { checkWeek } from "./checks.ts";
import { FastCluster } from "./cluster.ts";
import { MINUTE_MS, liveWeek, must, populate } from "./week.ts";
import { addNode } from "../../support/manager/cluster-state.ts";
import { segmentPaths } from "../../support/manager/recorded-store.ts";
import { SimDisk } from "../../support/sim-disk.ts";

const CREATE = "service create -d --no-resolve-image --name";
const UPDATE = "service update -d --no-resolve-image";

async function small(disk = new SimDisk()): Promise<FastCluster> {
  const cluster = await FastCluster.open({ disk });
  await populate(cluster, { nodes: 2, services: 3, replicas: 2 });
  return cluster;
}

/** Runs the commands one minute apart. */
async function inTurn(cluster: FastCluster, lines: readonly string[]): Promise<void> {
  await cluster.live(MINUTE_MS);
  for (const line of lines) {
    await must(cluster, line);
    await cluster.live(MINUTE_MS);
  }
}

const timeless = (text: string): string => text.replace(/\d{4}-\d\d-\d\dT[\d:]{8}(Z|[+-]\d\d:\d\d)/g, "TIME");

test("queries over a week of a small cluster are correct, and older history has expired", async () => {
  const cluster = await FastCluster.open();
  await checkWeek(cluster, await liveWeek(cluster, { nodes: 4, services: 3, replicas: 4, stepMs: 30 * MINUTE_MS }));
});

test("with --at every subcommand prints what it printed at that time, including removed objects", async () => {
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

test("the leader at a time is the last one elected before it, even hours earlier", async () => {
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

test("diff shows the differences, the objects created and removed in between, and the authors", async () => {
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
  // This happens after each election and must not show up as a change.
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
    timeless(await must(cluster, "diff --since 9m --show-values")),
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
  for (const format of ["table", "json"])
    assert.match(await must(cluster, `diff --since 9m --format ${format}`), /env\[A\]: <hidden>/);
  assert.equal(
    await must(cluster, "diff --since 6m57s --until 6m --format {{.Name}}:{{.Change}}"),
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

/** Four edits, an hour apart. The file with the third is empty, which has not been detected yet. */
async function damaged(): Promise<FastCluster> {
  const disk = new SimDisk();
  const cluster = await small(disk);
  for (const label of "abcd") {
    await cluster.live(60 * MINUTE_MS);
    await inTurn(cluster, [`node update --label-add ${label}=1 node0`]);
  }
  disk.poke(segmentPaths(disk).at(-3) ?? "", new Uint8Array(0));
  return cluster;
}

test("events report a gap once, also to a reader that runs into it", async () => {
  const { historyStore, store } = await damaged();
  const reader = new EventReader({ history: historyStore.history, index: store.version, changedAtMs: 0 });
  for (const turn of ["first", "second"]) {
    const told = await Array.fromAsync(reader.past({ sinceMs: 0, untilMs: Infinity }, new AbortController().signal));
    assert.equal(told.filter((each) => "warning" in each).length, 1, turn);
  }
});

test("diff across a gap has every difference, and says that edits are missing", async () => {
  const cluster = await damaged();
  const { err, out } = await cluster.command("diff --since 4h");
  assert.deepEqual(out.match(/(?<=\+ labels\[)\w/g), ["a", "b", "c", "d"]);
  assert.deepEqual(out.match(/(?<=m1: labels\[)\w/g), ["a", "b", "d"]);
  assert.match(err, /WARNING: history has a gap from/);
  assert.match((await cluster.command("diff --since 90m")).err, /has a gap between/);
});

test("diff shows Redis, webhooks and credentials without their secrets", async () => {
  const cluster = await small();
  const meta = Meta.create();
  const login = (password: string): Objects["registryCredential"] =>
    KINDS.registryCredential.normalize(
      RegistryCredential.create({
        id: "l",
        meta,
        spec: { registry: "hub.example", username: "ann", password },
      }),
    );
  await cluster.store.update((tx) => tx.registryCredentials.create(login("hunter1")));
  await cluster.live(2 * MINUTE_MS);
  await cluster.store.update((tx) => {
    tx.registryCredentials.update({ ...login("hunter2"), meta: tx.registryCredentials.get("l")?.meta ?? meta });
    tx.redisSettings.create({
      ...RedisSetting.create({ id: "r", address: "db:6379", url: "redis://:hunter3@db" }),
      meta,
    });
    const origin = "https://chat.example";
    tx.webhooks.create({
      ...Webhook.create({ id: "w", origin, url: `${origin}/hunter4`, secret: "hunter5" }),
      events: ["disk"],
      meta,
    });
  });
  assert.equal(
    timeless(await must(cluster, "diff --since 1m")),
    `login hub.example: changed
  ~ set_at: 2026-01-05T00:01:00.000Z -> 2026-01-05T00:03:00.000Z
  TIME updated: set_at
redis db:6379: added
  + address: db:6379
  + set_at: 2026-01-05T00:03:00.000Z
  TIME created
webhook https://chat.example: added
  + events: disk
  TIME created
`,
  );
});

test("rejects times that cannot be answered, without printing the current state", async () => {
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
