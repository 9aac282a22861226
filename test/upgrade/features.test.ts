// These features keep working at each step of an upgrade: stacks, secrets and configs, standalone containers,
// attachable networks, webhooks and stats. None of them prevents a downgrade.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { eventually } from "../cluster/support/timeouts.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { type Command, MixedLab } from "./support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "feat", managers: 2, workers: 1 });
const { current, earlier, lab } = mixed;
const WEBHOOK = `http://${lab.address("w1")}:8080/`;

function file(name: string, text: string): string {
  writeFileSync(`${lab.scratch}/${name}`, text);
  return `${lab.scratch}/${name}`;
}

/** Deploys the stack with a new secret and config, and reads both in its task on the worker. */
async function deploy(by: Command, node: string, word: string): Promise<void> {
  const web = {
    image: DEMO,
    stop_signal: "SIGKILL",
    networks: ["open"],
    secrets: [{ source: word, target: "word" }],
    configs: [{ source: word, target: "/word" }],
    deploy: { placement: { constraints: ["node.role==worker"] }, update_config: { monitor: "100ms" } },
  };
  const files = { [word]: { file: file(word, word) } };
  const compose = { services: { web }, secrets: files, configs: files, networks: { open: { external: true } } };
  const path = file("compose.yml", JSON.stringify(compose));
  await by(node, "stack", "deploy", "-q", "--resolve-image=never", "-c", path, "shop");
  assert.equal(await by(node, "exec", "shop_web.1", "cat", "/run/secrets/word", "/word"), word + word);
}

/** The standalone container reaches the stack's service by its name. */
async function reachesStack(by: Command): Promise<void> {
  await eventually(
    () => by("w1", "exec", "tool", "wget", "-qO-", "http://shop_web/").catch(() => undefined),
    () => "the container reaches the service",
  );
}

await earlier("m1", "network", "create", "--attachable", "open");
await earlier("m1", "swarm", "update", "--webhook", WEBHOOK);
await deploy(earlier, "m1", "first");
await earlier("w1", "run", "-d", "--name", "tool", "--network", "open", "-p", "8080:80", DEMO);
const pid = await earlier("w1", "inspect", "-f", "{{.State.Pid}}", "tool");

test("an upgraded manager forwards a deploy to an older leader", async () => {
  await mixed.upgrade("m2");
  await mixed.lead("m1");
  await deploy(current, "m2", "second");
});

test("an upgraded leader deploys secrets to an older worker, and gets its stats", async () => {
  await mixed.lead("m2");
  await deploy(earlier, "m1", "third");
  await reachesStack(earlier);
  const stats = await lab.tsswarm("m2", ["service", "stats", "--no-stream", "--format", "{{.Name}}"]);
  assert.deepEqual([stats.stdout, stats.stderr], ["shop_web\n", ""]);
  await earlier("w1", "run", "--rm", "--network", "open", DEMO, "true");
});

test("the upgraded manager is downgraded and reads everything it stored", async () => {
  await mixed.takeBack("m2");
  assert.match(await earlier("m2", "secret", "ls"), /shop_third/);
  assert.match(await earlier("m2", "events", "--since", "1h", "--until", "0s"), /secret create .*shop_third/);
});

test("after the upgrade, the container still runs, and the stack, its history and the webhook remain", async () => {
  for (const node of mixed.nodes) await mixed.upgrade(node);
  assert.equal(await current("w1", "inspect", "-f", "{{.State.Pid}}", "tool"), pid);
  assert.ok(await lab.http("m1", WEBHOOK), "its published port answers");
  assert.equal(await current("m1", "exec", "shop_web.1", "cat", "/run/secrets/word"), "third");
  await deploy(current, "m1", "fourth");
  await reachesStack(current);
  assert.match(await current("m1", "events", "--since", "1h", "--until", "0s"), /secret create .*shop_first/);
  assert.ok((await current("m1", "swarm", "webhook", "ls")).includes(new URL(WEBHOOK).origin));
});
