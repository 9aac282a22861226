// Checks the managers' state, the clients' results and the running tasks once the cluster has settled.

import { errorText } from "../../proto/base/errors.ts";
import { checkLinearizable } from "../support/raft/linearizability.ts";
import { canonicalState } from "./canonical-state.ts";
import type { SimCluster } from "./cluster.ts";
import type { Running } from "./machine.ts";
import { swapModel } from "./registers.ts";
import { restProblem } from "./service-checks.ts";
import { REST_MS } from "./settle.ts";

export async function runFinalChecks(cluster: SimCluster): Promise<void> {
  const { checks } = cluster;
  for (const { name, running } of cluster.admin.wanted) {
    if (running === undefined) continue;
    // A node may still be marked down now, and followers learn of it slightly later.
    const isSame = (): boolean =>
      canonicalState(Buffer.concat([...running.store.save()])).join() === checks.oracleState().join();
    const agrees = isSame() || (await cluster.until(2_000, isSame));
    checks.check(agrees, () => `${name} holds another state than was committed`);
    let isRead = false;
    const barrier = running.log.readBarrier(new AbortController().signal).then(() => {
      isRead = true;
    });
    barrier.catch((error: unknown) => checks.fail(`${name} does not answer a read at the end: ${errorText(error)}`));
    checks.check(await cluster.until(10_000, () => isRead), () => `${name} does not answer a read at the end`);
    await checkEvents(cluster, running);
  }
  for (const { name, running } of cluster.machines) {
    if (running === undefined || !cluster.admin.isRemoved(running.raftId)) continue;
    // It knows no peer to ask yet. A real manager would ask the ones that it joined through.
    if (running.appliedIndex === 0) continue;
    checks.check(running.log.isRemoved, () => `${name} was removed, and nobody has told it`);
  }
  for (const [register, history] of cluster.registers.histories.entries()) {
    const verdict = checkLinearizable(swapModel, history, { stepsMax: 300_000 });
    if (verdict === "unknown") cluster.unknownVerdicts += 1;
    checks.check(verdict !== "not-linearizable", () => `what clients saw of register ${register} is not linearizable`);
  }
  const leader = cluster.admin.leader();
  const view = leader?.store.view();
  for (const service of view?.services.all() ?? []) {
    const problem = view === undefined ? undefined : restProblem(view, service);
    checks.check(problem === undefined, () => problem ?? "");
  }
}

async function checkEvents(cluster: SimCluster, running: Running): Promise<void> {
  const { checks } = cluster;
  const { name, process } = running;
  let isJudged = false;
  void process
    .ask(() => checks.events.problem(running))
    .then((problem) => {
      if (problem !== undefined) checks.fail(`${name} tells ${problem}`);
      isJudged = true;
    });
  const isTold = (): boolean => isJudged && (running.leads ?? 0) <= checks.events.term;
  checks.check(await cluster.until(REST_MS, isTold), () => `${name} does not tell its events, or not that it leads`);
}
