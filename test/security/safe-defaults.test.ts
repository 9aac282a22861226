// A node's safe defaults, which hold with and without --strict, and the workers' Redis user.

import assert from "node:assert/strict";
import { test } from "node:test";
import { defaultPidsLimit } from "../../native/index.ts";
import { labDir, labNodePaths } from "../../deploy/lab/lab.ts";
import { labUp } from "../../deploy/lab/up-down.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { bound, eventually } from "../cluster/support/timeouts.ts";
import { startRedisServer } from "./support/redis-server.ts";

const daemonFlags = { w1: ["--strict", "all"] };
const lab = await openTestLab({ name: "defaults", workers: 1, up: (plan) => labUp({ ...plan, daemonFlags }, bound()) });
const enter = (node: string): string[] => [
  "nsenter",
  `--net=/run/netns/${labNodePaths(lab.lab.name, node).netns}`,
  "--",
];
const redis = await startRedisServer({ host: lab.address("m1"), port: 6379 }, enter("m1"));
const DEMO = "tsswarm/demo:1";

async function on(node: string, line: string, ...more: readonly string[]): Promise<string> {
  const { code, stderr, stdout } = await lab.tsswarm(node, [...line.split(" "), ...more]);
  assert.equal(code, 0, stderr);
  return stdout.trim();
}

async function inRedis(keys: string): Promise<string> {
  const script =
    "local all = {} for _, key in ipairs(redis.call('keys', ARGV[1])) do table.insert(all, redis.call('xrange', key, '-', '+')) end return all";
  return redis.cli("default", "eval", script, "0", `tsswarm:*:${keys}:????-??-??`);
}

function untilConnected(users: string): Promise<true> {
  const connected = async (): Promise<string> =>
    (await redis.cli("default", "client", "list"))
      .split("\n")
      .filter((line) => line.includes(` addr=${lab.address("w1")}:`))
      .map((line) => /user=(\S+)/.exec(line)?.[1])
      .join();
  return eventually(
    async () => (await connected()) === users || undefined,
    () => `w1 is connected as ${users}`,
  );
}

test("--strict has no effect, and info lists no checks", async () => {
  assert.doesNotMatch(await on("w1", "info"), /Strict Checks/);
});

test("the default process limit applies to containers without a limit, also after an update", async () => {
  const limit = (node: string): Promise<string> =>
    on(node, "exec box sh -c", "cat /sys/fs/cgroup/pids.max /sys/fs/cgroup/pids/pids.max 2>/dev/null; true");
  const usual = String(defaultPidsLimit());
  for (const node of ["m1", "w1"]) await on(node, `run -d --name box ${DEMO}`);
  assert.deepEqual([await limit("m1"), await limit("w1")], [usual, usual]);
  await on("w1", "update --pids-limit 9000 box");
  assert.equal(await limit("w1"), "9000");
  await on("w1", "update --pids-limit -1 box");
  assert.equal(await limit("w1"), "max");
  await on("w1", "update --pids-limit 0 box");
  assert.equal(await limit("w1"), usual);
});

test("an exec's arguments stay out of events, their files and the audit log", async () => {
  for (const node of ["m1", "w1"]) await on(node, `exec box echo hunter2-${node}`);
  for (const node of ["m1", "w1"])
    assert.match(await on(node, "events --since 5m --until now"), /exec_start: echo [\da-f]{64}/);
  const files = async (text: string): Promise<string> =>
    (await lab.on("m1", ["grep", "-rls", "--include=*.jsonl", "--include=*.log", text, labDir(lab.lab.name)])).stdout;
  assert.equal(await files("hunter2-"), "");
});

test("a worker ships with its own Redis user, and capsules have output only with the redis driver", async () => {
  const input = `${redis.managerUrl}\n${redis.workerUrl}\n`;
  const set = await lab.tsswarm("m1", ["swarm", "update", "--redis-url-stdin", "--redis-worker-url-stdin"], { input });
  assert.deepEqual([set.code, set.stderr], [0, ""]);
  // The leader has tried the commands that workers must not have.
  await redis.cli("default", "acl", "log", "reset");
  await untilConnected("tsswarm-worker");
  for (const name of ["m1-local", "w1-local", "w1-redis"]) {
    const [node = "", driver = ""] = name.split("-");
    const flags = ["--constraint", `node.hostname==${node}`, "--log-driver", driver, "--restart-condition", "none"];
    await lab.create(name, ...flags, DEMO, "sh", "-c", `echo said-${name}; exit 3`);
  }
  const capsules = await eventually(async () => {
    const all = await inRedis("capsules:task:*");
    return all.match(/^exit$/gm)?.length === 3 ? all : undefined;
  });
  assert.deepEqual(capsules.match(/said-\w+-(local|redis)/g)?.sort(), ["said-w1-redis"]);
  await eventually(async () => (await inRedis("logs:task:*")).includes("said-w1-redis") || undefined);
  assert.match(await on("m1", "capsule inspect --pretty w1-local.1"), /said-w1-local/, "the node still has the log");
  assert.match(await on("w1", "info"), /State: +ready\s+Workers: +write only/);
  assert.equal(await redis.cli("default", "acl", "log"), "");
});

test("the Redis user follows the role", async () => {
  await on("m1", "node promote w1");
  await untilConnected("tsswarm");
  await eventually(async () => (await lab.tsswarm("w1", ["node", "ls"])).code === 0 || undefined);
  await on("m1", "node demote w1");
  await untilConnected("tsswarm-worker");
});
