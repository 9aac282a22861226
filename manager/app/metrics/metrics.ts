// A manager's metrics. They come from memory, so they are available without a quorum. Only the leader reports
// cluster-wide metrics, so a sum over all nodes counts them once.

import type { Clock } from "../../../proto/base/clock.ts";
import { type MetricFamily, gauge } from "../../../proto/model/monitoring/metrics.ts";
import type { LeaderServices } from "../leader/services.ts";
import { managerMembers, type ManagerMember } from "../../persistence/replication/member-info.ts";
import type { ReplicatedLog } from "../../persistence/replication/replicated-log.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { certificateFamilies } from "../../features/certificates/health.ts";
import { nodeFamily, serviceFamilies } from "./cluster.ts";
import { volumeFamilies } from "./volumes.ts";

interface MetricsDeps {
  readonly log: ReplicatedLog;
  readonly view: ReadTx;
  readonly leading: LeaderServices | undefined;
  readonly clock: Clock;
}

export async function managerMetrics(deps: MetricsDeps, signal: AbortSignal): Promise<MetricFamily[]> {
  const { clock, leading, log, view } = deps;
  const { leader, role, term } = log.status();
  const own = [
    gauge("tsswarm_raft_term", "Current Raft term, which increases with each election.", term),
    gauge("tsswarm_raft_is_leader", "1 if this manager is the leader.", Number(role === "leader")),
    gauge("tsswarm_raft_has_leader", "1 while this manager knows of a leader.", Number(leader !== undefined)),
    gauge("tsswarm_raft_applied_index", "Index of the last log entry that this manager has applied.", log.appliedIndex),
    log.commitTimes.histogram(
      "tsswarm_raft_commit_duration_seconds",
      "Time from appending an entry on the leader to its commit.",
    ),
  ];
  if (leading === undefined) return own;
  return [
    ...own,
    memberFamily(managerMembers(log.members())),
    ...leading.metrics(),
    nodeFamily(view),
    ...certificateFamilies(view),
    ...volumeFamilies(view, clock.now()),
    ...(await serviceFamilies(view, clock, signal)),
  ];
}

function memberFamily(members: readonly ManagerMember[]): MetricFamily {
  const voters = members.filter(({ isLearner }) => !isLearner);
  const reachable = voters.filter(({ isReachable }) => isReachable).length;
  const counts = { reachable, unreachable: voters.length - reachable, learner: members.length - voters.length };
  const points = Object.entries(counts).map(([state, value]) => ({ labels: { state }, value }));
  return gauge("tsswarm_raft_members", "Managers by state, as seen by the leader.", points);
}
