// A service from the client's side: the source address is preserved, updates lose no requests, and names and
// connections work without a manager.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { eventually } from "../cluster/support/timeouts.ts";
import type { Ran } from "../cluster/support/program.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { DEMO, NetworkProbes, answering, curl, urlOf } from "../cluster/support/network-probes.ts";

const lab = await openTestLab({ name: "traff", managers: 1, workers: 2 });
const eyes = await NetworkProbes.open(lab, "app");
const PORT = 8080;
const REPLICAS = 3;
const LOAD_S = 20;
/** The load continues until the updates finish and this many requests were sent. A slow host needs several rounds. */
const REQUESTS_MIN = 100_000;
const ROUNDS_MAX = 10;
const NODES = lab.lab.nodes.map(({ name }) => name);
/** A node's IPv6 address. */
const v6Of = (node: string): string => `fd77::${lab.address(node).split(".").at(-1) ?? ""}`;

for (const node of NODES) {
  const { code, stderr } = await lab.on(node, ["ip", "addr", "add", `${v6Of(node)}/64`, "dev", "eth0", "nodad"]);
  assert.equal(code, 0, stderr);
}
await lab.create("web", "--replicas", `${REPLICAS}`, "--network", "app", "--publish", `${PORT}:80`, DEMO);
await lab.untilRunning("web", REPLICAS);

async function untilRight(nodes: readonly string[] = NODES): Promise<void> {
  let last: readonly string[] = [];
  await eventually(
    async () => {
      last = await eyes.differences([{ service: "web", port: PORT }], nodes);
      return last.length === 0 ? true : undefined;
    },
    () => last.join("\n"),
  );
}

test("a task sees its client's address through any node, over IPv4 and IPv6", async () => {
  await untilRight();
  const { tasks } = await eyes.truth("web");
  for (const [client, by] of [
    ["w1", "m1"],
    ["w1", "w2"],
    ["m1", "w1"],
    ["w2", "w1"],
  ] as const)
    for (const addressOf of [(node: string) => lab.address(node), v6Of]) {
      const said = await lab.on(client, curl(urlOf(addressOf(by), PORT), REPLICAS * 2));
      const own = addressOf(client);
      const clients = [...said.stdout.matchAll(/^client: (.*):\d+$/gm)].map(([, each = ""]) => each);
      const wanted = own.includes(":") ? `[${own}]` : own;
      assert.deepEqual([...new Set(clients)], [wanted], `${client} by ${by}: ${said.stdout}`);
      assert.equal(clients.length, REPLICAS * 2);
      assert.deepEqual(answering(said), tasks, `requests from ${client} by ${by} spread over all tasks`);
    }
});

function wrk(url: string): readonly string[] {
  return ["wrk", "-t1", "-c8", `-d${LOAD_S}s`, "--timeout", "5s", url];
}

/** Asserts that no request failed, and returns the number answered. */
function answered(t: TestContext, { stdout, stderr }: Ran): number {
  const count = Number(/^\s*(\d+) requests in/m.exec(stdout)?.[1] ?? assert.fail(`${stdout}${stderr}`));
  assert.doesNotMatch(stdout, /Socket errors|Non-2xx/, stdout);
  t.diagnostic(`${count} requests`);
  return count;
}

for (const order of ["stop-first", "start-first"])
  test(`updates ${order} under load lose no request through the mesh and through the virtual address`, async (t) => {
    await untilRight();
    const { virtual } = await eyes.truth("web");
    let isUpdated = false;
    const load = async (): Promise<number> => {
      let count = 0;
      for (let round = 0; round < ROUNDS_MAX && (!isUpdated || count < REQUESTS_MIN); round += 1) {
        const ran = await Promise.all([
          lab.on("w1", wrk(urlOf(lab.address("m1"), PORT))),
          ...virtual.map((address) => eyes.within("w2", [], wrk(urlOf(address)))),
        ]);
        for (const each of ran) count += answered(t, each);
      }
      return count;
    };
    const update = async (): Promise<void> => {
      for (const version of [2, 1]) {
        const flags = ["--update-order", order, "--update-monitor", "0s", "--update-delay", "0s"];
        await lab.run("service", "update", "-d", ...flags, "--image", `tsswarm/demo:${version}`, "web");
        await lab.until((view) => {
          const fresh = view.wanted("web").filter(({ spec }) => spec.container.image === `tsswarm/demo:${version}`);
          return fresh.length === REPLICAS ? true : undefined;
        });
        await lab.untilRunning("web", REPLICAS);
      }
    };
    const [count] = await Promise.all([load(), update().finally(() => (isUpdated = true))]);
    assert.ok(count >= REQUESTS_MIN, `${count} requests`);
    await untilRight();
  });

test("running tasks stay resolvable and reachable without a manager, also from a restarted node", async () => {
  await untilRight();
  const truth = await eyes.truth("web");
  await lab.kill("m1");
  const look = async (node: string): Promise<void> => {
    assert.deepEqual(await eyes.lookUp(node, "web"), truth.virtual);
    assert.deepEqual(await eyes.lookUp(node, "tasks.web"), truth.addresses);
    for (const address of truth.virtual)
      assert.deepEqual(answering(await eyes.within(node, [], curl(urlOf(address), REPLICAS * 2))), truth.tasks);
    const said = await lab.on("w2", curl(urlOf(lab.address(node), PORT), REPLICAS * 2));
    assert.deepEqual(answering(said), truth.tasks);
  };
  await look("w1");
  await lab.kill("w1");
  await lab.start("w1");
  await eventually(async () => ((await eyes.lookUp("w1", "web")).join() === truth.virtual.join() ? true : undefined));
  await look("w1");
  await look("w2");
  await lab.start("m1");
  await untilRight();
});
