// A deploy of twelve services on real daemons is atomic when the leader is killed at any stage, a node is lost, a
// migration fails, or a health check fails at any stage. The waiting CLI exits with the right status each time.

import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { test } from "node:test";
import { collectPages } from "../../proto/rpc/pages.ts";
import { bound, eventually } from "../cluster/support/timeouts.ts";
import type { Ran } from "../cluster/support/program.ts";
import { SHOP } from "../support/fixtures/shop.ts";
import { FaultLab } from "./support/fault-lab.ts";

const faults = await FaultLab.open({ name: "stacks", managers: 3 });
const { lab } = faults;
/** One service from each stage. */
const STAGES = ["db", "migrate", "cache", "api", "web"];
const releases = { last: 0, good: 0 };
const DEPLOY = ["stack", "deploy", "--allow", `fs.read=${lab.scratch}`, "-c", "-"];

function service(name: string, isBroken: boolean): object {
  const common = {
    image: "tsswarm/demo:1",
    environment: [`RELEASE=${releases.last}`],
    secrets: ["password"],
    depends_on: SHOP[name],
  };
  const command = isBroken ? "false" : "true";
  if (name === "migrate") return { ...common, "x-pre-deploy": true, command };
  const healthcheck = { test: ["CMD", command], interval: "1s", retries: 1 };
  return { ...common, healthcheck, deploy: { mode: name === "agent" ? "global" : "replicated" } };
}

/** Deploys the next release through a follower. `meanwhile` runs concurrently with the command. */
async function deploy(broken: string, meanwhile?: () => Promise<void>): Promise<void> {
  releases.last += 1;
  lab.entryNode = await faults.follower();
  const file = `${lab.scratch}/password`;
  await writeFile(file, `password ${releases.last}`);
  const services = Object.fromEntries(Object.keys(SHOP).map((name) => [name, service(name, name === broken)]));
  const input = JSON.stringify({ services, secrets: { password: { file } } });
  const command = lab.tsswarm(lab.entryNode, [...DEPLOY, "shop"], { input, timeoutMs: 300_000 });
  const [ran] = await Promise.all([command, meanwhile?.()]);
  assert.equal(ran.code, broken === "" ? 0 : 1, ran.stdout + ran.stderr);
  if (broken === "") releases.good = releases.last;
  else assert.match(ran.stderr, new RegExp(`stack shop was rolled back: service shop_${broken}: `));
  await assertWhole();
}

/** By service. */
async function releasesNow(): Promise<ReadonlyMap<string | undefined, string>> {
  const filters = [{ key: "name", values: ["shop_"] }];
  const { services } = await collectPages(lab.control.listServices({ filters }, { signal: bound() }));
  return new Map(services.map(({ service }) => [service?.spec?.name, String(service?.spec?.task?.container?.env)]));
}

async function assertWhole(): Promise<void> {
  const names = Object.keys(SHOP).map((name) => `shop_${name}`);
  const wanted = `RELEASE=${releases.good}`;
  assert.deepEqual(await releasesNow(), new Map(names.map((name) => [name, wanted])));
  const view = await lab.until((now) => now);
  for (const name of names.filter((each) => each !== "shop_migrate" && each !== "shop_agent"))
    assert.deepEqual(
      view.wanted(name).map(({ spec }) => String(spec.container.env)),
      [wanted],
      name,
    );
  const read = (): Promise<Ran> => lab.tsswarm(lab.entryNode, ["exec", "shop_db.1", "cat", "/run/secrets/password"]);
  // Its node may not have found the new leader yet.
  assert.equal(await eventually(async () => (await read()).stdout || undefined), `password ${releases.good}`);
}

async function untilHas(name: string, release: number): Promise<void> {
  await eventually(async () => (await releasesNow()).get(`shop_${name}`) === `RELEASE=${release}` || undefined);
}

async function killLeader(): Promise<void> {
  const leader = await faults.leader();
  await lab.kill(leader);
  await lab.start(leader);
  await faults.untilWhole();
}

for (const stage of STAGES) {
  test(`the deploy completes if the leader is killed while ${stage} is deployed`, async () => {
    await deploy("", () => untilHas(stage, releases.last).then(killLeader));
  });
  test(`the stack rolls back if ${stage} fails`, async () => {
    await deploy(stage);
  });
}

test("a rollback completes if the leader is killed during it", async () => {
  await deploy("web", async () => {
    await untilHas("db", releases.last);
    await untilHas("db", releases.good);
    await killLeader();
  });
});

test("more configs than one message holds reach the leader through another manager", async () => {
  const file = `${lab.scratch}/large`;
  await writeFile(file, Buffer.alloc(1_024_000, "x"));
  const names = ["a", "b", "c", "d", "e", "f"];
  const configs = Object.fromEntries(names.map((name) => [name, { file }]));
  const input = JSON.stringify({ configs, services: { web: { image: "tsswarm/demo:1", configs: names } } });
  const ran = await lab.tsswarm(await faults.follower(), [...DEPLOY, "large"], { input });
  assert.equal(ran.code, 0, ran.stderr);
  assert.equal(await lab.run("exec", "large_web.1", "sh", "-c", "cat /[a-f] | wc -c"), "6144000\n");
  await lab.run("stack", "rm", "large");
});

test("the deploy completes if a node is lost, and the stack's network is removed with it once the node is back", async () => {
  await deploy("", () => untilHas("cache", releases.last).then(() => lab.powerOff("w1")));
  await lab.run("stack", "rm", "shop");
  await lab.start("w1");
  await eventually(
    async () => !(await lab.run("network", "ls")).includes("shop") || undefined,
    () => "no network",
    { stepMs: 1_000 },
  );
});
