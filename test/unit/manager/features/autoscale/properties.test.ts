// Property test of a routed service that scales to zero, under updates, rollbacks, crashes, slow stops and leader changes:
// its range, single writers that stay with their data, and the final state.

import assert from "node:assert/strict";
import { test } from "node:test";
import { isUpdateInProgress } from "../../../../../proto/model/service/update-plan.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { Rejected, ServiceCluster } from "../../../../parity/support/service-front-ends.ts";
import { AutoscaleSimulation } from "../../../../support/clusters/autoscale-simulation.ts";
import { fc } from "../../../../support/fast-check.ts";

const NAME = "shop_web";
const KINDS = ["idle", "idle", "request", "surge", "good", "bad", "rollback", "crash", "leader", "drain"] as const;
const SHAPES = [
  { max: 3, flags: [] },
  { max: 3, flags: ["--update-order=start-first"] },
  { max: 3, flags: ["--mount=src=d{{.Task.Slot}},dst=/data"] },
  { max: 1, flags: ["--mount=src=data,dst=/data"] },
] as const;

const cases = fc.record({
  shape: fc.constantFrom(...SHAPES),
  kinds: fc.array(fc.constantFrom(...KINDS), { minLength: 4, maxLength: 12 }),
});

test("an autoscaled service keeps its range and single writers, and ends with a working version or none", async () => {
  await fc.assert(
    fc.property(cases, async ({ kinds, shape: { flags, max } }) => {
      const cluster = await ServiceCluster.start();
      const { fake } = cluster;
      const policy = `--autoscale=min=0,max=${max},requests=100,idle=10s,down-delay=3s`;
      await cluster.create("cli", {
        cli: ["--route=shop.test:80", policy, "--update-failure-action=rollback", ...flags],
      });
      fake.settle();
      const { id } = cluster.service(NAME);
      const simulation = new AutoscaleSimulation(fake, id);
      const hasData = flags.some((flag) => flag.startsWith("--mount"));
      const homes = new Map<number, string>();
      fake.afterRun = () => {
        const started = fake.tasksOf(id).filter(({ status }) => status.state === TaskState.RUNNING);
        assert.ok(fake.wanted(id).every(({ slot }) => slot <= max));
        if (!hasData) return;
        assert.equal(new Set(started.map(({ slot }) => slot)).size, started.length, "one writer");
        for (const { nodeId, slot } of started) {
          assert.equal(homes.get(slot) ?? nodeId, nodeId, "the volume's home");
          homes.set(slot, nodeId);
        }
      };
      const release = (image: string): Promise<void> =>
        cluster.run(["service", "update", "-d", "--image", image, NAME]);
      const actions: Record<(typeof KINDS)[number], (step: number) => unknown> = {
        idle: () => simulation.run(15),
        request: () => simulation.hold(),
        surge: () => simulation.run(3, { requests: 400 }),
        good: (step) => release(`web:${step + 2}`),
        bad: (step) => release(`sick:${step}`),
        // The previous version may be a broken one, so the first is named.
        rollback: () =>
          cluster
            .run(["service", "rollback", "-d", "--to", "1", NAME])
            .catch((error: unknown) => assert.ok(error instanceof Rejected && /revision 1/.test(error.message))),
        crash: () =>
          fake
            .running(id)
            .slice(0, 1)
            .forEach((task) => fake.report(task, TaskState.FAILED)),
        leader: () => fake.newLeader(),
        drain: () => fake.stubborn.delete(id) || fake.stubborn.add(id),
      };
      for (const [step, kind] of kinds.entries()) {
        await actions[kind](step);
        simulation.reconcile();
      }
      fake.stubborn.clear();
      fake.settle();
      const { spec, updateStatus: status } = cluster.service(NAME);
      assert.ok(!isUpdateInProgress(status), status?.message);
      assert.match(spec.task.container.image, /^web:/);
      assert.equal(fake.running(id).length, fake.replicas(id));
    }),
    { numRuns: 25 },
  );
});
