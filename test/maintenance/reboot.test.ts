// A rolling reboot of three managers loses no request, and no write to a volume with a replica.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { eventually } from "../cluster/support/timeouts.ts";
import { Traffic } from "../cluster/support/traffic.ts";
import { SERVER, openHostLab } from "./support/host-lab.ts";

const { hosts, lab } = await openHostLab({ name: "roll", managers: 3, workers: 1 });
const DEMO = "tsswarm/demo:1";
const ON_MANAGERS = "--constraint=node.role==manager";
const WRITER =
  'trap "exit 0" TERM; while read row < /proc/sys/kernel/random/uuid; do echo $row >> /data/rows && echo $row >> /out/acknowledged; sleep 0.1; done';

const linesOf = (path: string) => readFileSync(path, "utf8").trim().split("\n");

test("the window is validated, survives other updates and can be removed", async () => {
  await assert.rejects(lab.run("swarm", "update", "--reboot-window=soon"), /invalid reboot window/);
  await assert.rejects(lab.run("swarm", "update", "--reboot-time-zone=Mars"), /invalid time zone/);
  await lab.run("swarm", "update", "--reboot-window=Sun 03:00-05:00");
  await lab.run("swarm", "update", "--reboot-time-zone=Europe/Berlin");
  assert.match(await lab.run("info"), /Reboot Window: +Sun 03:00-05:00 Europe\/Berlin/);
  await lab.run("swarm", "update", "--reboot-window=none");
  assert.doesNotMatch(await lab.run("info"), /Reboot Window/);
  assert.match(await lab.run("node", "reboot", "--all"), /^No node needs a reboot/);
});

test("standalone containers and data in anonymous volumes need consent", async () => {
  const mounts = ["--mount=type=volume,dst=/full", "--mount=type=volume,dst=/empty", "--stop-grace-period=0s"];
  const flags = ["--constraint=node.hostname==w1", "--anonymous-volumes=discard"];
  await lab.create("notes", ...flags, ...mounts, DEMO, "sh", "-c", ": > /full/a; sleep 999");
  await lab.untilRunning("notes", 1);
  await lab.run("--node=w1", "run", "--detach", "--name=vpn", DEMO);
  await assert.rejects(
    lab.run("node", "reboot", "w1"),
    /w1: service notes: the data in \/full is lost.*\n +w1: standalone containers stop: vpn$/m,
  );
});

test("the nodes that need it reboot under traffic, and the database keeps its rows and its replica", async (t) => {
  for (const node of ["m1", "m2", "m3"]) hosts.requireReboot(node);
  const mounts = [
    "--mount=source=data,target=/data,volume-opt=size=256m,volume-opt=replicas=2",
    `--mount=type=bind,src=${lab.scratch},dst=/out,shared-storage`,
  ];
  await Promise.all([
    lab.create("web", ON_MANAGERS, "--replicas=2", "--publish=8080:80", ...SERVER),
    lab.create("single", ON_MANAGERS, "--publish=8081:80", ...SERVER),
    lab.create("db", ON_MANAGERS, ...mounts, DEMO, "sh", "-c", WRITER),
  ]);
  await Promise.all([lab.untilRunning("web", 2), lab.untilRunning("single", 1)]);
  let plan = "";
  const isReady = async () => {
    plan = await lab.run("node", "reboot", "--all", "--plan");
    return (plan.includes("short pause of db") && plan.match(/quorum/g)?.length === 3) || undefined;
  };
  await eventually(isReady, () => plan, { stepMs: 1_000 });
  const all = [8080, 8081].map((port) => Traffic.fromNode(lab, { node: "w1", url: `http://127.0.0.1:${port}/` }));
  t.after(() => all.forEach((each) => each.stop()));

  await lab.run("node", "reboot", "--all", "--monitor=1s", "--detach");
  let status = "";
  for (const count of [1, 2, 3]) {
    const isDone = async () => {
      status = (await lab.tsswarm("m1", ["node", "reboot", "--status"])).stdout;
      return (status.match(/ done/g)?.length ?? 0) >= count || undefined;
    };
    await eventually(isDone, () => status, { stepMs: 1_000 });
    await Promise.all(all.map((each) => each.check()));
  }
  assert.deepEqual([hosts.reboots.toSorted(), hosts.reboots.at(-1)], [["m1", "m2", "m3"], "m1"]);
  assert.match(await lab.run("audit"), /reboot +all nodes/);
  const [db] = await lab.untilRunning("db", 1);
  const acknowledged = linesOf(`${lab.scratch}/acknowledged`);
  assert.ok(acknowledged.length > 10);
  assert.deepEqual(
    linesOf(`/proc/${db?.status.container?.pid}/root/data/rows`).slice(0, acknowledged.length),
    acknowledged,
  );
  assert.match(await lab.run("volume", "ls", "--cluster", "--format={{.Status}}"), /^replica$/m);
});
