// Alerts from three real managers to a receiver on the lab's switch, which rejects the first delivery of a crash loop
// alert.

import assert from "node:assert/strict";
import { test } from "node:test";
import { labDir } from "../../deploy/lab/lab.ts";
import { signedHeaders } from "../../manager/features/alerts/message.ts";
import { runProgram } from "./support/program.ts";
import { openTestLab } from "./support/test-lab.ts";
import { startWebhookReceiver } from "./support/webhook-receiver.ts";

const DEMO = "tsswarm/demo:1";

const lab = await openTestLab({ name: "alerts", managers: 3, workers: 0, heartbeatPeriodMs: 1_000 });
const receiver = await startWebhookReceiver(lab.lab);
const added = await lab.tsswarm("m2", ["swarm", "update", "--webhook", "-"], {
  input: `${receiver.url}/hushhush\n`,
});
const secret = /whsec_\S+/.exec(added.stdout)?.[0] ?? assert.fail(added.stderr);

async function arrives(text: RegExp): Promise<void> {
  const { body, headers } = await receiver.untilPosted(text);
  const id = headers["webhook-id"]?.replace("msg_", "") ?? "";
  assert.partialDeepStrictEqual(
    headers,
    signedHeaders({ id, body }, secret, Number(headers["webhook-timestamp"]) * 1_000),
  );
}

test("a test alert reports which webhook accepted it", async () => {
  await lab.run("swarm", "update", "--webhook", "http://10.77.0.1:8081/hushhush");
  const { code, stderr, stdout } = await lab.tsswarm("m3", ["swarm", "webhook", "test"]);
  assert.match(`${code} ${stdout}${stderr}`, /^1 \w+: delivered\n\w+: connection refused\n$/);
  await arrives(/\[TEST\]/);
});

test("alerts for a crash loop and a failed update are delivered and recorded as events", async () => {
  await lab.create("loop", "--restart-delay", "100ms", "--restart-max-attempts", "3", DEMO, "false");
  await lab.create("web", "--update-failure-action", "rollback", "--stop-grace-period", "1s", DEMO);
  await lab.untilRunning("web", 1);
  await lab.run("service", "update", "-d", "--args", "false", "web");
  await arrives(/service `loop` is in a crash loop: .*exit/);
  await arrives(/service `web` failed to update: `update rolled back/);
  assert.match(await lab.run("swarm", "webhook", "ls"), /:8081 +all +0 +[1-9] +0 +connection refused/);
  const events = await lab.run("events", "--since", "10m", "--until", "0s");
  assert.match(events, /alert firing .*name=crash-loop/);
  assert.doesNotMatch(events, /hushhush|whsec/);
});

test("the new leader reports the loss of the old one, and the last manager reports the loss of quorum", async () => {
  const nodes = await lab.run("node", "ls", "--format", "{{.Hostname}} {{.ManagerStatus}}");
  const leader = /(\w+) Leader/.exec(nodes)?.[1] ?? "";
  const [second = "", last = ""] = ["m1", "m2", "m3"].filter((name) => name !== leader);
  await lab.powerOff(leader);
  const listed = await lab.tsswarm(last, ["alert", "ls", "-q"]);
  assert.match(
    listed.stdout + listed.stderr,
    new RegExp(`crash-loop/loop.*node-down/${leader}.*update-failed/web`, "s"),
  );
  await arrives(new RegExp(`node .${leader}. is down`));
  await lab.powerOff(second);
  await arrives(new RegExp(`node .${last}. cannot reach a quorum.*1 of 3`));
  const logs = await runProgram(["grep", "-rh", "--include=*.log", "", labDir(lab.lab.name)]);
  assert.match(logs.stdout, /failed to deliver an alert.*HTTP 503/);
  assert.doesNotMatch(logs.stdout, /hushhush|whsec/);
});
