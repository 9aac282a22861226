// Property test of traffic canaries under crashes, drains, scaling, leader changes and manual control: the new version's
// share, the old version's capacity, single writers, and the final state.

import assert from "node:assert/strict";
import { test } from "node:test";
import { isSwarmError } from "../../../../../../proto/base/errors.ts";
import { SteerUpdateRequest_Action as Action } from "../../../../../../proto/gen/control.ts";
import {
  NodeSpec_Availability,
  RestartPolicy,
  RestartPolicy_Condition,
  UpdateConfig_Order,
} from "../../../../../../proto/gen/specs.ts";
import { pendingCanary } from "../../../../../../proto/model/routes/canary.ts";
import { isCompleted, isPaused } from "../../../../../../proto/model/service/update-plan.ts";
import { TaskState } from "../../../../../../proto/model/task/state.ts";
import { CanaryCluster, mounting, routed } from "../../../../../support/clusters/canary-cluster.ts";
import { fc } from "../../../../../support/fast-check.ts";
import { LOCAL } from "../../../../../support/clusters/network-control.ts";
import { replicas, updating, withTask } from "../../../../../support/clusters/update-cluster.ts";

const OLD = "good:1";
const KINDS = ["crash", "drain", "scale", "leader", "pause", "resume", "promote", "rollback", "serve", "run"] as const;
const ACTIONS = { pause: Action.PAUSE, resume: Action.RESUME, promote: Action.PROMOTE } as const;

const cases = fc.record({
  count: fc.integer({ min: 1, max: 4 }),
  release: fc.constantFrom("good:2", "bad:2", "missing:1"),
  share: fc.constantFrom(0.05, 0.4),
  isPerSlot: fc.boolean(),
  condition: fc.constantFrom(RestartPolicy_Condition.ANY, RestartPolicy_Condition.ON_FAILURE),
  order: fc.constantFrom(...Object.values(UpdateConfig_Order)),
  steps: fc.array(fc.record({ kind: fc.constantFrom(...KINDS), n: fc.nat(5) }), { maxLength: 10 }),
});

async function perform(cluster: CanaryCluster, kind: (typeof KINDS)[number], n: number): Promise<void> {
  const { client, fake, web } = cluster;
  switch (kind) {
    case "crash": {
      const task = fake.running(web.id).filter(({ spec }) => spec.container.image === OLD)[n % 2];
      if (task !== undefined) fake.report(task, TaskState.FAILED);
      break;
    }
    case "drain":
      fake.setAvailability(n % 2 === 0 ? "n1" : "n2", NodeSpec_Availability.DRAIN);
      break;
    case "scale":
      await cluster.update([replicas(n + 1)]);
      break;
    case "leader":
      fake.newLeader();
      break;
    case "pause":
    case "resume":
    case "promote":
      await client.steerUpdate({ ref: "web", action: ACTIONS[kind] }, LOCAL);
      break;
    case "rollback":
      if (pendingCanary(web.updateStatus) !== undefined)
        await client.updateService({ id: web.id, version: web.meta.version, spec: undefined, rollbackTo: 0 }, LOCAL);
      break;
    case "serve":
      cluster.serve(n * 3);
      break;
    case "run":
      for (let round = 0; round < n; round += 1) if (!fake.run()) fake.step();
  }
}

function checkShare(cluster: CanaryCluster, share: number): void {
  const shares = [...cluster.shares()];
  const ofNew = shares.filter(([{ spec }]) => spec.container.image !== OLD);
  if (ofNew.length === shares.length) return;
  assert.ok(ofNew.reduce((sum, [, each]) => sum + each, 0) <= share + 1e-9, "the new version's share");
}

test("a traffic canary keeps to its share, keeps the baseline and single writers, and ends with one version", async () => {
  await fc.assert(
    fc.property(cases, async ({ condition, count, isPerSlot, order, release, share, steps }) => {
      const cluster = new CanaryCluster();
      const { fake } = cluster;
      const storage = isPerSlot
        ? [mounting({ source: "data-{{.Task.Slot}}" }), replicas(count + 1)]
        : [updating({ order })];
      await cluster.create(
        routed,
        replicas(count),
        withTask({ restart: RestartPolicy.create({ condition }) }),
        ...storage,
      );
      const { id } = cluster.web;
      await cluster.canary(release, { share });
      const seen = { isPromoted: false };
      const check = (): void => {
        seen.isPromoted ||= (cluster.web.updateStatus?.trafficCanary?.verdict ?? "") !== "";
        if (!seen.isPromoted) checkShare(cluster, share);
      };
      fake.afterRun = () => {
        check();
        const started = fake.tasksOf(id).filter(({ status }) => status.state === TaskState.RUNNING);
        if (isPerSlot) assert.equal(new Set(started.map(({ slot }) => slot)).size, started.length, "one writer");
        if (pendingCanary(cluster.web.updateStatus) === undefined) return;
        const old = new Set(fake.wanted(id).flatMap(({ slot, spec }) => (spec.container.image === OLD ? slot : [])));
        assert.ok(isPerSlot ? old.has(1) : old.size === fake.replicas(id), "the baseline's slots");
      };
      for (const { kind, n } of steps) {
        // A drained node would keep its volumes' slots from being updated.
        if (kind === "drain" && isPerSlot) continue;
        await perform(cluster, kind, n).catch((error: unknown) => assert.ok(isSwarmError(error, "FailedPrecondition")));
        check();
      }
      for (let round = 0; round < 12 && !isCompleted(cluster.web.updateStatus); round += 1) {
        const { updateStatus: status } = cluster.web;
        // A promoted release that cannot start fails like any other update.
        if (seen.isPromoted && release === "missing:1") return;
        if (isPaused(status))
          await perform(cluster, status.canary > 0 && status.reason !== "" ? "rollback" : "resume", 0);
        cluster.serve(20);
      }
      cluster.serve(10);
      assert.ok(isCompleted(cluster.web.updateStatus), cluster.web.updateStatus?.message);
      assert.equal(cluster.images(), `${seen.isPromoted ? release : OLD} `.repeat(fake.replicas(id)).trim());
      if (isPerSlot) assert.equal(fake.running(id).at(-1)?.slot, fake.replicas(id), "no volume is left behind");
    }),
    { numRuns: 60 },
  );
});
