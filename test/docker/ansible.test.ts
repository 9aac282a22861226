// Runs a playbook twice with Debian's Ansible, which compares what it reads back with what it would send.

import assert from "node:assert/strict";
import { delimiter, dirname, join } from "node:path";
import { test } from "node:test";
import { openStandaloneNode } from "../cluster/support/standalone-node.ts";
import { cachePath } from "../support/setup-cache.ts";
import { DOCKER_CLI } from "./support/dockerd.ts";

const PLAYBOOK = join(import.meta.dirname, "support/playbook.yml");
const TASK_COUNT = 9;

const { api, lab } = await openStandaloneNode("ansibl");

/** Returns Ansible's output, which has the differences that it found. */
async function play(): Promise<string> {
  const variables = [`address=${lab.address("m1")}`, "ansible_python_interpreter=/usr/bin/python3"];
  const command = [cachePath("ansible/usr/bin/ansible-playbook"), "--diff", "-v", "-e", variables.join(" "), PLAYBOOK];
  const env = {
    DOCKER_HOST: `unix://${api.socketPath}`,
    HOME: lab.scratch,
    ANSIBLE_REMOTE_TMP: lab.scratch,
    LC_ALL: "C.UTF-8",
    PATH: [dirname(DOCKER_CLI), process.env["PATH"]].join(delimiter),
    PYTHONPATH: cachePath("ansible/usr/lib/python3/dist-packages"),
  };
  const { code, stderr, stdout } = await lab.on("m1", command, { env, timeoutMs: 300_000 });
  assert.equal(code, 0, stdout + stderr);
  return stdout;
}

async function runningTaskIds(): Promise<string[]> {
  const tasks = await Promise.all(["plain", "web", "shop_app"].map((service) => lab.untilRunning(service, 1)));
  return tasks.flat().map(({ id }) => id);
}

test("Ansible's second run reports no change and replaces no task", async () => {
  assert.match(await play(), new RegExp(`ok=${TASK_COUNT} +changed=${TASK_COUNT} `));
  const before = await runningTaskIds();
  assert.match(await play(), new RegExp(`ok=${TASK_COUNT} +changed=0 `));
  assert.deepEqual(await runningTaskIds(), before);
});
