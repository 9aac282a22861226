// Tests what the leader's autoscaler costs: when it has timers, queries nodes and wakes the passes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Autoscaler } from "../../../../../manager/features/autoscale/autoscaler.ts";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { AutoscalePolicy } from "../../../../../proto/gen/route-specs.ts";
import { Figures } from "../../../../../proto/gen/figures.ts";
import { taskName } from "../../../../../proto/model/task/name.ts";
import { AutoscaleSimulation, SERVICE_ID } from "../../../../support/clusters/autoscale-simulation.ts";
import { ManualClock, settled } from "../../../../support/time/manual-clock.ts";

test("it queries nodes only for a CPU or memory target, survives their errors, and has no timer without a policy", async () => {
  const simulation = AutoscaleSimulation.start("max=4,requests=100");
  const { cluster } = simulation;
  const clock = new ManualClock(cluster.nowMs + 60_000);
  const seen = { queries: 0, wakes: 0, isFailing: true };
  const autoscaler = new Autoscaler({
    store: cluster.store,
    advisor: cluster.advisor,
    clock,
    wakePasses: () => (seen.wakes += 1),
    routers: { routerIds: () => [], subscribe: () => () => undefined },
    streams: {
      async *connect() {
        seen.queries += 1;
        await settled(1);
        if (seen.isFailing) throw new SwarmError("Unavailable", "the node is not connected");
        const tasks = cluster.running(SERVICE_ID).map((task) => ({ name: taskName(task), cpus: 2 }));
        yield { frame: { $case: "figures", value: Figures.fromPartial({ tasks }) } };
      },
    },
  });
  const stop = new AbortController();
  const running = autoscaler.run(stop.signal);
  const wait = async (seconds: number): Promise<void> => {
    await settled();
    for (let second = 0; second < seconds; second += 1) await clock.advance(1_000);
  };
  const setPolicy = (autoscale: AutoscalePolicy | undefined): void =>
    cluster.updateService(SERVICE_ID, (spec) => ({ ...spec, autoscale }));

  await wait(5);
  assert.partialDeepStrictEqual({ ...seen }, { queries: 0 });
  setPolicy(undefined);
  await wait(2);
  assert.equal(clock.pending, 0);

  setPolicy(AutoscalePolicy.create({ min: 1, max: 4, nanoCpus: 1e9 }));
  await wait(5);
  assert.ok(seen.queries >= 8 && seen.queries <= 12, `${seen.queries} queries of two nodes in 5 s`);
  assert.partialDeepStrictEqual({ ...seen }, { wakes: 0 });
  seen.isFailing = false;
  await wait(4);
  assert.ok(seen.wakes > 0);

  cluster.removeService(SERVICE_ID);
  await wait(3);
  assert.equal(clock.pending, 0);
  stop.abort();
  await running;
});
