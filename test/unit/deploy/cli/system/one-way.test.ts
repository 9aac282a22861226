// `system backup` and `system restore` cover what other commands did before, and those still work.

import assert from "node:assert/strict";
import { test } from "node:test";
import { readCommandLine } from "../../../../../deploy/cli/command-line.ts";
import { helpText } from "../../../../../deploy/cli/help.ts";
import { backupRisks } from "../../../../../manager/features/readiness/protection.ts";
import { InfoResponse } from "../../../../../proto/gen/local.ts";
import { loadProgram } from "../../../../support/cli/cli-program.ts";
import { commandsIn, runOk } from "../../../../support/cli/run-advice.ts";
import { runCommand } from "../../../../support/cli/run-command.ts";
import { BackupCluster } from "../../../../support/clusters/backup-cluster.ts";

test("following doctor's advice backs up the state with system backup, which doctor counts", async (t) => {
  const cluster = await BackupCluster.open(t);
  const risk = () => [...backupRisks(cluster.view, cluster.nowMs)].find(({ id }) => id === "no-state-backup");
  const advice = commandsIn(risk()?.remedy ?? "");
  assert.deepEqual(advice, ["tsswarm system backup", "tsswarm system backup --schedule @daily"]);
  for (const line of advice) await runOk(cluster, line);
  assert.equal(risk(), undefined);
  const listed = await runOk(cluster, "tsswarm system backup --list");
  assert.match(listed, /\(cluster state\)/);
  assert.equal(await runOk(cluster, "tsswarm volume backups --cluster-state"), listed);
});

test("flags that would be ignored are rejected before anything is done", async () => {
  for (const [line, message] of [
    ["backup -o file --passphrase-file key --schedule @daily", /--output.*--schedule/],
    ["backup --list --schedule @daily", /--list.*--schedule/],
    ["backup --passphrase-file key", /needs --output/],
    ["restore --rebuild file", /cannot be combined with a file/],
    ["restore --rehearse --from /backups --apply", /cannot be combined/],
    ["restore --from /backups --skip data", /need --rebuild/],
  ] as const) {
    const { code, err } = await runCommand(["system", ...line.split(" ")]);
    assert.equal(code, 1, line);
    assert.match(err, message);
  }
});

test("the superseded forms are accepted, but not shown", async () => {
  const program = await loadProgram();
  const help = (line: string) => helpText(readCommandLine(program, [...line.split(" "), "--help"]).command, 80);
  assert.doesNotMatch(["system", "volume backup", "volume backups"].map(help).join(), /recover|cluster-state/);
  const info = () => Promise.resolve(InfoResponse.create());
  const { err } = await runCommand("system recover --skip data --timeout 1m -f -d".split(" "), { local: { info } });
  assert.match(err, /this node manages no recovery/);
});
