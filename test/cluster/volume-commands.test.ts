// The CLI commands that manage volume homes, on real nodes.

import assert from "node:assert/strict";
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { TaskState } from "../../proto/model/task/state.ts";
import { eventually } from "./support/timeouts.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "volcmd", workers: 2 });
const QUICK = ["--restart-delay", "100ms", "--stop-grace-period", "100ms"];
/** Adds one byte to its data at each start. */
const DB = ["tsswarm/demo:1", "sh", "-c", "printf x >> /db/rows; exec sleep 1000"];

const folder = (node: string, volume = "data"): string =>
  `${labNodePaths(lab.lab.name, node).stateDir}/volumes/${volume}`;
const rowsFile = (node: string): string => `${folder(node)}/_data/rows`;

async function untilRows(node: string, rows: string): Promise<void> {
  const read = (): string => (existsSync(rowsFile(node)) ? readFileSync(rowsFile(node), "utf8") : "no file");
  await eventually(() => (read() === rows ? true : undefined), read, { boundMs: 30_000 });
}

/** Waits until `volume ls --cluster` shows these copies of "data". */
async function untilCopies(...copies: readonly string[]): Promise<void> {
  let shown = "";
  const look = async (): Promise<true | undefined> => {
    shown = await lab.run("volume", "ls", "--cluster", "-f", "name=^data$", "--format", "{{.Node}} {{.Status}}");
    return shown === copies.map((copy) => `${copy}\n`).join("") ? true : undefined;
  };
  await eventually(look, () => shown, { boundMs: 30_000, stepMs: 200 });
}

async function on(node: string, ...words: readonly string[]): Promise<string> {
  const ran = await lab.tsswarm(node, words);
  assert.equal(ran.code, 0, ran.stderr);
  return ran.stdout;
}

async function stopDb(node: string): Promise<void> {
  await lab.run("service", "scale", "-d", "db=0");
  await eventually(async () => {
    const { volume } = await lab.local(node).inspectVolume({ name: "data" }, { signal: AbortSignal.timeout(10_000) });
    return volume?.containers === 0 ? true : undefined;
  });
}

test("ls --cluster shows the home, a stale copy, sizes and users", async () => {
  await lab.create("db", ...QUICK, "--constraint", "node.hostname==w1", "--mount", "source=data,target=/db", ...DB);
  await untilRows("w1", "x");
  await on("w2", "volume", "create", "--label", "age=old", "data");
  writeFileSync(rowsFile("w2"), "older");
  await untilCopies("w1 home", "w2 stale");
  assert.equal(
    await lab.run("volume", "ls", "--cluster"),
    [
      "VOLUME NAME   NODE      SIZE      USERS     STATUS\n",
      "data          w1        1B        db        home\n",
      "data          w2        5B        db        stale\n",
    ].join(""),
  );
  assert.equal(await lab.run("volume", "ls", "--cluster", "-q"), "data\n");
  assert.equal(await lab.run("volume", "ls", "--cluster", "-f", "label=age=old", "--format", "{{.Node}}"), "w2\n");
});

test("a standalone container gets no empty namesake of a service's volume, unless the user creates one", async () => {
  const list = (volume: string): string[] => ["run", "--rm", "-v", `${volume}:/d`, "tsswarm/demo:1", "ls", "/d"];
  const { code, stderr } = await lab.tsswarm("m1", list("data"));
  assert.match(
    `${code} ${stderr}`,
    /^125 .*volume data of a service is on w1, w2, so this container would get an empty/,
  );
  assert.equal(await on("m1", "volume", "ls", "--local", "-q"), "");
  assert.equal(await on("w1", ...list("data")), "rows\n");
  await on("m1", "volume", "create", "data");
  assert.equal(await on("m1", ...list("data")), "");
  // No service mounts this one, so each node may have its own.
  await on("w1", "volume", "create", "own");
  await eventually(async () => (await lab.run("volume", "ls", "--cluster", "-q")).includes("own") || undefined);
  await on("m1", ...list("own"));
  await on("m1", "volume", "rm", "--local", "data", "own");
  await on("w1", "volume", "rm", "--local", "own");
  await untilCopies("w1 home", "w2 stale");
});

test("use moves a running task to the chosen copy, and forget is refused while it runs", async () => {
  const anyWorker = ["--constraint-rm", "node.hostname==w1", "--constraint-add", "node.role==worker"];
  await lab.run("service", "update", "-d", ...anyWorker, "db");
  assert.equal(await lab.run("volume", "use", "data", "w2"), "Volume data on node w2 is now the home of db.\n");
  await untilRows("w2", "olderx");
  await lab.untilRunning("db", 1);
  await untilCopies("w1 stale", "w2 home");
  assert.match((await lab.tsswarm("m1", ["volume", "use", "data", "m1"])).stderr, /node m1 has no volume data/);
  assert.match((await lab.tsswarm("m1", ["volume", "forget", "-f", "data"])).stderr, /task db\.1 is running on/);
});

test("prune on a worker keeps the volume of a service that is scaled to 0, through an old Docker API too", async () => {
  await stopDb("w2");
  await on("w2", "volume", "create", "unused");
  assert.match(await on("w2", "volume", "prune", "-af"), /^Deleted Volumes:\nunused\n\n/);
  await on("w2", "volume", "create", "unused");
  const socket = `${dirname(labNodePaths(lab.lab.name, "w2").socket)}/docker.sock`;
  const api = await lab.on("w2", ["curl", "-sfXPOST", "--unix-socket", socket, "http://localhost/v1.41/volumes/prune"]);
  assert.deepEqual(JSON.parse(api.stdout), { VolumesDeleted: ["unused"], SpaceReclaimed: 0 });
  await untilRows("w2", "olderx");
});

test("volume rm resets the database: it starts empty, not on the older copy", async () => {
  assert.match(
    (await lab.tsswarm("w2", ["volume", "rm", "data"])).stderr,
    /also has a copy on w1: .*--local.*--cluster/,
  );
  await on("w2", "volume", "rm", "--local", "data");
  assert.equal(await lab.run("volume", "ls", "--cluster", "--format", "{{.Node}} {{.Status}}"), "w1 stale\n");
  await lab.run("service", "scale", "-d", "db=1");
  await untilRows("w2", "x");
  await untilCopies("w1 stale", "w2 home");
});

test("a missing volume is not replaced: the task waits until it is back, or until it is forgotten", async () => {
  await stopDb("w2");
  renameSync(folder("w2"), folder("w2", ".away"));
  await lab.run("service", "scale", "-d", "db=1");
  await untilCopies("w1 stale", "w2 missing");
  assert.equal(existsSync(folder("w2")), false);
  renameSync(folder("w2", ".away"), folder("w2"));
  await untilRows("w2", "xx");

  await stopDb("w2");
  rmSync(folder("w2"), { recursive: true });
  await lab.run("service", "scale", "-d", "db=1");
  await untilCopies("w1 stale", "w2 missing");
  assert.equal((await lab.tsswarm("m1", ["volume", "forget", "data"], { input: "n\n" })).code, 1);
  await untilCopies("w1 stale", "w2 missing");
  assert.equal((await lab.tsswarm("m1", ["volume", "forget", "data"], { input: "y\n" })).code, 0);
  await untilRows("w2", "x");
  await untilCopies("w1 stale", "w2 home");
});

test("a node rejects a task whose data is gone before the leader knows", async () => {
  await stopDb("w2");
  const data = `${folder("w2")}/_data`;
  renameSync(data, `${data}.away`);
  await lab.run("service", "scale", "-d", "db=1");
  const rejected = await lab.until((view) =>
    view.tasks("db").find(({ status }) => status.state === TaskState.REJECTED),
  );
  assert.match(rejected.status.error, /volume data .* is missing from this node: .*"tsswarm volume ls --cluster"/);
  renameSync(`${data}.away`, data);
  await untilRows("w2", "xx");
});

test("node rm warns about a home, which stays until another copy is chosen", async () => {
  await lab.powerOff("w2");
  const removed = await lab.tsswarm("m1", ["node", "rm", "--force", "w2"]);
  assert.match(
    removed.stderr,
    /^WARNING: db cannot reach its data, because volume data is on w2, which was removed.*"tsswarm volume use data w1"/,
  );
  await untilCopies("w1 stale", "w2 node removed");
  const before = readFileSync(rowsFile("w1"), "utf8");
  await lab.run("volume", "use", "data", "w1");
  await untilRows("w1", `${before}x`);
  await untilCopies("w1 home");
});
