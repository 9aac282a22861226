// A stack's plain volume is converted while its task writes, then grows, moves to its replica's node and is removed.

import assert from "node:assert/strict";
import { readFileSync, readdirSync, statSync, statfsSync, truncateSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { running } from "../cluster/support/restore-fixture.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";

const lab = await openTestLab({ name: "repl", workers: 1 });
const MIB = 2 ** 20;
const BTRFS_MAGIC = 0x9123683e;
/** Numbers its lines, and writes a last one when it is told to stop. */
const COUNTER =
  "touch /data/log; n=$$(wc -l < /data/log); trap 'stop=1' TERM; until [ $$stop ]; do sleep .05; echo $$((n += 1)) >> /data/log; done; echo $$((n + 1)) stopped >> /data/log";

const dataOf = ({ status }: NormalizedTask): string => `/proc/${status.container?.pid}/root/data`;

/** Returns everything that the command printed. */
async function deploy(options: Readonly<Record<string, string | number>>, expectedCode = 0): Promise<string> {
  const db = { image: "tsswarm/demo:1", command: ["sh", "-c", COUNTER], volumes: ["data:/data"] };
  const file = `${lab.scratch}/stack.json`;
  writeFileSync(file, JSON.stringify({ services: { db }, volumes: { data: { driver_opts: options } } }));
  const { code, stderr, stdout } = await lab.tsswarm("m1", ["stack", "deploy", "--detach=false", "-c", file, "s"]);
  assert.equal(code, expectedCode, stdout + stderr);
  return stdout + stderr;
}

/** Waits for a complete replica, and returns its node. */
function replicaNode(): Promise<string> {
  const list = ["volume", "ls", "--cluster", "-f", "status=replica", "--format", "{{.Node}} {{.ReplicaAge}}"];
  const find = async (): Promise<string | undefined> => /^(\w+) \w+$/m.exec(await lab.run(...list))?.[1];
  return eventually(find, () => "a replica", { stepMs: 500 });
}

test("a plain volume is converted, grows, and swaps nodes with its replica in a move", async () => {
  const sized = { size: "256m", replicas: 2, "replica-interval": "10s" };
  await deploy({});
  const plain = await running(lab, "s_db");
  writeFileSync(`${dataOf(plain)}/rows`, "plain\n", { mode: 0o640 });
  writeFileSync(`${dataOf(plain)}/ballast`, Buffer.alloc(130 * MIB, 1));
  assert.match(await deploy({ size: "128m" }, 1), /s_data on \w+ could not be converted: its files do not fit/);
  assert.equal((await running(lab, "s_db")).id, plain.id);
  truncateSync(`${dataOf(plain)}/ballast`, 10 * MIB);

  await deploy(sized);
  const data = dataOf(await running(lab, "s_db", plain));
  assert.equal(statfsSync(data).type, BTRFS_MAGIC);
  assert.equal(statSync(`${data}/rows`).mode & 0o777, 0o640);
  const lines = readFileSync(`${data}/log`, "utf8").split("\n").slice(0, -1);
  assert.equal(lines.filter((line) => line.endsWith("stopped")).length, 1);
  assert.ok(lines.every((line, index) => Number.parseInt(line, 10) === index + 1));
  const staged = ["m1", "w1"].map((host) => `${labNodePaths(lab.lab.name, host).stateDir}/volumes/.staged`);
  await eventually(() => staged.every((dir) => readdirSync(dir).length === 0) || undefined);
  const target = await replicaNode();

  assert.doesNotMatch(await deploy({ ...sized, size: "512m" }), /plain directory/);
  const grown = await running(lab, "s_db");
  await eventually(() => {
    const { blocks, bsize } = statfsSync(dataOf(grown));
    return blocks * bsize > 400 * MIB || undefined;
  });

  await lab.run("volume", "move", "s_data", target);
  assert.equal(readFileSync(`${dataOf(await running(lab, "s_db", grown))}/rows`, "utf8"), "plain\n");
  assert.notEqual(await replicaNode(), target);
});

test("a replica is not reclaimable, and volume rm deletes all copies or none", async () => {
  const replica = await replicaNode();
  const on = (line: string): ReturnType<typeof lab.tsswarm> => lab.tsswarm(replica, line.split(" "));
  assert.match((await on("system df")).stdout, /^Local Volumes +1 +1 +\S+ +0B/m);
  assert.doesNotMatch((await on("volume prune --all --force")).stdout, /s_data/);
  const inUse = await lab.tsswarm("m1", ["volume", "rm", "--cluster", "s_data"]);
  assert.match(inUse.stderr, /in use by service s_db.*is still on m1, w1/);
  await lab.run("stack", "rm", "s");
  const refused = await on("volume rm s_data");
  assert.equal(refused.code, 1);
  assert.match(refused.stderr, /volume rm --local s_data.*volume rm --cluster s_data/);
  assert.match(await lab.run("volume", "ls"), /^s_data +m1 .*\ns_data +w1 /m);
  assert.equal(await lab.run("volume", "ls", "-q"), "s_data\n");
  for (const host of ["m1", "w1"]) await lab.tsswarm(host, ["volume", "create", "unowned"]);
  assert.equal(await lab.run("volume", "rm", "--cluster", "s_data", "unowned"), "s_data\nunowned\n");
  assert.equal(await lab.run("volume", "ls", "--cluster", "-q"), "");
});
