// What makes an upgraded node fail its trial, and what does not.

import assert from "node:assert/strict";
import { test } from "node:test";
import { routeProblems } from "../../../../../manager/features/maintenance/routes.ts";
import type { RouterStates } from "../../../../../manager/mechanisms/routing/list.ts";
import { defined } from "../../../../../proto/base/assert.ts";
import { DoctorFinding } from "../../../../../proto/gen/control.ts";
import { MaintenanceStep_State as Step, Maintenance_State as State } from "../../../../../proto/gen/maintenance.ts";
import { TaskStatus } from "../../../../../proto/gen/objects.ts";
import { RouterStatus } from "../../../../../proto/gen/routes.ts";
import { ServiceSpec } from "../../../../../proto/gen/specs.ts";
import type { NormalizedTask } from "../../../../../proto/model/objects.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { addService, addTask } from "../../../../support/manager/cluster-state.ts";
import { UpgradeRig } from "./upgrade-rig.ts";

type Change = (rig: UpgradeRig) => unknown;

const task =
  (change: Partial<NormalizedTask>): Change =>
  ({ store }) =>
    store.update((tx) => tx.tasks.update({ ...defined(tx.tasks.get("t1"), "t1"), ...change }));
const ends = (state: TaskState, desiredState: TaskState = TaskState.SHUTDOWN): Change =>
  task({ desiredState, status: TaskStatus.create({ state }) });
const finding =
  (kind: string, nodeId = "m2"): Change =>
  (rig) =>
    rig.findings.push(DoctorFinding.create({ kind, nodeIds: [nodeId], text: `bad ${kind}` }));
const badRouter: Change = (rig) => rig.problems.push({ key: "router", text: "bad router" });
const replaced =
  (restarts: number): Change =>
  async ({ store }) => {
    await store.update((tx) => tx.tasks.remove("t1"));
    await addTask(store, "t2", { specVersion: 1, restarts });
  };

const CASES: Record<string, { before?: Change; during?: Change; error?: RegExp }> = {
  "a failed task": { during: ends(TaskState.FAILED), error: /did not keep task web.1/ },
  "a failed task without history": { during: replaced(1), error: /did not keep task web.1/ },
  "a moved task without history": { during: replaced(0) },
  "an existing crash loop": {
    before: (rig) => task({ restarts: 4, runningAtMs: rig.clock.now() - 90_000 })(rig),
    during: ends(TaskState.FAILED),
  },
  "a completed task": { during: ends(TaskState.COMPLETE) },
  "a deploy": { during: ends(TaskState.SHUTDOWN) },
  "scaling down": { during: ends(TaskState.FAILED, TaskState.REMOVE) },
  "a new network problem": { before: finding("mtu"), during: finding("tunnel"), error: /bad tunnel/ },
  "an old network problem": { before: finding("tunnel") },
  "another node's network problem": { during: finding("tunnel", "m1") },
  "a new router problem": { during: badRouter, error: /bad router/ },
  "an old router problem": { before: badRouter },
  "a lagging log": { during: (rig) => (rig.laggingId = "m2"), error: /has not caught up/ },
  "another manager's lagging log": { before: (rig) => (rig.laggingId = "m1"), error: /manager m1 has not caught up/ },
  "a failure to lead": { before: (rig) => (rig.canTransfer = false), error: /could not lead/ },
  "a failed test container": { before: (rig) => (rig.host("m2").defect = "no containers"), error: /test container/ },
  "a daemon that keeps restarting": {
    during: async (rig) => {
      while (rig.maintenance.state === State.RUNNING) {
        rig.host("m2").stop(0);
        await rig.pass(2);
      }
    },
    error: /monitoring its health/,
  },
};

for (const [name, { before, during, error }] of Object.entries(CASES))
  test(`${name} ${error ? "rolls back" : "does not stop"} an upgrade`, async (t) => {
    const rig = await UpgradeRig.open(t, "m1 m2");
    await addService(rig.store, "s1");
    await addTask(rig.store, "t1", { nodeId: "m2", specVersion: 1 });
    await before?.(rig);
    await rig.start();
    if (during) await rig.untilStep("m2", Step.VERIFYING);
    await during?.(rig);
    await rig.until(error ? State.ROLLED_BACK : State.UPGRADED);
    assert.match(rig.maintenance.error, error ?? /^$/);
    assert.equal(rig.upgraded(), error ? "" : "m1 m2");
  });

test("a router must have reported, and serve the routes that the others serve", async (t) => {
  const { clock, store } = await UpgradeRig.open(t, "m1");
  await addService(store, "s1", {
    spec: ServiceSpec.create({ name: "web", routes: { routes: [{ hosts: ["a.test"], port: 80 }] } }),
  });
  const statuses = (error = ""): RouterStatus[] => [RouterStatus.create({ nodeId: "m1", error })];
  const problems = (change: Partial<RouterStates>): string =>
    routeProblems(
      { clock, store, routers: { statuses, pendingNodeIds: () => [], failures: () => [], ...change } },
      "m1",
    )
      .map(({ text }) => text)
      .join();
  const failures =
    (...ids: string[]) =>
    () =>
      ids.map((nodeId) => ({ nodeId, message: "bad" }));
  assert.equal(problems({}), "");
  assert.equal(problems({ statuses: () => statuses("bad") }), "its router fails: bad");
  assert.equal(problems({ pendingNodeIds: () => ["m1"] }), "it does not serve its routes");
  assert.equal(problems({ failures: failures("m1") }), "a route fails: bad");
  assert.equal(problems({ failures: failures("m1", "m2") }), "");
});
