// The counters of published ports with real packets, and `top` and `stats` on real daemons.

import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { test } from "node:test";
import { MinuteFile } from "../../agent/index.ts";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { Usage } from "../../proto/gen/figures.ts";
import { MINUTE_MS, stepStart } from "../../proto/model/monitoring/stats.ts";
import { eventually } from "./support/timeouts.ts";
import { DEMO } from "./support/network-probes.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "stats", workers: 1, metrics: true });
const ON_W1 = ["--constraint", "node.hostname==w1"];
const BYTES = 100_000;
const SERVER = [DEMO, "sh", "-c", `yes | head -c ${BYTES} > /tmp/index.html; exec httpd -f -h /tmp`];
const HEALTH = [
  "--health-cmd",
  "wget -qO /dev/null 127.0.0.1",
  "--health-interval",
  "300ms",
  "--stop-grace-period",
  "1ms",
];

/** By port. */
async function counters(node: string, name = "connections"): Promise<Record<string, number>> {
  const text = await eventually(() => lab.http(node, `http://${lab.address(node)}:9323/metrics`));
  const lines = text.matchAll(new RegExp(`^tsswarm_port_${name}_total.*port="(\\d+)".* (\\d+)$`, "gm"));
  return Object.fromEntries([...lines].map(([, port = "", value]) => [port, Number(value)]));
}

async function call(from: string, address: string): Promise<void> {
  assert.equal((await lab.http(from, `http://${address}/`))?.trimEnd().length, BYTES - 1, address);
}

async function serveEachKind(): Promise<void> {
  assert.equal((await lab.tsswarm("w1", ["run", "-d", "--name", "own", "-p", "8082:80", ...SERVER])).code, 0);
  await lab.create("web", ...ON_W1, ...HEALTH, "-p", "8080:80", "-p", "mode=host,published=8081,target=80", ...SERVER);
  await lab.untilRunning("web", 1);
}

test("counts connections and bytes once, on the entry node, for each kind of port", async () => {
  await serveEachKind();
  await call("w1", `${lab.address("m1")}:8080`);
  for (const port of [8080, 8081, 8082]) {
    await call("m1", `${lab.address("w1")}:${port}`);
    await call("w1", `127.0.0.1:${port}`);
  }
  assert.deepEqual(await counters("m1"), { 8080: 1 });
  assert.deepEqual(await counters("w1"), { 8080: 2, 8081: 2, 8082: 2 });
  const [sent, received] = [await counters("w1", "transmit_bytes"), await counters("w1", "receive_bytes")];
  assert.deepEqual(
    Object.values(sent).map((bytes) => Math.floor(bytes / BYTES)),
    [2, 2, 2],
  );
  assert.deepEqual(
    Object.values(received).map((bytes) => bytes > 200 && bytes < BYTES / 5),
    [true, true, true],
  );
});

test("a saved ruleset that includes the counter table can be reloaded", async () => {
  const ran = await lab.on("w1", ["sh", "-c", "nft list table inet tsswarm-count | nft -c -f -"]);
  assert.deepEqual([ran.code, ran.stderr], [0, ""]);
});

test("counters keep counting without a daemon and across a table change", async () => {
  await lab.stop("w1");
  for (const port of [8080, 8081, 8082]) await call("w1", `127.0.0.1:${port}`);
  await lab.start("w1");
  await lab.create(
    "spin",
    "--limit-cpu",
    "0.1",
    "--stop-grace-period",
    "1ms",
    "-p",
    "8083:80",
    DEMO,
    "sh",
    "-c",
    "while :; do :; done",
  );
  await eventually(async () => (await counters("w1"))[8083]);
  assert.deepEqual(await counters("w1"), { 8080: 3, 8081: 3, 8082: 3, 8083: 0 });
});

test("top and stats show current and recorded usage", async () => {
  await lab.untilRunning("spin", 1);
  await eventually(async () => /^SERVICE .*\nspin +1 +[1-9].*\nweb +1 /m.exec(await lab.run("top")) ?? undefined);
  assert.equal(
    await lab.run("service", "stats", "--no-stream", "--format", "{{.Name}}:{{.Node}}", "web"),
    "web:\nweb.1:w1\n",
  );
  const atMs = stepStart(Date.now()) - 90 * MINUTE_MS;
  const file = new MinuteFile(`${labNodePaths(lab.lab.name, "w1").stateDir}/agent`);
  await file.write({ atMs, count: 1, node: Usage.create({ cpus: 1, cpusTotal: 4 }), services: [], tasks: [] });
  assert.equal(
    await lab.run("node", "stats", "--at", String(atMs / 1_000), "--format", "{{.Name}} {{.CPUPerc}}"),
    "w1 25.00%\n",
  );
});

test("status shows the services and each node's room", async () => {
  const { stdout } = await eventually(async () => {
    const ran = await lab.tsswarm("m1", ["status", "--all"]);
    return ran.code === 0 ? ran : undefined;
  });
  assert.match(stdout, /^Everything is all right\.\n[^]*\nweb +1\/1 [^]*\nw1 +ready( +\d+% of \S+){3}\n$/);
});

test("counts a task that exits before the next sample", async () => {
  await lab.create("brief", "--restart-delay", "200ms", DEMO, "true");
  const stats = ["service", "stats", "--no-stream", "--format", "{{.Tasks}} {{.CPUPerc}}", "brief"];
  await eventually(async () => /^0 .*[1-9]/.exec(await lab.run(...stats)) ?? undefined);
  await lab.remove("brief");
});

test("deleted counters are recreated, and counters are removed with their ports", async () => {
  await lab.on("m1", ["nft", "delete table inet tsswarm-count"]);
  assert.deepEqual(await counters("m1"), { 8080: 0, 8083: 0 });
  await call("m1", "127.0.0.1:8080");
  await lab.remove("spin");
  await eventually(async () => ((await counters("m1"))[8083] === undefined ? true : undefined));
  assert.deepEqual(await counters("m1"), { 8080: 1 });
  await lab.remove("web");
  await lab.tsswarm("w1", ["rm", "-f", "own"]);
  await eventually(async () =>
    (await lab.on("w1", ["nft", "list tables"])).stdout.includes("count") ? undefined : true,
  );
});

test("ports of each kind work even if the kernel rejects their counters", async (t) => {
  // Only the process that owns a table may change it.
  const owner = lab.on("w1", [
    "sh",
    "-c",
    `(echo 'add table inet tsswarm-count { flags owner; }'; until [ -e ${lab.scratch}/done ]; do sleep 0.1; done) | nft -i`,
  ]);
  t.after(() => Promise.all([writeFile(`${lab.scratch}/done`, ""), owner]));
  await eventually(async () => /count/.exec((await lab.on("w1", ["nft", "list tables"])).stdout) ?? undefined);
  await serveEachKind();
  for (const port of [8080, 8081, 8082]) await call("m1", `${lab.address("w1")}:${port}`);
  assert.deepEqual(await counters("w1"), {});
  await writeFile(`${lab.scratch}/done`, "");
  await owner;
  assert.deepEqual(await counters("w1"), { 8080: 0, 8081: 0, 8082: 0 });
});
