// Deploys a Compose file whose task binds the Docker socket and uses host-gateway. The socket is only inspected.

import assert from "node:assert/strict";
import { statSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { Scripts } from "./support/scripts.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "socket", workers: 0 });

const FILE = `services:
  look:
    image: tsswarm/demo:1
    command: sh -c 'ls -i /socket; grep outside /etc/hosts'
    volumes: [/var/run/docker.sock:/socket:ro]
    extra_hosts: [outside:host-gateway]
    x-pre-deploy: true
`;

test("a task of a stack has its own node's socket, and an address for host-gateway", async () => {
  writeFileSync(`${lab.scratch}/compose.yml`, FILE);
  await lab.run("stack", "deploy", "-c", `${lab.scratch}/compose.yml`, "app");
  const { ino } = statSync(new Scripts(lab).api.socketPath);
  assert.match(
    await lab.run("service", "logs", "--raw", "app_look"),
    new RegExp(`^ *${ino} /socket\\n[\\d.]+\\toutside\\n$`),
  );
  await lab.run("stack", "rm", "app");
});
