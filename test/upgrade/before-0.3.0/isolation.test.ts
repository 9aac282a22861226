// An upgraded cluster is not isolated until its operator opts in. That covers the tasks that an earlier release
// started, which keep their interface names.

import assert from "node:assert/strict";
import { test } from "node:test";
import { hostnameIn, until } from "../../cluster/support/network-containers.ts";
import { DEMO } from "../../cluster/support/network-probes.ts";
import { MixedLab } from "../support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "isol", before: "0.3.0", managers: 1, workers: 1 });
const { current, earlier, lab } = mixed;
const OPT_IN = ["swarm", "update", "--network-isolation"];

function inside(service: string, script: string): Promise<string> {
  return current("m1", "exec", `${service}.1`, "sh", "-c", script);
}

/** Returns a task's IPv4 addresses by interface name. */
async function addressesOf(service: string): Promise<Readonly<Record<string, string>>> {
  const found = (await inside(service, "ip -4 -o address")).matchAll(/^\d+: (?!lo)(\S+) +inet ([\d.]+)/gm);
  return Object.fromEntries([...found].map(([, name = "", address = ""]) => [name, address]));
}

async function reachesDb(where: string | undefined): Promise<boolean> {
  return hostnameIn(await inside("web", `timeout 2 wget -qO- http://${where ?? ""}/ || true`)) === "db";
}

for (const [name, port] of Object.entries({ web: 8001, db: 8002 })) {
  await earlier("m1", "network", "create", name);
  const flags = `--name ${name} --hostname ${name} --network ${name} -p ${port}:80 --constraint node.role==manager`;
  await earlier("m1", "service", "create", "-d", ...flags.split(" "), DEMO);
  await lab.untilRunning(name, 1);
}

test("an upgrade changes nothing, and doctor names the command", async () => {
  await assert.rejects(current("m1", ...OPT_IN), /--network-isolation needs tsswarm 0\.3\.0 or later/);
  const before = await inside("db", "ip -4 -o address");
  await mixed.upgrade("m1");
  assert.equal(await inside("db", "ip -4 -o address"), before);
  const db = await addressesOf("db");
  assert.deepEqual(Object.keys(db), ["eth0", "eth1", "ingress0"]);
  for (const name of ["eth0", "ingress0"]) await until(() => reachesDb(db[name]), name);
  assert.match((await lab.tsswarm("m1", ["doctor"])).stdout, /^without +isolation .* --network-isolation"$/m);
});

test("opting in isolates running tasks, names the older node, and renames interfaces only in new tasks", async () => {
  const db = await addressesOf("db");
  const { code, stderr } = await lab.tsswarm("m1", OPT_IN);
  assert.equal(code, 0, stderr);
  assert.match(stderr, /^WARNING: tasks on w1 are not isolated: upgrade/);
  for (const name of ["eth0", "ingress0"]) await until(async () => !(await reachesDb(db[name])), name);
  const gateway = /^default via (\S+)/m.exec(await inside("web", "ip route"))?.[1] ?? "";
  for (const host of [gateway, lab.address("w1")]) await until(() => reachesDb(`${host}:8002`), host);
  assert.deepEqual(await addressesOf("db"), db);
  await current("m1", "service", "update", "--force", "--quiet", "db");
  assert.deepEqual(Object.keys(await addressesOf("db")), ["eth0", "eth1", "eth2"]);
  await until(() => reachesDb(`${lab.address("w1")}:8002`));
});
