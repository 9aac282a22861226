// User namespaces through Docker's client, which itself rejects `--userns private`.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { DEFAULT_ID_MAP } from "../../agent/container/userns/range.ts";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { runProgram } from "../cluster/support/program.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { ApiClient } from "../support/servers/api-client.ts";
import { DOCKER_CLI } from "./support/dockerd.ts";

const lab = await openTestLab({ name: "duser", workers: 0 });
const { socket } = labNodePaths(lab.lab.name, "m1");
const MAPPED = new RegExp(`^ +0 +${DEFAULT_ID_MAP.uid} `);

async function docker(line: string): Promise<string> {
  const host = `unix://${new ApiClient(socket).socketPath}`;
  const { code, stderr, stdout } = await runProgram([DOCKER_CLI, "-H", host, ...line.split(" ")]);
  assert.equal(code, 0, stderr);
  return stdout;
}

test("service update keeps a service's user namespace", async () => {
  await lab.create("web", "--userns", "private", DEMO);
  await docker("service update --quiet --env-add A=1 web");
  const [task] = await lab.untilRunning("web", 1);
  assert.deepEqual(task?.spec.container.env, ["A=1"]);
  assert.match(await docker(`exec ${task.status.container?.containerId} cat /proc/self/uid_map`), MAPPED);
});

test("info shows --userns-remap, and --userns host opts out of it", async () => {
  await lab.stop("m1");
  lab.adopt({ ...lab.lab, daemonFlags: { m1: ["--userns-remap", "default"] } });
  await lab.start("m1");
  assert.match(await docker("info"), /^ +userns$/m);
  assert.match(await docker(`run --rm ${DEMO} cat /proc/self/uid_map`), MAPPED);
  assert.match(await docker(`run --rm --userns host ${DEMO} cat /proc/self/uid_map`), /^ +0 +0 /);
});

test("a device, exec and cp work in the default user namespace", async () => {
  await docker(`run -d --name box --device /dev/zero:/dev/given ${DEMO}`);
  assert.match(await docker("exec box cat /proc/self/uid_map"), MAPPED);
  assert.equal(await docker("exec box head -c 2 /dev/given"), "\0\0");
  writeFileSync(`${lab.scratch}/in`, "copied");
  await docker(`cp ${lab.scratch}/in box:/in`);
  assert.equal(await docker("exec box stat -c %u:%g /in /dev/given"), "0:0\n0:0\n");
  await docker("kill box");
  await docker(`cp box:/in ${lab.scratch}/out`);
  assert.equal(readFileSync(`${lab.scratch}/out`, "utf8"), "copied");
});
