// `doctor --cluster` and the heartbeat on real nodes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { untilPasses } from "../support/time/until-passes.ts";
import { startWebhookReceiver } from "../cluster/support/webhook-receiver.ts";

const lab = await openTestLab({ name: "ready", managers: 2, workers: 1 });
const receiver = await startWebhookReceiver(lab.lab);

type Listed = Readonly<Record<"id" | "severity" | "detail", string>> & { readonly accepted: boolean };

async function openRisks(node: string): Promise<readonly Listed[]> {
  const { code, stderr, stdout } = await lab.tsswarm(node, ["doctor", "--cluster", "--format", "json"]);
  assert.equal(stderr, "");
  const risks = (JSON.parse(stdout) as Listed[]).filter(({ accepted }) => !accepted);
  assert.equal(code, Math.min(1, risks.length));
  return risks;
}

test("a new cluster has only warnings, and passes once they are accepted, also through a context", async () => {
  await lab.run("swarm", "update", "--heartbeat-url", `${receiver.url}/hush`, "--network-isolation=false");
  await receiver.untilPosted(/"event":"heartbeat"/);
  let ids: string[] = [];
  await untilPasses(async () => {
    const risks = await openRisks("m2");
    assert.deepEqual(
      risks.filter(({ severity }) => severity !== "warning"),
      [],
    );
    assert.match(risks.find(({ id }) => id === "host/isolation")?.detail ?? "", /^on m1, m2: /);
    ids = risks.map(({ id }) => id);
  });
  assert.deepEqual(
    ids.filter((id) => !/^(host\/|reboot-required)/.test(id)),
    ["even-managers", "network-isolation-off", "no-daily-check", "no-state-backup", "no-webhook", "whatif/quorum"],
  );
  const env = { TSSWARM_CONTEXT_DATA: await lab.run("user", "create", "ada", "--role", "admin") };
  const remotely = ["env", "-u", "TSSWARM_HOST", "-u", "TSSWARM_CONTEXT", `${BIN_DIR}/tsswarm`, "doctor", "--cluster"];
  const accepted = await lab.on("w1", [...remotely, ...ids.flatMap((id) => ["--accept", id])], { env });
  assert.equal(accepted.code, 0, accepted.stderr);
  assert.match(await lab.run("doctor", "--cluster"), /^No risks found, apart from \d+ accepted/);
  const [audit, events] = await Promise.all([lab.run("audit"), lab.run("events", "--since", "1h", "--until", "0s")]);
  assert.match(audit, /ada .*risk-accept .*no-webhook/);
  assert.match(events, /cluster_check create/);
  assert.doesNotMatch(audit + events, /hush/);
});

test("a stopped node is one risk", async () => {
  await lab.powerOff("w1");
  const risks = await openRisks("m1");
  assert.match(risks.map(({ id }) => id).join(), /^(unchecked\/node|node-down)\/w1$/, JSON.stringify(risks));
});

test("without a quorum, the check says so and the heartbeat stops until there is one again", async () => {
  await lab.kill("m2");
  await untilPasses(async () => assert.match((await openRisks("m1"))[0]?.detail ?? "", /1 of 2 managers is reachable/));
  const before = receiver.posts.length;
  // A leader posts as soon as it starts, so the test need not wait for a minute.
  await lab.kill("m1");
  await lab.start("m1");
  assert.deepEqual(
    (await openRisks("m1")).map(({ id }) => id),
    ["no-quorum"],
  );
  assert.equal(receiver.posts.length, before);
  await lab.start("m2");
  await untilPasses(() => assert.ok(receiver.posts.length > before));
});
