// Tests what a deploy and a container's start say about the nodes' firewalls.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { AgentComponents, ContainerView } from "../../../../../agent/index.ts";
import { closedDynamicPorts } from "../../../../../deploy/daemon/http/containers/firewall.ts";
import { PublishedPort } from "../../../../../proto/gen/containers.ts";
import { Cluster, type NodeFirewall } from "../../../../../proto/gen/objects.ts";
import { normalizeCluster } from "../../../../../proto/model/objects.ts";
import { runCommand } from "../../../../support/cli/run-command.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";

const WEB = { image: "web:1", ports: ["80"], deploy: { update_config: { monitor: "1ms" } } };
const FILE = JSON.stringify({ services: { web: WEB } });

/** Returns a function that runs a command against a real control API, and returns the lines about ports. */
function open(firewall: NodeFirewall): (line: string) => Promise<readonly string[]> {
  const cluster = new StackCluster();
  const { fake } = cluster;
  fake.commit((tx) => tx.clusters.create(normalizeCluster(Cluster.create({ id: "c1", migratedLevel: 5 }))));
  fake.changeNode("n1", (node) => ({ ...node, description: { ...node.description, firewall } }));
  return async (line) => {
    const words = line.replace(/^(create|update)/, "service $1 --no-resolve-image --update-monitor=1ms").split(" ");
    const running = runCommand(words, {
      stdin: Readable.from([Buffer.from(FILE)]),
      control: cluster.client,
      env: { DOCKER_CONFIG: "/nowhere" },
    });
    for (;;) {
      const outcome = await Promise.race([running, sleep(20)]);
      fake.settle();
      if (outcome === undefined) continue;
      assert.equal(outcome.code, 0, outcome.err);
      return outcome.err.split("\n").filter((each) => each.includes(" on host-n1; "));
    }
  };
}

test("the command that opens a dynamic port has its number, and is printed once", async () => {
  const run = open({ name: "ufw", allowed: [] });
  const commands = async (line: string) => (await run(line)).flatMap((each) => each.split("run there: ")[1] ?? []);
  assert.deepEqual(await commands("create -d --name a -p 80 -p 8080:81 web:1"), [
    "ufw allow 8080/tcp",
    "ufw allow 30000/tcp",
  ]);
  assert.deepEqual(await commands("create --name b -p 80 web:1"), ["ufw allow 30001/tcp"]);
  assert.deepEqual(await commands("update --env-add A=1 b"), ["ufw allow 30001/tcp"]);
  const deploy = "stack deploy --resolve-image never -c - shop";
  for (const line of [deploy, deploy]) assert.deepEqual(await commands(line), ["ufw allow 30002/tcp"]);
  assert.deepEqual(await run("create --name c --bypass-firewall -p 80 web:1"), []);
});

test("a node that cannot apply its firewall is named with the reason", async () => {
  const [line = "", ...more] = await open({ name: "", allowed: [], error: "no memory" })(
    "create --name a -p 80:80 web:1",
  );
  assert.match(line, /closes the published ports of service a on host-n1; .*\(no memory\)/);
  assert.deepEqual(more, []);
});

test("a container's start reports the ports that were chosen for it", () => {
  const port = (publishedPort: number, lastPort?: number): PublishedPort =>
    PublishedPort.create({ lastPort, port: { publishedPort, targetPort: 80, behindFirewall: true } });
  const config = { ports: [port(8080), port(0), port(9000, 9005)] };
  const view = { config, ports: [port(8080), port(32_768), port(9000)] } as unknown as ContainerView;
  const components = { bridge: { gate: { firewall: { name: "ufw", allowed: [] } } } } as unknown as AgentComponents;
  assert.match(closedDynamicPorts(view, components).join(), /run there: ufw allow 9000\/tcp && ufw allow 32768\/tcp$/);
});
