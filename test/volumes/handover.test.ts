// A protected volume reaches its standby without an operator when a move or a shutdown does not go as planned.

import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { test } from "node:test";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { running } from "../cluster/support/restore-fixture.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { FAILOVER_OPTIONS, untilProtected } from "./support/protection.ts";

const lab = await openTestLab({ name: "hand", managers: 3, workers: 0 });
const inside = ({ status }: NormalizedTask, path: string) => `/proc/${status.container?.pid}/root${path}`;
const rowsOf = (task: NormalizedTask) => readFileSync(inside(task, "/data/rows"), "utf8");

/** The task writes a row as it starts, and another when it has stopped, which takes `stopSeconds`. */
async function startProtected(name: string, stopSeconds: number, ...flags: string[]) {
  const stop = `touch /stopping; sleep ${stopSeconds}; echo stopped >> /data/rows; exit`;
  await lab.create(
    name,
    ...["--stop-grace-period", "3m", "--constraint", "node.hostname!=m1", ...flags],
    ...["--mount", `src=${name},dst=/data,volume-opt=size=256M,${FAILOVER_OPTIONS}`],
    ...["tsswarm/demo:1", "sh", "-c", `echo started >> /data/rows; trap "${stop}" TERM; while :; do sleep 0.2; done`],
  );
  return { old: await running(lab, name), ...(await untilProtected(lab, name)) };
}

/** A lab's host still responds after its processes were killed. */
async function powerOff(node: string): Promise<void> {
  await lab.cut(node, "both");
  await lab.powerOff(node);
}

async function assertTakesOver(name: string, old: NormalizedTask, rows: string): Promise<void> {
  const task = await running(lab, name, old);
  assert.notEqual(task.nodeId, old.nodeId);
  assert.equal(await eventually(() => (/started\n.*started/s.test(rowsOf(task)) ? rowsOf(task) : undefined)), rows);
}

/** Leaves the lab as it was. The task would take long to stop. */
async function reset(name: string, home: string): Promise<void> {
  process.kill((await running(lab, name)).status.container?.pid ?? assert.fail(), "SIGKILL");
  await lab.run("service", "rm", name);
  await lab.heal(home);
  await lab.start(home);
}

test("a home that loses power during a move fails over", async () => {
  const { home, old, standby } = await startProtected("moved", 100);
  await lab.run("volume", "move", "--detach", "moved", standby);
  await eventually(() => existsSync(inside(old, "/stopping")) || undefined);
  assert.match(await lab.run("volume", "ls", "--cluster"), /^.*moved.* protected/m);
  await powerOff(home);
  await assertTakesOver("moved", old, "started\nstarted\n");
  await reset("moved", home);
});

test("a home that shuts down and cannot move its volume leaves the last writes to its standby", async () => {
  const { home, old } = await startProtected("left", 1, "--min-available", "1");
  assert.equal((await lab.tsswarm(home, ["system", "shutdown"])).code, 0);
  await powerOff(home);
  await assertTakesOver("left", old, "started\nstopped\nstarted\n");
  await reset("left", home);
});

test("a shutdown waits for the move of a volume whose task takes over 90 seconds to stop", async () => {
  const { home, old } = await startProtected("slow", 93);
  assert.equal((await lab.tsswarm(home, ["system", "shutdown"])).code, 0);
  await powerOff(home);
  await assertTakesOver("slow", old, "started\nstopped\nstarted\n");
  assert.ok(await lab.until((view) => view.volumes("slow").every(({ lostWrites }) => lostWrites === undefined)));
  process.kill((await running(lab, "slow")).status.container?.pid ?? assert.fail(), "SIGKILL");
});
