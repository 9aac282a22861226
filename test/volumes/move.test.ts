// Moves the volume of a task that keeps writing, with the real CLI, daemons and rsync.

import assert from "node:assert/strict";
import { readFileSync, readdirSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { isPlaceholder } from "../../proto/model/volume/move.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";

const lab = await openTestLab({ name: "move", workers: 2 });
/** Continues the file's numbering, and writes a last line when it is told to stop. */
const COUNTER = [
  "sh",
  "-c",
  "touch /data/log; n=$(wc -l < /data/log); trap 'stop=1' TERM; until [ $stop ]; do sleep .05; echo $((n += 1)) $(hostname) >> /data/log; done; echo $((n + 1)) stopped >> /data/log",
];

const dirOn = (host: string, volume = "data"): string =>
  `${labNodePaths(lab.lab.name, host).stateDir}/volumes/${volume}/_data`;

/** Waits until the task writes on the host, checks that no line is missing, and returns who wrote in turn. */
async function writersOn(host: string): Promise<readonly string[]> {
  const read = (): readonly string[] =>
    readFileSync(`${dirOn(host)}/log`, "utf8")
      .split("\n")
      .slice(0, -1);
  await eventually(
    () => read().at(-1)?.endsWith(host) || undefined,
    () => `a write on ${host}`,
  );
  const lines = read().map((line) => line.split(" "));
  assert.deepEqual(
    lines.map(([number]) => Number(number)),
    lines.map((_, index) => index + 1),
  );
  return lines.map(([, who = ""]) => who).filter((who, index, all) => who !== all[index - 1]);
}

test("volume move takes a running task and its last write to another node", async () => {
  await lab.run("node", "update", "--availability", "pause", "w2");
  const where = ["--constraint", "node.role==worker", "--hostname", "{{.Node.Hostname}}"];
  await lab.create("db", ...where, "--mount", "src=data,dst=/data", "tsswarm/demo:1", ...COUNTER);
  await lab.untilRunning("db", 1);
  await lab.run("node", "update", "--availability", "active", "w2");
  writeFileSync(`${dirOn("w1")}/ballast`, Buffer.alloc(20e6, 1));

  assert.match(await lab.run("volume", "move", "--plan", "data", "w2"), /^data +20(\.\d+)?MB +w1 -> w2 +db$/m);
  const rejected = await lab.tsswarm("m1", ["volume", "move", "data", "m1"]);
  assert.equal(rejected.code, 1);
  assert.match(rejected.stderr, /node m1 cannot run service db \(constraint /);

  assert.match(await lab.run("volume", "move", "data", "w2"), /copying[^]*\nMoved volume data from w1 to w2\.\n$/);
  assert.deepEqual(await writersOn("w2"), ["w1", "stopped", "w2"]);
  const copies = await lab.run("volume", "ls", "--cluster", "--format", "{{.Node}} {{.Status}}");
  assert.equal(copies, "w1 stale\nw2 home\n");
});

test("a drain whose move fails leaves the task running, and succeeds when it is repeated", async () => {
  const blocked = await lab.tsswarm("m1", ["node", "drain", "--wait", "w2"]);
  assert.equal(blocked.code, 1);
  assert.match(blocked.stderr, /tsswarm node drain --move-volumes w2/);
  assert.match(await lab.run("node", "drain", "--move-volumes", "--plan", "w2"), /^~ +db\.1 +w2 -> w1$/m);

  // A standalone container keeps the source from being sealed, which fails the move after the task has stopped.
  const user = ["run", "-d", "--name", "user", "-v", "data:/data", "tsswarm/demo:1"];
  assert.equal((await lab.tsswarm("w2", user)).code, 0);
  const failed = await lab.tsswarm("m1", ["node", "drain", "--move-volumes", "--wait", "w2"]);
  assert.equal(failed.code, 1);
  assert.match(failed.stderr, /failed to move volume data from w2 to w1: .*in use/);
  assert.deepEqual(await writersOn("w2"), ["w1", "stopped", "w2", "stopped", "w2"]);

  assert.equal((await lab.tsswarm("w2", ["rm", "-f", "user"])).code, 0);
  assert.match(await lab.run("node", "drain", "--move-volumes", "--wait", "w2"), /complete\n$/);
  assert.deepEqual(await writersOn("w1"), ["w1", "stopped", "w2", "stopped", "w2", "stopped", "w1"]);
});

test("a move survives a restart of the leader and of both nodes, and its command follows it", async () => {
  await lab.run("node", "update", "--availability", "active", "w2");
  await lab.kill("w2");
  const following = lab.tsswarm("m1", ["volume", "move", "data", "w2"]);
  await lab.until((view) => view.wanted("db").find((task) => isPlaceholder(task) && task.nodeId !== ""));
  await lab.kill("m1");
  await lab.kill("w1");
  await lab.start("m1");
  await Promise.all([lab.start("w1"), lab.start("w2")]);
  const { code, stderr } = await following;
  assert.equal(code, 0, stderr);
  assert.deepEqual((await writersOn("w2")).slice(-3), ["w1", "stopped", "w2"]);
});

test("a volume with a size moves there and back, also if no service uses it", async () => {
  const run = async (host: string, script: string): Promise<string> => {
    const ran = await lab.tsswarm(host, ["run", "--rm", "-v", "sized:/data", "tsswarm/demo:1", "sh", "-c", script]);
    assert.equal(ran.code, 0, ran.stderr);
    return ran.stdout;
  };
  assert.equal((await lab.tsswarm("w1", ["volume", "create", "-o", "size=256M", "sized"])).code, 0);
  await run("w1", "echo one > /data/log");
  await eventually(
    async () => (await lab.tsswarm("m1", ["volume", "move", "--plan", "sized", "w2"])).code === 0 || undefined,
    () => "w1 reports the volume",
  );
  await lab.run("volume", "move", "sized", "w2");
  await run("w2", "echo two >> /data/log");
  await lab.run("volume", "move", "sized", "w1");
  assert.equal(await run("w1", "cat /data/log"), "one\ntwo\n");
});

test("the volumes of one task move together, each with its own files", async () => {
  await lab.run("node", "update", "--availability", "pause", "w2");
  const mounts = ["one", "two"].flatMap((name) => ["--mount", `src=${name},dst=/${name}`]);
  await lab.create("pair", "--constraint", "node.role==worker", ...mounts, "tsswarm/demo:1");
  await lab.untilRunning("pair", 1);
  await lab.run("node", "update", "--availability", "active", "w2");
  for (const name of ["one", "two"]) writeFileSync(`${dirOn("w1", name)}/${name}`, name);
  await lab.run("volume", "move", "one", "w2");
  for (const name of ["one", "two"]) assert.deepEqual(readdirSync(dirOn("w2", name)), [name]);
});
