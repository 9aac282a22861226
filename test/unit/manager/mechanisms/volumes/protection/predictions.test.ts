// Tests what `whatif`, plans and rolling reboots expect of a volume with automatic failover.

import assert from "node:assert/strict";
import { test } from "node:test";
import { simulateService } from "../../../../../../manager/features/simulation/dry-run.ts";
import { whyBusy } from "../../../../../../manager/features/maintenance/reboot/conditions.ts";
import { failureRisks } from "../../../../../../manager/features/readiness/failures.ts";
import { predict } from "../../../../../../manager/features/whatif/predict.ts";
import type { Scenario } from "../../../../../../proto/gen/whatif.ts";
import type { EpochCluster } from "../../../../../support/clusters/epoch-cluster.ts";
import { whatIfDeps } from "../../../../../support/clusters/whatif.ts";
import { protectedCluster } from "./cluster.ts";
import { CATALOG } from "../../../../../../manager/features/catalog.ts";

const { signal } = new AbortController();

/** Each letter is a node. */
function scenario(cluster: EpochCluster, down: string, { isShutdown = false, voters = "" } = {}): Promise<Scenario> {
  const members = voters
    .split("")
    .map((nodeId) => ({ nodeId, addr: "", isLeader: false, isReachable: true, isLearner: false }));
  return predict(whatIfDeps(cluster, { members: () => members }), down.split(""), signal, { isShutdown });
}

function textOf({ impacts }: Scenario): string {
  return impacts
    .map(
      ({ detail, name, outcome, remedy }) =>
        `${["recovers", "degraded", "lost"][outcome]} ${name}: ${detail}. ${remedy}`,
    )
    .join("\n");
}

for (const [what, down, options, ...patterns] of [
  ["the home fails", "a", {}, /^degraded data.*fails over to host-b by itself/m, /^recovers db.*after 30 seconds/m],
  ["the home is shut down", "a", { isShutdown: true }, /^lost data/m, /^lost db/m],
  ["the standby fails", "b", {}, /^degraded data.*it is unprotected.*$/],
  ["both fail", "ab", {}, /^lost data.*by itself, because its standby host-b fails too/m, /^lost db/m],
  ["the home and the quorum fail", "ac", { voters: "abc" }, /^lost data.*a quorum, it fails over/m, /^lost db/m],
  ["the standby and the quorum fail", "bc", { voters: "abc" }, /^lost data: it is frozen/m, /^lost db.*frozen/m],
  ["only the quorum fails", "c", { voters: "ac" }, /^lost quorum.*$/],
] as const)
  test(`the prediction if ${what}`, async () => {
    const text = textOf(await scenario(protectedCluster(), down, options));
    for (const pattern of patterns) assert.match(text, pattern);
  });

test("a failover gets the standby's room before the home's other tasks, but needs that room", async () => {
  const cluster = protectedCluster({ memoryBytes: 4e9 });
  cluster.start("filler", [], { memoryBytes: 1e9, replicas: 2, constraints: ["node.id==b"] });
  assert.equal(cluster.start("web", [], { memoryBytes: 4e9, constraints: ["node.id!=c"] }).nodeId, "a");
  assert.match(textOf(await scenario(cluster, "a")), /^lost web.*^recovers db/ms);
  cluster.start("large", [], { memoryBytes: 4e9, constraints: ["node.id==b"] });
  assert.match(textOf(await scenario(cluster, "a")), /^lost data.*cannot fail over by itself/m);
});

test("the reason why a volume would not fail over is the present one", async () => {
  const cluster = protectedCluster();
  for (const id of ["b", "c"]) cluster.lose(id);
  cluster.settle();
  const problem = cluster.view.volumes.byNode("a")[0]?.protection?.problem ?? "";
  assert.match(problem, /host-b/);
  assert.ok(textOf(await scenario(cluster, "a")).includes(`cannot fail over by itself, because ${problem}.`));
});

test("a protected volume is a risk only if it would not fail over", async () => {
  const cluster = protectedCluster();
  const risks = async (down: string): Promise<readonly string[]> =>
    failureRisks(cluster.view, [await scenario(cluster, down, { voters: "abc" })]).map(({ id }) => id);
  assert.deepEqual(await risks("a"), []);
  assert.deepEqual(await risks("ac"), ["whatif/quorum", "whatif/volume/data"]);
});

test("a plan does not take a pending failover for impossible", async () => {
  const cluster = protectedCluster();
  cluster.lose("a");
  cluster.settle();
  const tasks = await simulateService(whatIfDeps(cluster), cluster.service("db"), signal);
  assert.match(tasks.map(({ status }) => status.error).join(), /fails over to host-b by itself/);
});

test("a lease does not hold up a reboot", () => {
  const { view } = protectedCluster();
  assert.deepEqual(
    view.nodes.all().flatMap((node) => whyBusy(CATALOG.operations, view, node) ?? []),
    [],
  );
});
