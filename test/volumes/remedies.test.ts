// With real daemons: a growth that fails changes nothing, and the advice of `swarm leave` brings the data back.

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { running } from "../cluster/support/restore-fixture.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";

const lab = await openTestLab({ name: "remedy", workers: 1 });

const mountOf = (size: string): string => `src=data,dst=/data,volume-opt=size=${size}`;
const rowsOf = ({ status }: NormalizedTask): string => `/proc/${status.container?.pid}/root/data/rows`;

test("a growth beyond the disk fails the update, and leaves the task and the service as they were", async () => {
  await lab.run("node", "update", "--availability", "pause", "m1");
  await lab.run(
    "service",
    "create",
    "--name",
    "db",
    "--update-monitor",
    "1s",
    "--mount",
    mountOf("128M"),
    "tsswarm/demo:1",
  );
  await lab.run("node", "update", "--availability", "active", "m1");
  const { id } = await running(lab, "db");
  await assert.rejects(lab.run("service", "update", "--mount-add", mountOf("14T"), "db"), /volume data could not grow/);
  assert.equal((await running(lab, "db")).id, id);
  assert.doesNotMatch(await lab.run("service", "inspect", "-f", "{{json .Spec}}", "db"), /14T/);
  assert.equal((await lab.run("volume", "operations", "-q")).trim(), "");
});

test("a home that leaves the cluster prints a restore command that works", async () => {
  const before = await running(lab, "db");
  writeFileSync(rowsOf(before), "one\n");
  const [repository, passphrase] = [`${lab.scratch}/repository`, `${lab.scratch}/passphrase`];
  mkdirSync(repository);
  writeFileSync(passphrase, "correct horse battery staple");
  await lab.run("volume", "destination", "add", "disk", repository, "--passphrase-file", passphrase);
  await lab.run("volume", "backup", "data");
  const { stderr } = await lab.tsswarm("w1", ["swarm", "leave"]);
  const command = /ago\) with "tsswarm (volume restore [^"]+)"/.exec(stderr)?.[1] ?? assert.fail(stderr);
  await lab.run(...command.split(" "));
  assert.equal(readFileSync(rowsOf(await running(lab, "db", before)), "utf8"), "one\n");
});
