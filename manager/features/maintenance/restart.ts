// The steps that upgrades and reboots share: when a node may restart, and whether it is healthy afterwards.

import {
  type HostOrder,
  HostReport_Progress as Progress,
  type MaintenanceStep,
  MaintenanceStep_State as Step,
  type NodeBaseline_Task,
} from "../../../proto/gen/maintenance.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import { voterFault } from "../../../proto/model/node-health.ts";
import { nodeNameOf } from "../../../proto/model/node.ts";
import { healthOf, isReadyToVote } from "../../persistence/replication/membership-view.ts";
import { type Problem, type Run, patchStep, progressOf, setOrder, setStep } from "./run.ts";

const CHECKING_NETWORK = "checking the network";

export function isConnected({ leader, tx }: Run, nodeId: string): boolean {
  return tx.nodes.get(nodeId)?.status.state === NodeStatus_State.READY && leader.hasSession(nodeId);
}

/** Why restarting this node now would endanger the quorum or leave it locked. */
export function restartBlocker(run: Run, nodeId: string): string | undefined {
  const { leader, tx } = run;
  const members = leader.members();
  const node = tx.nodes.get(nodeId);
  if (node?.role !== node?.spec.role) return "its role is changing";
  if (node?.host?.needsUnlock === true) return "it would wait for its unlock key";
  if (!members.some((member) => member.nodeId === nodeId)) return undefined;
  for (const other of members.filter((member) => member.nodeId !== nodeId)) {
    const name = `manager ${nodeNameOf(tx.nodes, other.nodeId)}`;
    const fault = voterFault(healthOf(other));
    if (fault === "unreachable" || !isConnected(run, other.nodeId)) return `${name} is unreachable`;
    if (fault === "disk-full") return `the disk of ${name} is full`;
    if (other.isLearner || !other.isCaughtUp) return `${name} has not caught up`;
  }
  return undefined;
}

/** Records the baseline, gives the order and sets the step to RESTARTING. Otherwise returns what it waits for. */
export function beginRestart(
  run: Run,
  step: MaintenanceStep,
  order: Partial<HostOrder>,
  tasks: readonly NodeBaseline_Task[] = [],
): string | undefined {
  const { leader, tx } = run;
  const blocker = isConnected(run, step.nodeId) ? restartBlocker(run, step.nodeId) : "it is not connected";
  if (blocker !== undefined) return blocker;
  const network = leader.networkProblems(step);
  if (network === undefined) return CHECKING_NETWORK;
  const problemKeys = [...network, ...leader.problems(step.nodeId)].map(({ key }) => key);
  setStep(tx, step, Step.RESTARTING);
  patchStep(tx, step, { baseline: { atMs: tx.atMs, tasks, problemKeys } });
  setOrder(tx, step.nodeId, order);
  return undefined;
}

/**
 * Returns what a restarted node still lacks, or undefined once it has been healthy for `monitorMs` under this leader.
 * `unmet` is a condition of the caller's own.
 */
export function judge(run: Run, step: MaintenanceStep, monitorMs: number, unmet?: string): string | undefined {
  const problem = healthProblem(run, step) ?? unmet;
  const healthyMs = run.leader.healthyForMs(step, problem === undefined);
  if (problem !== undefined) return problem;
  if (healthyMs < monitorMs) return "monitoring its health";
  const network = run.leader.networkProblems(step);
  // The previous finding stays visible while the check repeats.
  return network === undefined ? step.message || CHECKING_NETWORK : firstNew(step, network);
}

export function healthProblem(run: Run, step: MaintenanceStep): string | undefined {
  const { leader, tx } = run;
  if (!isConnected(run, step.nodeId)) return "it is not connected";
  if (progressOf(tx, tx.nodes.get(step.nodeId)) !== Progress.VERIFIED) return "it has not started a test container";
  const member = leader.members().find(({ nodeId }) => nodeId === step.nodeId);
  if (member?.isDiskFull === true) return "its disk is full";
  if (member !== undefined && !isReadyToVote(member)) return "its manager has not caught up";
  return firstNew(step, leader.problems(step.nodeId));
}

function firstNew({ baseline }: MaintenanceStep, problems: readonly Problem[]): string | undefined {
  return problems.find(({ key }) => baseline?.problemKeys.includes(key) !== true)?.text;
}
