// Brings a simulated cluster to rest after the faults, and fails the run if that takes too long.

import { SwarmError, errorText } from "../../proto/base/errors.ts";
import type { NormalizedService } from "../../proto/model/objects.ts";
import { isUpdateInProgress } from "../../proto/model/service/update-plan.ts";
import { CLIENT_TIMEOUT_MS } from "./client.ts";
import type { SimCluster } from "./cluster.ts";

export const REST_MS = 240_000;
/** Retries of the repairs that let the cluster settle, which the log may reject at first. */
const REFUSALS_MAX = 100;
/** Enough for every slot to reach its deadline in turn, again during a rollback, and for nodes lost meanwhile. */
const UPDATES_MS = 240_000;
/** The cluster is settled after this long without changes. It exceeds every pass delay and update progress deadline. */
const QUIET_MS = 15_000;
const RETRY_MS = 130_000;

/**
 * Without faults, every update ends by itself, whatever its image. Users then repair anything that would never
 * settle.
 */
export async function repair(cluster: SimCluster): Promise<void> {
  const underWay = (): readonly NormalizedService[] | undefined =>
    cluster.admin
      .leader()
      ?.store.view()
      .services.all()
      .filter(({ updateStatus, pendingDelete }) => !pendingDelete && isUpdateInProgress(updateStatus));
  const isOver = await cluster.until(UPDATES_MS, () => underWay()?.length === 0);
  cluster.checks.check(
    isOver,
    () =>
      `updates have not ended ${UPDATES_MS} ms after the faults: ${(underWay() ?? []).map(({ spec, updateStatus }) => `${spec.name}: ${updateStatus?.message ?? ""}`).join("; ")}`,
  );
  for (const agent of cluster.agents) agent.comeBack();
  const repair = { isOver: false, refusals: 0 };
  while (!repair.isOver && cluster.checks.violation === undefined) {
    const leader = cluster.admin.leader();
    const attempt = { isOver: false };
    leader?.process.run(() => {
      cluster.workload.repair(leader.store).then(
        () => {
          repair.isOver = true;
        },
        (error: unknown) => {
          repair.refusals += 1;
          if (!(error instanceof SwarmError) || repair.refusals > REFUSALS_MAX) cluster.checks.fail(errorText(error));
          cluster.scheduler.after(1_000, () => (attempt.isOver = true));
        },
      );
    });
    await cluster.until(CLIENT_TIMEOUT_MS, () => repair.isOver || attempt.isOver);
  }
}

/** Waits for the cluster to settle: all members agree and no task has pending work. */
export async function settle(cluster: SimCluster): Promise<void> {
  let version = -1;
  let sinceMs = 0;
  const isAtRest = await cluster.until(REST_MS, () => {
    const leader = cluster.admin.leader();
    if (leader?.store.version !== version || !cluster.isWhole()) {
      version = leader?.store.version ?? -1;
      sinceMs = cluster.scheduler.nowMs;
    }
    const quietMs = cluster.scheduler.nowMs - sinceMs;
    return (
      quietMs > QUIET_MS && (quietMs > RETRY_MS || !(leader && cluster.workload.isRetrying?.(leader.store.view())))
    );
  });
  cluster.checks.check(isAtRest, () => `the cluster does not come to rest within ${REST_MS} ms: ${describe(cluster)}`);
  const view = cluster.admin.leader()?.store.view();
  const problem = view && cluster.workload.restProblem?.(view);
  if (problem !== undefined) cluster.checks.fail(problem);
}

function describe(cluster: SimCluster): string {
  const leader = cluster.admin.leader();
  const members = leader?.log.members().map(({ nodeId, raftId, isLearner }) => ({ nodeId, raftId, isLearner }));
  const machines = cluster.machines.map(({ name, raftId, running }) => ({
    name,
    raftId,
    applied: running?.appliedIndex,
  }));
  return JSON.stringify({ leader: leader?.name, members, machines });
}
