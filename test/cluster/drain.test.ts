// Drain and rebalance on three nodes: no replica goes missing, a task that fits nowhere else stays with a reason, and
// force stops tasks at once.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { TaskState, isTerminal } from "../../proto/model/task/state.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "drain", workers: 2 });
const DEMO = "tsswarm/demo:1";
const GRACE = ["--stop-grace-period", "1s"];

function isUp(task: NormalizedTask): boolean {
  return task.status.state === TaskState.RUNNING;
}

/** How many tasks of a service run on each node, by host name. */
async function spread(service: string, count: number): Promise<Readonly<Record<string, number>>> {
  await lab.untilRunning(service, count);
  return lab.until((view) => {
    const running = view.wanted(service).filter(isUp);
    const found = view.nodes().map((node): [string, number] => {
      const here = running.filter((task) => task.nodeId === node.id);
      return [node.description.hostname, here.length];
    });
    return Object.fromEntries(found);
  });
}

test("a drain empties a node while all replicas keep running, and a rebalance refills it", async () => {
  await lab.create("web", "--replicas", "6", ...GRACE, DEMO);
  assert.deepEqual(await spread("web", 6), { m1: 2, w1: 2, w2: 2 });
  let fewest = 6;
  const watching = lab.until((view) => {
    const id = view.node("w1")?.id;
    fewest = Math.min(
      fewest,
      new Set(
        view
          .tasks("web")
          .filter(isUp)
          .map(({ slot }) => slot),
      ).size,
    );
    const left = view.tasks("web").filter((task) => task.nodeId === id && !isTerminal(task.status.state));
    return left.length === 0 && view.wanted("web").filter(isUp).length === 6 ? true : undefined;
  });
  const shown = await lab.run("node", "drain", "--wait", "w1");
  await watching;
  assert.equal(fewest, 6);
  assert.match(shown, /^w1\n/);
  assert.match(shown, /overall progress: 2 out of 2 tasks moved\n$/);
  assert.match(await lab.run("node", "ls"), /w1 .*Drain/);
  await lab.run("node", "update", "--availability", "active", "w1");
  assert.deepEqual(await spread("web", 6), { m1: 3, w1: 0, w2: 3 });
  const plan = await lab.run("service", "rebalance", "--dry-run", "web");
  assert.match(plan, /^TASK +FROM +TO +WHY\nweb\.\d +\w\w +w1 +3 tasks of web here, 0 there\n/);
  await lab.run("service", "rebalance", "web");
  await lab.until((view) => (view.service("web")?.movesLeft === 0 ? true : undefined));
  assert.deepEqual(await spread("web", 6), { m1: 2, w1: 2, w2: 2 });
  assert.match(await lab.run("service", "rebalance", "web"), /^Nothing to move/);
  await lab.remove("web");
});

test("a task that fits nowhere else stays with a reason, a cancelled drain moves nothing, and force stops it at once", async () => {
  await lab.create("one", "--replicas", "3", "--replicas-max-per-node", "1", ...GRACE, DEMO);
  const before = await lab.untilRunning("one", 3);
  await lab.run("node", "drain", "w2");
  await lab.until((view) =>
    view.wanted("one").some((task) => task.replaces !== "" && task.status.error !== "") ? true : undefined,
  );
  assert.match(await lab.run("why", "one"), /no suitable node \(.*max replicas per node limit exceed/);
  await lab.run("node", "update", "--availability", "active", "w2");
  const after = await lab.untilRunning("one", 3);
  assert.deepEqual(new Set(after.map(({ id }) => id)), new Set(before.map(({ id }) => id)));
  await lab.run("node", "drain", "--force", "--wait", "w2");
  const left = await lab.until((view) => {
    const running = view.wanted("one").filter(isUp);
    return running.length === 2 ? running : undefined;
  });
  assert.ok(left.every(({ id }) => before.some((task) => task.id === id)));
  await lab.run("node", "update", "--availability", "active", "w2");
  await lab.untilRunning("one", 3);
  await lab.remove("one");
});

test("a service with automatic rebalancing fills a node that returns", async () => {
  await lab.run("node", "drain", "--wait", "w2");
  await lab.create("auto", "--replicas", "4", "--rebalance", "auto=600", ...GRACE, DEMO);
  assert.deepEqual(await spread("auto", 4), { m1: 2, w1: 2, w2: 0 });
  await lab.run("node", "update", "--availability", "active", "w2");
  await lab.until((view) => {
    const id = view.node("w2")?.id;
    return view.wanted("auto").some((task) => task.nodeId === id && isUp(task)) ? true : undefined;
  });
  assert.match(await lab.run("service", "inspect", "--pretty", "auto"), /^Rebalance: +auto=600$/m);
  await lab.remove("auto");
});
