// Upgrades a cluster of the preceding release node by node under client load. No call fails, no task is replaced, every
// service reads the same but for its version index, and both CLI versions work throughout. Services that rely on its
// defaults keep their data.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { untilPasses } from "../support/time/until-passes.ts";
import { Load } from "./support/load.ts";
import { assertOnlyIndexesRose, untilOldBehaviorIsListed } from "./support/migrated.ts";
import { type Command, MixedLab } from "./support/mixed-lab.ts";
import { OLD_DEFAULTS, assertDataSurvivesUpdates, composeFile, relyOnOldDefaults } from "./support/old-defaults.ts";

const mixed = await MixedLab.open({ name: "roll", managers: 3, workers: 1 });
const { lab } = mixed;
const ANSWERS_MIN = 1_000;
const SERVICES = { web: 4, near: 4, host: 4, client: 4, kept: 1 } as const;
const NAMES = Object.keys(SERVICES);
const NIGHTLY = "nightly";
/** Calls both services by name once both have answered. Logs each failed call with its start and end time. */
const CLIENT = `
  call() { error=$(wget -qO- http://$1/ 2>&1 >/dev/null); }
  until call web && call near; do sleep 1; done
  rounds=0
  while :; do
    for name in web near; do
      began=$(date +%s); call $name || echo failed $name $began $(date +%s) $error
    done
    rounds=$((rounds+1)); [ $((rounds%50)) = 0 ] && echo $rounds rounds
    usleep 100000
  done`;

async function makeServices(): Promise<void> {
  await mixed.earlier("m1", "network", "create", "-d", "overlay", "--ipv6", "app");
  await mixed.earlier("m1", "network", "create", "-d", "overlay", "-o", "tsswarm.datapath=direct", "plain");
  const create = (name: string, ...words: readonly string[]): Promise<string> =>
    mixed.earlier("m1", "service", "create", "-d", "--name", name, ...words);
  const health = ["--health-cmd", "wget -qO- http://127.0.0.1/health", "--health-interval", "2s"];
  await create("web", "--replicas", "4", "--network", "app", "--publish", "8080:80", ...health, DEMO);
  await create("near", "--replicas", "4", "--network", "plain", "--env", "COLOR=blue", "--label", "a=b", DEMO);
  await create("host", "--mode", "global", "--publish", "mode=host,published=8081,target=80", DEMO);
  await create("client", "--mode", "global", "--network", "app", "--network", "plain", DEMO, "sh", "-c", CLIENT);
  const limits = ["--limit-memory", "64M", "--limit-cpu", "0.5", "--constraint", "node.hostname==w1"];
  const store = ["--mount", "type=volume,source=rows,target=/rows"];
  await create("kept", ...limits, ...store, DEMO, "sh", "-c", "echo 1 >>/rows/starts; exec sleep 100000");
  await create(NIGHTLY, "--mode", "replicated-job", "--schedule", "* * * * *", DEMO, "true");
  await relyOnOldDefaults(mixed);
}

/** The running containers by task, which must not change. */
async function running(): Promise<readonly string[]> {
  const facts = ({ id, serviceName, status }: NormalizedTask): string =>
    `${serviceName} ${id} ${status.container?.containerId ?? ""} ${status.container?.pid ?? 0}`;
  const all: string[] = [];
  for (const [name, count] of Object.entries({ ...SERVICES, ...OLD_DEFAULTS }))
    all.push(...(await lab.untilRunning(name, count)).map(facts));
  return all.sort();
}

/** The full inspect output. For the job, only the requested settings, because its output counts its runs. */
async function inspected(by: Command, node: string): Promise<string> {
  const whole = await by(node, "service", "inspect", ...NAMES);
  return whole + (await by(node, "service", "inspect", "--format", "{{json .Spec}}", NIGHTLY));
}

await makeServices();
const first = { running: await running(), inspected: await inspected(mixed.earlier, "m1") };
const urls = mixed.nodes.flatMap((node) => [8080, 8081].map((port) => `http://${lab.address(node)}:${port}/`));
const load = new Load(lab.lab.name, urls);

/** The state is migrated once the last manager is upgraded. Until then, `compare` allows no difference. */
async function nothingChanged(
  t: TestContext,
  step: string,
  compare: (after: string, before: string, message: string) => void = assert.equal,
): Promise<void> {
  t.diagnostic(`${step}: ${load.failures.length} calls failed so far`);
  assert.deepEqual(await running(), first.running, step);
  for (const slot of [1, 2, 3, 4]) await mixed.current("m1", "exec", `web.${slot}`, "true");
  for (const node of ["m1", "m2", "m3"]) {
    compare(await inspected(mixed.earlier, node), first.inspected, `${step}: the earlier command on ${node}`);
    compare(await inspected(mixed.current, node), first.inspected, `${step}: today's command on ${node}`);
  }
}

/** Makes changes with both CLI versions through managers of both versions, on separate services. */
async function work(name: string, at: { readonly earlier: string; readonly current: string }): Promise<void> {
  await mixed.earlier(at.current, "service", "create", "-d", "--name", name, "--replicas", "2", DEMO);
  await lab.untilRunning(name, 2);
  await mixed.current(at.earlier, "service", "update", "-d", "--env-add", "A=1", "--update-parallelism", "2", name);
  await lab.until((view) => {
    const fresh = view.wanted(name).filter(({ spec }) => spec.container.env.includes("A=1"));
    return fresh.length === 2 ? true : undefined;
  });
  await mixed.earlier(at.earlier, "service", "scale", "-d", `${name}=3`);
  await lab.untilRunning(name, 3);
  await mixed.current(at.current, "service", "rm", name);
  await lab.until((view) => (view.tasks(name).length === 0 ? true : undefined));
}

test("a manager is upgraded first, and a worker", async (t) => {
  for (const node of ["m3", "w1"]) {
    await mixed.upgrade(node);
    await nothingChanged(t, `after ${node}`);
  }
  await work("mixed", { earlier: "m1", current: "m3" });
});

test("a manager is downgraded and upgraded again", async (t) => {
  await mixed.takeBack("m3");
  await nothingChanged(t, "after m3 went back");
  await mixed.upgrade("m3");
  await nothingChanged(t, "after m3 came again");
});

test("the remaining managers are upgraded, and the cluster runs one version", async (t) => {
  await mixed.upgrade("m2");
  await nothingChanged(t, "after m2");
  await work("later", { earlier: "m1", current: "m2" });
  await mixed.upgrade("m1");
  await untilOldBehaviorIsListed(lab, [...NAMES, NIGHTLY]);
  await nothingChanged(t, "after m1", assertOnlyIndexesRose);
  await work("last", { earlier: "m2", current: "m1" });
});

test("daemons of this version can be restarted in the same way", async (t) => {
  for (const node of ["w1", "m2"]) await mixed.restart(node);
  await nothingChanged(t, "after daemons of this version were replaced", assertOnlyIndexesRose);
});

test("no call failed, by published port or by name", async (t) => {
  const { answered, failures } = await load.end();
  t.diagnostic(`${answered} calls of published ports were answered`);
  assert.deepEqual(failures, []);
  assert.ok(answered >= ANSWERS_MIN, `${answered} calls`);
  const said = await mixed.current("m1", "service", "logs", "client");
  t.diagnostic(`${said.match(/rounds$/gm)?.length ?? 0} times 50 rounds by name`);
  const calls = [...said.matchAll(/@(\w+) +\| failed (\w+) (\d+) (\d+) ?(.*)$/gm)].map(
    ([, node = "", name = "", from, to, error]) => ({
      node,
      name,
      error,
      fromMs: Number(from) * 1_000,
      toMs: Number(to) * 1_000 + 999,
    }),
  );
  // Name lookups fail if a busy host takes longer to start a daemon than resolvers wait.
  const unexplained = calls.filter(
    (call) => !mixed.gaps.some((gap) => gap.node === call.node && call.fromMs <= gap.toMs && call.toMs >= gap.fromMs),
  );
  t.diagnostic(
    `${calls.length - unexplained.length} calls by name met a daemon of ${mixed.from.version} that was away`,
  );
  assert.deepEqual(unexplained, [], JSON.stringify({ unexplained, gaps: mixed.gaps }));
});

test("doctor lists the services that keep an old behavior", async () => {
  // The check starts a process on every node. On a busy host that causes elections, which can interrupt it.
  let stdout = "";
  await untilPasses(async () => {
    const ran = await lab.tsswarm("m1", ["doctor", "--cluster"]);
    assert.equal(ran.stderr, "");
    ({ stdout } = ran);
  });
  assert.match(stdout, /service sized requests a size, but volume sized on m3 is still a plain directory/);
  assert.doesNotMatch(stdout, /file-not-kept/);
});

test("stacks keep what they share or hold", async () => {
  for (const stack of ["guest", "preview"])
    await mixed.current("m1", "stack", "deploy", "-d", "--resolve-image=never", "-c", composeFile(mixed, stack), stack);
  assert.deepEqual(await running(), first.running);
});

test("after a forced update, a service that relied on an old default has its data", { concurrency: true }, (t) =>
  assertDataSurvivesUpdates(mixed, t),
);
