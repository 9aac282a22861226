// Recovers a locked cluster with two managers from an SFTP server. Its worker is behind NAT, and survives with data that
// is newer than the backups.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { labNodePaths, switchNamespace } from "../../deploy/lab/lab.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { serveSftp } from "./support/sftp.ts";

const lab = await openTestLab({ name: "recnat", topology: "sites", managers: 2, workers: 1 });
const path = (name: string): string => `${lab.scratch}/${name}`;
const sftp = await serveSftp({ dir: path("ssh"), host: "10.77.0.1", namespace: switchNamespace(lab.lab.name) });
after(() => sftp.stop());
const LOCATION = [
  ...[`${sftp.server}${path("disk")}`, "--passphrase-file", path("passphrase")],
  ...["--ssh-key-file", sftp.keyFile, "--host-key", sftp.hostKey],
];
/** Each is a service with its volume on w1. Only "free" can run elsewhere, and w1 loses "lost". */
const NAMES = ["free", "pinned", "lost"];

const fileOf = (volume: string): string => `${labNodePaths(lab.lab.name, "w1").stateDir}/volumes/${volume}/_data/rows`;

async function on(node: string, words: readonly string[], input?: string): Promise<string> {
  const { code, stderr, stdout } = await lab.tsswarm(node, words, { input });
  assert.equal(code, 0, `${words.join(" ")}\n${stdout}${stderr}`);
  return stdout + stderr;
}

async function untilPrints(line: string, pattern: RegExp): Promise<void> {
  let output = "";
  await eventually(
    async () => pattern.test((output = (await lab.tsswarm("m1", line.split(" "))).stdout)) || undefined,
    () => `${line} prints ${String(pattern)}, not ${output}`,
    { stepMs: 300 },
  );
}

test("the printed commands and key rebuild the cluster, and the survivor's data is kept", async () => {
  writeFileSync(path("passphrase"), "correct horse\n");
  await lab.run("swarm", "update", "--autolock", "--encrypt-data-path");
  await lab.run("volume", "destination", "add", "nas", ...LOCATION);
  for (const name of NAMES) {
    const flags = [`--mount=source=${name},target=/v`, "--constraint=node.hostname==w1", "--stop-grace-period=0s"];
    await lab.create(name, ...flags, "tsswarm/demo:1");
    await lab.untilRunning(name, 1);
    writeFileSync(fileOf(name), "saved");
    await lab.run("volume", "backup", name);
    writeFileSync(fileOf(name), "newer");
  }
  await lab.run("service", "update", "--detach", "--constraint-rm=node.hostname==w1", "free");
  await lab.run("volume", "backup", "--cluster-state");
  await lab.replaceHosts(["m1", "m2"]);

  const output = await on("m1", ["system", "recover", "--force", "--detach", "--from", ...LOCATION]);
  const [asWorker = [], asManager = []] = output.match(/swarm join --token .*/g)?.map((line) => line.split(" ")) ?? [];
  await untilPrints("exec free.1 cat /v/rows", /^saved$/);
  await on("m2", asManager);
  await on("w1", ["swarm", "leave"]);
  await on("w1", ["volume", "rm", "--local", "lost"]);
  await on("w1", asWorker);
  assert.match(await on("m2", ["system", "recover", "--timeout=30s"]), /The recovery is complete/);
  await untilPrints("exec lost.1 cat /v/rows", /^saved$/);
  await untilPrints("exec pinned.1 cat /v/rows", /^newer$/);

  await on("w1", ["volume", "prune", "--all", "--force"]);
  assert.equal(readFileSync(fileOf("free"), "utf8"), "newer");
  assert.match(await lab.run("volume", "ls", "--cluster"), /free .*w1 .*diverged/);
  await lab.run("volume", "use", "free", "w1");
  await untilPrints("exec free.1 cat /v/rows", /^newer$/);

  await lab.kill("m2");
  await lab.start("m2");
  assert.match((await lab.tsswarm("m2", ["node", "ls"])).stderr, /unlock/);
  await on("m2", ["swarm", "unlock"], /SWMKEY\S+/.exec(output)?.[0]);
  await untilPrints("volume backup --cluster-state", /^Backed up/);
});
