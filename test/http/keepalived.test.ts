// Runs Debian's keepalived with the unchanged file of docs/examples on three routers, and follows the same failures with a
// webhook. The worker is the client and runs the task. Each test builds on the previous one.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { startWebhookReceiver } from "../cluster/support/webhook-receiver.ts";
import { libraryPath } from "../stateful/support/debian-image.ts";
import type { Body } from "../support/fixtures/webhooks.ts";
import { keepalivedDirectory } from "./support/programs.ts";
import { untilServed } from "./support/route-probes.ts";

const CONFIG = `${import.meta.dirname}/../../docs/examples/keepalived/keepalived.conf`;
const FLOATING = "192.0.2.10";
const SURVIVORS = ["m2", "m3"];

const lab = await openTestLab({ name: "vrrp", managers: 3, workers: 1 });
const receiver = await startWebhookReceiver(lab.lab);
const expectedLists: string[][] = [];
let log = "";

async function sh(node: string, script: string): Promise<string> {
  const { code, stderr, stdout } = await lab.on(node, ["sh", "-c", script]);
  assert.equal(code, 0, stderr);
  return stdout;
}

/** The lab kills it with its node. */
function startKeepalived(node: string): void {
  const root = keepalivedDirectory();
  const enter = `--net=/run/netns/${labNodePaths(lab.lab.name, node).netns}`;
  const pidFiles = ["pid", "vrrp_pid"].map((flag) => `--${flag}=${lab.scratch}/${node}.${flag}`);
  const flags = ["--dont-fork", "--log-console", "--no-syslog", `--use-file=${CONFIG}`, ...pidFiles];
  // Debian 12 has libnl in /lib.
  const env = { ...process.env, LD_LIBRARY_PATH: `${libraryPath(root)}:${root}${libraryPath("").replace("/usr", "")}` };
  const child = spawn("nsenter", [enter, `${root}/usr/sbin/keepalived`, ...flags], { env });
  child.stderr.on("data", (data: Buffer) => (log += `${node}: ${data.toString()}`));
}

/** Waits until exactly one of the nodes, other than `previous`, has the address and a request to it succeeds. */
function untilHeld(nodes: readonly string[], previous = ""): Promise<string> {
  const request = ["curl", "-sf", "-m", "1", "--noproxy", "*", "-H", "Host: web.test", `http://${FLOATING}/`];
  return eventually(
    async () => {
      const addresses = await Promise.all(nodes.map((node) => sh(node, `ip address show to ${FLOATING}`)));
      const [holder, ...others] = nodes.filter((_, at) => addresses[at] !== "");
      if (holder === undefined || holder === previous || others.length > 0) return undefined;
      return (await lab.on("w1", request)).code === 0 ? holder : undefined;
    },
    () => `one router serves the address: ${log}`,
  );
}

/** Fails if any other list arrives first. A message may be delivered twice. */
async function expectList(nodes: readonly string[]): Promise<void> {
  expectedLists.push(nodes.map((node) => `${node} ${lab.address(node)}`));
  const lists = (): unknown[] =>
    [...new Set(receiver.posts.map(({ body }) => body))].map((body) =>
      (JSON.parse(body) as Body).routers?.map(({ addresses, name }) => `${name} ${addresses.join()}`),
    );
  await eventually(() => lists().length >= expectedLists.length || undefined);
  assert.deepEqual(lists(), expectedLists);
}

test("the first router takes the address and keeps it, and the webhook lists all routers", async () => {
  await sh("w1", `ip route add ${FLOATING} dev eth0`);
  await lab.run("swarm", "update", "--router-constraint-add=node.role==manager");
  await lab.run("service", "create", "--name=web", "--constraint=node.role==worker", "--route=web.test:80", DEMO);
  await untilServed(lab);
  await lab.run("swarm", "update", "--webhook", receiver.url, "--webhook-events=routers");
  startKeepalived("m1");
  await untilHeld(["m1"]);
  for (const node of SURVIVORS) startKeepalived(node);
  await eventually(
    () => (log.match(/Entering BACKUP STATE$/gm) ?? []).length >= 3 || undefined,
    () => log,
  );
  assert.equal(await untilHeld(["m1", ...SURVIVORS]), "m1");
  await expectList(["m1", ...SURVIVORS]);
});

test("the address and the list leave a router that dies while it is the leader", async () => {
  assert.match(await lab.run("node", "ls", "--format", "{{.Hostname}} {{.ManagerStatus}}"), /m1 Leader/);
  // Otherwise the node's kernel would still respond, and keepalived could announce its exit.
  await sh("m1", "ip link set eth0 down");
  await lab.powerOff("m1");
  lab.entryNode = "m2";
  await untilHeld(SURVIVORS);
  await expectList(SURVIVORS);
});

test("they leave a node whose HAProxy hangs, and only the list takes it back", async () => {
  const holder = await untilHeld(SURVIVORS);
  const pid = Number(/pid=(\d+)/.exec(await sh(holder, "ss -ltnp sport = :80"))?.[1]);
  process.kill(pid, "SIGSTOP");
  const next = await untilHeld(SURVIVORS, holder);
  await expectList([next]);
  process.kill(pid, "SIGCONT");
  await expectList(SURVIVORS);
  assert.equal(await untilHeld(SURVIVORS), next);
});

test("they leave a drained router, whose health URL returns 503", async () => {
  const holder = await untilHeld(SURVIVORS);
  await lab.run("node", "update", "--availability=drain", holder);
  await expectList([await untilHeld(SURVIVORS, holder)]);
});
