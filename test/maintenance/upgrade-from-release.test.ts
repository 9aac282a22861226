// Takes a cluster of the preceding release, which relies on its defaults, through `system upgrade` under traffic: up,
// back, up again and finished. No request fails and no task is replaced.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { defined } from "../../proto/base/assert.ts";
import { NodeStatus_State } from "../../proto/gen/objects.ts";
import { LEVEL, OLDEST_LEVEL } from "../../proto/model/levels.ts";
import type { Ran } from "../cluster/support/program.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { buildRelease } from "../releases/build.ts";
import { RELEASES } from "../releases/releases.ts";
import { untilOldBehaviorIsListed } from "../upgrade/support/migrated.ts";
import type { Command } from "../upgrade/support/mixed-lab.ts";
import {
  OLD_DEFAULTS,
  assertDataSurvivesUpdates,
  composeFile,
  relyOnOldDefaults,
} from "../upgrade/support/old-defaults.ts";
import { buildArchive } from "./support/packages.ts";
import { UpgradeLab } from "./support/upgrade-lab.ts";

const { commit, version } = defined(
  RELEASES.find(({ level }) => level === OLDEST_LEVEL),
  "the preceding release",
);
const { binDir } = await buildRelease(commit);
const installed = { root: join(binDir, "../.."), version };
const cluster = await UpgradeLab.open({ name: "uprel", managers: 3, workers: 1, heartbeatPeriodMs: 20_000, installed });
const { hosts, lab } = cluster;

const tryEarlier = (node: string, words: readonly string[]): Promise<Ran> =>
  lab.on(node, [`${binDir}/tsswarm`, ...words], { timeoutMs: 600_000 });
const earlier: Command = async (node, ...words) => {
  const ran = await tryEarlier(node, words);
  cluster.assertExit(ran, 0);
  return ran.stdout;
};
const specs = (): Promise<string> =>
  earlier("m1", "service", "inspect", "--format", "{{json .Spec}}", ...Object.keys(OLD_DEFAULTS));
const levels = (): readonly unknown[] =>
  lab.lab.nodes.map(({ name }) => {
    const text = readFileSync(`${hosts.get(name).paths.stateDir}/level.json`, "utf8");
    return (JSON.parse(text) as { needsLevel: number }).needsLevel;
  });

/** The installed CLI starts an upgrade. The doctor has errors for a lab without backups. */
async function upgrade(...flags: readonly string[]): Promise<void> {
  const file = await buildArchive(lab.lab, { revision: 1 });
  await earlier("m1", "system", "upgrade", "--no-backup", "--force", "--monitor=500ms", ...flags, file);
}

await relyOnOldDefaults({ earlier, lab });
for (const [name, count] of Object.entries(OLD_DEFAULTS)) await lab.untilRunning(name, count);
await cluster.noteImages("m3");

test("an upgrade is rolled back, and the preceding release works with what the new one stored", async (t) => {
  const checkTraffic = await cluster.startTraffic(t);
  const before = await specs();
  await upgrade(await cluster.previous(version));
  await checkTraffic();
  await lab.run("service", "update", "-q", "--label-add", "by=new", "web");
  const early = await lab.tsswarm("m1", ["service", "update", "--anonymous-volumes", "discard", "declared"]);
  assert.match(early.stderr, /system upgrade --finish/);

  cluster.assertExit(await lab.tsswarm("m1", ["system", "upgrade", "--rollback"], { timeoutMs: 600_000 }), 0);
  await cluster.assertSettledAt(1, version);
  assert.ok(levels().every((level) => level === OLDEST_LEVEL));
  assert.equal(await specs(), before);
  assert.equal(await earlier("m2", "service", "inspect", "--format", "{{.Spec.Labels.by}}", "web"), "new\n");
  await earlier("m2", "service", "update", "-q", "--label-add", "by=old", "web");
  await checkTraffic();
});

test("the next upgrade is finished, which locks out the preceding release and lists the old behaviors", async (t) => {
  const checkTraffic = await cluster.startTraffic(t);
  await upgrade();
  await lab.run("system", "upgrade", "--finish");
  await cluster.assertSettledAt(1);
  assert.ok(levels().every((level) => level === LEVEL));
  await untilOldBehaviorIsListed(lab, ["web", ...Object.keys(OLD_DEFAULTS)]);
  const listed = /service sized requests a size, but volume sized on m3 is still a plain directory/;
  await eventually(async () => listed.exec((await lab.tsswarm("m1", ["doctor", "--cluster"])).stdout) ?? undefined);
  await checkTraffic();
});

test("the preceding release's CLI still deploys a stack and updates a user", async () => {
  const file = composeFile({ earlier, lab }, "preview");
  await earlier("m1", "stack", "deploy", "-d", "--resolve-image=never", "-c", file, "preview");
  await earlier("m1", "user", "create", "--role=viewer", "kim");
  await earlier("m1", "user", "update", "--role=admin", "kim");
});

test("after a forced update, a service that relied on an old default has its data", { concurrency: true }, (t) => {
  const { remote: _, ...withHome } = OLD_DEFAULTS;
  return assertDataSurvivesUpdates({ earlier, lab }, t, withHome);
});

test("the writer of shared storage that the preceding release started is not replaced while it is cut off", async () => {
  const [writer] = await lab.untilRunning("remote", 1);
  await lab.run("swarm", "update", "--dispatcher-heartbeat", "3s");
  await lab.cut("m3", "both");
  await lab.until((view) => view.node("m3")?.status.state === NodeStatus_State.DOWN || undefined);
  await lab.run("service", "update", "-d", "--constraint-rm", "node.hostname==m3", "remote");
  await eventually(
    async () => /drain --force m3/.exec((await lab.tsswarm("m1", ["why", "remote"])).stdout) ?? undefined,
  );
  const started = await lab.until((view) => view.tasks("remote").filter(({ nodeId }) => nodeId !== ""));
  assert.deepEqual(
    started.map(({ id }) => id),
    [writer?.id],
  );

  await lab.heal("m3");
  await lab.until((view) => view.node("m3")?.status.state === NodeStatus_State.READY || undefined);
  await lab.untilRunning("remote", 1);
  assert.equal(await lab.run("exec", "remote.1", "cat", "/data/writers"), `${writer?.id}\n`);
});
