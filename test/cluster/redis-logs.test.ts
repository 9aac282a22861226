// Logs, capsules and events in a real Redis outlive their node. Values from specs never reach Redis.

import assert from "node:assert/strict";
import { test } from "node:test";
import { NodeStatus_State } from "../../proto/gen/objects.ts";
import { eventually } from "./support/timeouts.ts";
import { setRedis, startRedis } from "./support/redis.ts";
import { openTestcontainers } from "./support/testcontainers.ts";

const machine = await openTestcontainers("rlogs", { workers: 1 });
const { api, lab } = machine;
const redis = await startRedis(machine);
const DEMO = "tsswarm/demo:1";
const PASSWORD = "hunter2";
const FLAGS = ["--log-driver", "redis", "--constraint", "node.hostname==w1", "--restart-condition", "none"];
const DUMP = `local all = {}
for _, key in ipairs(redis.call("keys", ARGV[1])) do
  local words = ({ stream = { "xrange", key, "-", "+" }, zset = { "zrange", key, 0, -1 }, hash = { "hgetall", key }, string = { "get", key } })
  table.insert(all, { key, redis.call(unpack(words[redis.call("type", key).ok])) })
end
return all`;

function untilInRedis(keys: string, pattern: RegExp): Promise<string> {
  const look = (): Promise<string | undefined> =>
    redis.cli("eval", DUMP, "0", keys).then((all) => (pattern.test(all) ? all : undefined));
  return eventually(look, () => `${pattern} in ${keys}`, { stepMs: 200 });
}

async function say(text: string): Promise<void> {
  await lab.run("exec", "chat.1", "sh", "-c", `echo ${text} >/proc/1/fd/1 # ${PASSWORD}`);
}

test("without Redis, a service gets a warning and logs locally, and a container is rejected", async () => {
  const secrets = ["--env", "--label", "--container-label"].flatMap((flag) => [flag, `KEY=${PASSWORD}`]);
  const health = ["--health-cmd", `true ${PASSWORD}`, "--health-interval", "500ms"];
  const program = [DEMO, "sh", "-c", `echo said-1; sleep 1000 # ${PASSWORD}`];
  const made = await lab.tsswarm("m1", [
    "service",
    "create",
    "-d",
    "--name",
    "chat",
    ...FLAGS,
    ...secrets,
    ...health,
    ...program,
  ]);
  assert.match(made.stderr, /the cluster has no Redis/);
  await lab.untilRunning("chat", 1);
  assert.equal(await lab.run("service", "logs", "--raw", "chat"), "said-1\n");
  assert.match(
    (await lab.tsswarm("m1", ["run", "--log-driver", "redis", DEMO])).stderr,
    /redis is only supported for services/,
  );
});

test("each line arrives once across an outage and a daemon kill, also for a service removed meanwhile", async () => {
  await setRedis(machine, redis);
  await untilInRedis("*logs*", /said-1/);
  await redis.kill();
  await say("said-2");
  const away = await lab.tsswarm("m1", ["service", "logs", "--raw", "chat"]);
  assert.equal(away.stdout, "said-1\nsaid-2\n");
  assert.match(away.stderr, /^warning: only the logs stored on nodes are shown: .*Redis.*\n$/);
  await lab.create("brief", ...FLAGS, DEMO, "sh", "-c", "trap 'echo bye; exit' TERM; sleep 1000 & wait");
  await lab.untilRunning("brief", 1);
  await lab.remove("brief");
  await lab.kill("w1");
  await lab.start("w1");
  await redis.start();
  await untilInRedis("*logs*", /^bye$/m);
  await say("said-3");
  assert.deepEqual((await untilInRedis("*logs*", /said-3/)).match(/said-\d/g), ["said-1", "said-2", "said-3"]);
  assert.match(await lab.run("service", "logs", "brief"), /^brief\.1\.\w{12}@w1 +\| bye\n$/);
});

test("a node's logs, capsules and events stay readable when it is down or removed", async () => {
  const secrets = ["--env", "--container-label"].flatMap((flag) => [flag, `KEY=${PASSWORD}`]);
  await lab.create("brief", ...FLAGS, ...secrets, DEMO, "sh", "-c", `echo oops; exit 3 # ${PASSWORD}`);
  for (const keys of ["*logs*", "*capsules*"]) await untilInRedis(keys, /oops/);
  await untilInRedis("*events:containers*", /exitCode\n3/);
  await lab.powerOff("w1");
  await lab.until((view) => view.node("w1")?.status.state === NodeStatus_State.DOWN || undefined);
  const down = await lab.tsswarm("m1", ["service", "logs", "--tail", "2", "--raw", "chat"]);
  assert.equal(down.stdout, "said-2\nsaid-3\n");
  assert.match(down.stderr, /^warning: node w1 is down: .* only if they reached Redis\n$/);
  await lab.run("node", "rm", "--force", "w1");
  assert.match(await lab.run("service", "logs", "--since", "1h", "chat"), /^(chat\.1\.\w{12}@w1 +\| said-\d\n){3}$/);
  assert.match(await lab.run("capsule", "ls", "-f", "node=w1"), /brief\.1 .* w1 .* exit 3/);
  assert.match(await lab.run("capsule", "inspect", "--pretty", "brief.1"), /Log:\n {2}oops/);
  const exits = (node: string): Promise<string> =>
    lab.run("events", "--until", "0s", "-f", "event=die", "-f", `node=${node}`);
  assert.match(await exits("w1"), /container die .*exitCode=3.*node=w1/);
  assert.match(await exits("m1"), /^.*container die .*image=tsswarm\/redis.*\n$/);
  const forTools = (await api.call(`GET /events?until=${Date.now() / 1_000}`)).text;
  assert.match(forTools, /"Type":"task".*"node":"w1"/);
  assert.doesNotMatch(forTools, /"Type":"container".*"node":"w1"/);
});

test("the docker CLI finds each line's task even after the store has deleted it", async () => {
  const { text } = await api.call("GET /services/brief/logs?stdout=1&details=1");
  const [, id] = /task\.id=(\w+) bye\n.* oops\n$/s.exec(text) ?? assert.fail(text);
  const task = await api.call(`GET /tasks/${id}`);
  for (const field of [/"CreatedAt":"2/, /"Slot":1\b/, /"Timestamp":"2/]) assert.match(task.text, field);
});

test("no value of a specification is anywhere in Redis", async () => {
  await lab.run("service", "update", "-d", "--env-add", `MORE=${PASSWORD}`, "--label-add", `KEY=${PASSWORD}x`, "chat");
  await lab.create("mistyped", "--restart-condition", "none", DEMO, `last-of-all --password ${PASSWORD}`);
  assert.doesNotMatch(await untilInRedis("*", /last-of-all/), new RegExp(PASSWORD));
});
