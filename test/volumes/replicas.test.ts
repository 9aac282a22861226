// A stack's plain volume gets replicas by the documented conversion, then grows and moves to its replica's node.

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, statfsSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { running } from "../cluster/support/restore-fixture.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";

const lab = await openTestLab({ name: "repl", workers: 1 });
const MIB = 2 ** 20;

const dataOf = ({ status }: NormalizedTask): string => `/proc/${status.container?.pid}/root/data`;

/** Returns everything that the command printed. */
async function deploy(options: Readonly<Record<string, string | number>>): Promise<string> {
  const db = { image: "tsswarm/demo:1", stop_grace_period: "1s", volumes: ["data:/data"] };
  const file = `${lab.scratch}/stack.json`;
  writeFileSync(file, JSON.stringify({ services: { db }, volumes: { data: { driver_opts: options } } }));
  const { stderr, stdout } = await lab.tsswarm("m1", ["stack", "deploy", "--detach=false", "-c", file, "s"]);
  assert.match(stdout + stderr, /Stack s is deployed/);
  return stdout + stderr;
}

/** Waits for a complete replica, and returns its node. */
function replicaNode(): Promise<string> {
  const list = ["volume", "ls", "--cluster", "-f", "status=replica", "--format", "{{.Node}} {{.ReplicaAge}}"];
  const find = async (): Promise<string | undefined> => /^(\w+) \w+$/m.exec(await lab.run(...list))?.[1];
  return eventually(find, () => "a replica", { stepMs: 500 });
}

test("a plain volume is converted, grows, and swaps nodes with its replica in a move", async () => {
  const sized = { size: "256m", replicas: 2, "replica-interval": "10s" };
  await deploy({});
  writeFileSync(`${dataOf(await running(lab, "s_db"))}/rows`, "plain\n");
  assert.match(await deploy(sized), /volume s_data on \w+ is a plain directory/);

  const [repository, passphrase] = [`${lab.scratch}/repository`, `${lab.scratch}/passphrase`];
  mkdirSync(repository);
  writeFileSync(passphrase, "correct horse battery staple");
  await lab.run("volume", "destination", "add", "disk", repository, "--passphrase-file", passphrase);
  await lab.run("service", "scale", "s_db=0");
  await lab.run("volume", "backup", "s_data");
  await lab.run("volume", "restore", "s_data", "--overwrite");
  await lab.run("service", "scale", "-d", "s_db=1");
  const target = await replicaNode();

  assert.doesNotMatch(await deploy({ ...sized, size: "512m" }), /plain directory/);
  const grown = await running(lab, "s_db");
  await eventually(() => {
    const { blocks, bsize } = statfsSync(dataOf(grown));
    return blocks * bsize > 400 * MIB || undefined;
  });

  await lab.run("volume", "move", "s_data", target);
  assert.equal(readFileSync(`${dataOf(await running(lab, "s_db", grown))}/rows`, "utf8"), "plain\n");
  assert.notEqual(await replicaNode(), target);
});
