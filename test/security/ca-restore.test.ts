// Restores a backup from before a rotation of the root CA. The worker rejoins under its ID, and keeps its task and volume.

import assert from "node:assert/strict";
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { running, startWithout } from "../cluster/support/restore-fixture.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { identityDir, storedRoots } from "./support/rotation.ts";
import { passphraseFlag } from "../cluster/support/passphrase.ts";

const lab = await openTestLab({ name: "carest", workers: 1 });

test("a node with a certificate from a later root rejoins with a token, and its service finds its data", async () => {
  await lab.create("db", "--constraint=node.role==worker", "--mount=source=data,target=/data", "tsswarm/demo:1");
  const task = await running(lab, "db");
  const rows = ({ status }: typeof task): string => `/proc/${status.container?.pid ?? 0}/root/data/rows`;
  writeFileSync(rows(task), "kept");
  const [backup, root] = [`${lab.scratch}/backup`, storedRoots(lab, "w1")];
  await lab.run("system", "backup", "-o", backup, passphraseFlag(lab));
  await lab.run("swarm", "ca", "--rotate", "--quiet");
  assert.notEqual(storedRoots(lab, "w1"), root);

  await lab.kill("m1");
  await startWithout(lab, ["node", "manager"]);
  await lab.run("system", "restore", backup, passphraseFlag(lab));
  let info = "";
  await eventually(
    async () =>
      /unknown root CA.*tsswarm swarm join/.exec((info = (await lab.tsswarm("w1", ["info"])).stderr)) ?? undefined,
    () => info,
    { stepMs: 1_000 },
  );
  const token = (await lab.run("swarm", "join-token", "-q", "worker")).trim();
  const join = ["swarm", "join", "--token", token, lab.address("m1")];
  const secret = `${identityDir(lab, "w1")}/rejoin-secret`;
  renameSync(secret, `${secret}.away`);
  assert.match((await lab.tsswarm("w1", join)).stderr, /rejoin secret/);
  renameSync(`${secret}.away`, secret);
  const joined = await lab.tsswarm("w1", join);
  assert.equal(joined.code, 0, joined.stderr);
  assert.equal(storedRoots(lab, "w1"), root);
  assert.equal(readFileSync(rows(task), "utf8"), "kept");

  await lab.run("service", "update", "-d", "--force", "db");
  const next = await running(lab, "db", task);
  assert.equal(next.nodeId, task.nodeId);
  assert.equal(readFileSync(rows(next), "utf8"), "kept");

  // The former manager's entry would hold up the next rotation.
  const ids = await lab.run("node", "ls", "-q", "--filter=role=worker");
  await lab.run("node", "rm", "--force", ...ids.split("\n").filter((id) => id !== "" && id !== task.nodeId));
  await lab.run("swarm", "ca", "--rotate", "--quiet");
  assert.notEqual(storedRoots(lab, "w1"), root);
});
