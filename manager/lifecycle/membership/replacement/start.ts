// Notices a missing manager, and starts a replacement once it has been missing for long enough. Pure.

import { ManagerReplacement, type ManagerVacancy } from "../../../../proto/gen/managers.ts";
import { NodeRole } from "../../../../proto/gen/specs.ts";
import { replaceAfterMsOf } from "../../../../proto/model/manager-policy.ts";
import { nodeName, nodeNameOf } from "../../../../proto/model/node.ts";
import { isReadyToVote } from "../../../persistence/replication/membership-view.ts";
import { strandedWarnings } from "../../nodes/stranded.ts";
import { type Choice, chooseCandidate, withRole } from "./candidates.ts";
import { type Situation, type Step, isDead, isLocked, obstacleOf, blockersIn } from "./step.ts";

/**
 * The least time between two replacements. Failed ones count too, because each gives another node the cluster's keys.
 */
const INTERVAL_MS = 3_600_000;
const WARNINGS_MAX = 2;
const { MANAGER, WORKER } = NodeRole;

export function startReplacement(situation: Situation): Step {
  const { cluster, now, view } = situation;
  const { managers: policy } = cluster.spec;
  // A restart makes a manager seem dead, so the delay starts again after an upgrade or a reboot.
  const isRestarting = blockersIn(situation).some(({ kind }) => kind === "upgrade" || kind === "reboot");
  const vacancy = isRestarting ? undefined : vacancyOf(situation);
  if (policy === undefined || vacancy === undefined || now < vacancy.sinceAtMs + replaceAfterMsOf(policy))
    return { status: { vacancy } };
  const choice = choose(situation, vacancy);
  if (choice.kind === "undecided") return {};
  if (choice.kind === "none") return { status: { vacancy: { ...vacancy, problem: choice.problem } } };
  const old = view.nodes.get(vacancy.nodeId);
  const after = [withRole(choice.node, MANAGER), ...(old === undefined ? [] : [withRole(old, WORKER)])];
  const replacement = {
    ...ManagerReplacement.create(),
    oldNodeId: vacancy.nodeId,
    oldNodeName: vacancy.nodeName,
    newNodeId: choice.node.id,
    newNodeName: nodeName(choice.node),
    startedAtMs: now,
    promotedByUser: choice.node.spec.role === MANAGER,
    warnings: strandedWarnings(view, new Map(after.map((node) => [node.id, node])), now).slice(0, WARNINGS_MAX),
  };
  return { status: { vacancy: undefined, replacement }, promoteId: choice.node.id };
}

function vacancyOf(situation: Situation): ManagerVacancy | undefined {
  const { cluster, members, now, status, view } = situation;
  const voters = members.filter(({ isLearner }) => !isLearner);
  const deadIds = voters.filter((voter) => isDead(view, voter)).map(({ nodeId }) => nodeId);
  if (voters.length - deadIds.length >= (cluster.spec.managers?.count ?? 0)) return undefined;
  const unlockedIds = deadIds.filter((id) => !isLocked(situation, id));
  const nodeId = unlockedIds.find((id) => id === status.vacancy?.nodeId) ?? unlockedIds[0] ?? deadIds[0] ?? "";
  const locked = isLocked(situation, nodeId);
  const sinceAtMs =
    status.vacancy?.nodeId === nodeId && status.vacancy.locked === locked ? status.vacancy.sinceAtMs : now;
  return { nodeId, nodeName: nodeNameOf(view.nodes, nodeId), sinceAtMs, locked, problem: "" };
}

function choose(situation: Situation, vacancy: ManagerVacancy): Choice {
  const { members, now, status, view } = situation;
  const obstacle = obstacleOf(situation, vacancy.nodeId);
  if (obstacle !== undefined) return { kind: "none", problem: obstacle };
  if (now < (status.replacement?.startedAtMs ?? -Infinity) + INTERVAL_MS)
    return {
      kind: "none",
      problem: "the last replacement began less than an hour ago: wait, or run `tsswarm node promote`",
    };
  const voterIds = members.filter(({ isLearner }) => !isLearner).map(({ nodeId }) => nodeId);
  const node = view.nodes
    .all()
    .find(({ id, role, spec }) => (spec.role === MANAGER ? !voterIds.includes(id) : role === MANAGER));
  if (node === undefined) return chooseCandidate(situation);
  if (node.spec.role === MANAGER && members.some((member) => member.nodeId === node.id && isReadyToVote(member)))
    return { kind: "node", node };
  return { kind: "none", problem: `the role of ${nodeName(node)} is still changing: check its daemon's log` };
}
