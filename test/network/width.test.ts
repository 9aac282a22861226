// Many services on one network, many networks on one node, and complete cleanup even when daemons are killed.

import assert from "node:assert/strict";
import { existsSync, readdirSync } from "node:fs";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { TaskState } from "../../proto/model/task/state.ts";
import { seededRandom } from "../../proto/base/random.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { collectPages } from "../../proto/rpc/pages.ts";
import { bound, eventually } from "../cluster/support/timeouts.ts";
import { leftovers } from "../cluster/support/leftovers.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { DEMO, NetworkProbes, answering, curl, urlOf } from "../cluster/support/network-probes.ts";
import { numberInEnv } from "../support/whole-number.ts";

const lab = await openTestLab({ name: "width", managers: 1, workers: 1 });
const SERVICES = 200;
const NETWORKS = 50;
const ROUNDS = 6;
/** The number of concurrent creates or requests. */
const AT_ONCE = 10;
const QUICK = ["--restart-delay", "100ms", "--stop-grace-period", "500ms"];

async function each<T>(items: readonly T[], run: (item: T) => Promise<void>): Promise<void> {
  for (let begin = 0; begin < items.length; begin += AT_ONCE)
    await Promise.all(items.slice(begin, begin + AT_ONCE).map(run));
}

function numbered(word: string, count: number): readonly string[] {
  return Array.from({ length: count }, (_, index) => `${word}${index}`);
}

async function untilAllRun(names: readonly string[]): Promise<void> {
  await eventually(async () => {
    const { tasks } = await collectPages(lab.control.listTasks({ filters: [] }, { signal: bound() }));
    const running = new Set(
      tasks.filter(({ status }) => status?.state === TaskState.RUNNING).map(({ serviceName }) => serviceName),
    );
    return names.every((name) => running.has(name)) ? true : undefined;
  });
}

/** The namespaces of overlay networks that are pinned on the nodes. */
function pins(): readonly string[] {
  return lab.lab.nodes.flatMap(({ name }) => {
    const dir = `${labNodePaths(lab.lab.name, name).runDir}/netns`;
    return existsSync(dir) ? readdirSync(dir).filter((each) => each.startsWith("overlay-")) : [];
  });
}

async function untilNothingIsLeft(): Promise<void> {
  const left = (): readonly string[] => [...leftovers(lab.lab), ...pins()];
  await eventually(
    () => (left().length === 0 ? true : undefined),
    () => left().join("\n"),
  );
}

test(`${SERVICES} services on one network are all found, and each answers by its name`, async () => {
  const eyes = await NetworkProbes.open(lab, "wide");
  const names = numbered("s", SERVICES);
  await each(names, async (name) => {
    await lab.create(name, ...QUICK, "--network", "wide", DEMO);
  });
  await untilAllRun(names);
  await each(names, async (name) => {
    const { tasks, virtual, addresses } = await eyes.truth(name);
    assert.equal(tasks.length, 1, name);
    for (const node of ["m1", "w1"]) {
      assert.deepEqual(await eyes.lookUp(node, name), virtual, `${name} on ${node}`);
      assert.deepEqual(await eyes.lookUp(node, `tasks.${name}`), addresses, `tasks.${name} on ${node}`);
      const [v4 = ""] = virtual;
      const said = await eyes.within(node, [], curl(urlOf(v4), 1));
      assert.deepEqual(answering(said), tasks, `${name} called from ${node}: ${said.stdout}${said.stderr}`);
    }
  });
  await lab.remove(...names, "eye-wide");
  await lab.run("network", "rm", "wide");
  await untilNothingIsLeft();
});

test(`${NETWORKS} networks on one node keep their services apart`, async () => {
  const networks = numbered("n", NETWORKS);
  const services = networks.map((network) => `on-${network}`);
  await each(networks, async (network) => {
    await lab.run("network", "create", network);
    const flags = [...QUICK, "--constraint", "node.hostname==w1", "--hostname", network];
    await lab.create(`on-${network}`, ...flags, "--network", `name=${network},alias=self`, DEMO);
  });
  await untilAllRun(services);
  assert.equal(pins().length, NETWORKS);
  await each(networks, async (network) => {
    const ran = await lab.tsswarm("m1", ["exec", `on-${network}.1`, "wget", "-qO-", "http://self/"]);
    assert.match(ran.stdout, new RegExp(`^hostname: ${network}$`, "m"), ran.stderr);
  });
  await lab.remove(...services);
  await each(networks, async (network) => {
    await lab.run("network", "rm", network);
  });
  await untilNothingIsLeft();
});

test("networks are cleaned up after their services are removed, even if daemons are killed meanwhile", async () => {
  const seed = numberInEnv("TSSWARM_TEST_SEED") ?? Math.floor(systemClock.now()) % 1_000_000;
  console.log(`seed ${seed}: TSSWARM_TEST_SEED=${seed} replays it`);
  const random = seededRandom(seed);
  for (let round = 0; round < ROUNDS; round += 1) {
    const name = `r${round}`;
    await lab.run("network", "create", "--ipv6", name);
    await lab.create(name, ...QUICK, "--replicas", "4", "--network", name, "--publish", "80", DEMO);
    if (random.int(0, 2) === 0) await lab.untilRunning(name, 4);
    // This sleep randomizes the time of the kill. It does not wait for anything.
    await systemClock.sleep(random.int(0, 400), bound());
    if (random.int(0, 2) === 0) await lab.run("service", "rm", name);
    await systemClock.sleep(random.int(0, 100), bound());
    await lab.kill("w1");
    await lab.start("w1");
  }
  await lab.remove(
    ...(await lab.run("service", "ls", "--format", "{{.Name}}")).split("\n").filter((name) => name !== ""),
  );
  await each(numbered("r", ROUNDS), async (name) => {
    await lab.run("network", "rm", name);
  });
  await untilNothingIsLeft();
});
