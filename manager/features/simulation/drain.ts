// Predicts what a drain would do to the tasks of nodes, for `node drain --plan` and drain warnings. Writes nothing.

import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import type { PlanDrainRequest, PlanServiceResponse } from "../../../proto/gen/control.ts";
import { NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import { Impact_Outcome } from "../../../proto/gen/whatif.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { DRAINED_NODES_MAX } from "../../../proto/model/service/move-plan.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { slotKey } from "../../persistence/store/slot-name.ts";
import type { Store } from "../../persistence/store/store.ts";
import { drainWarnings } from "../../mechanisms/volumes/warnings.ts";
import type { MemberInfo } from "../../lifecycle/nodes/members.ts";
import { findNode } from "../../lifecycle/nodes/nodes.ts";
import type { NodeQueryDeps } from "../../mechanisms/calls/query-nodes.ts";
import { quorumImpact } from "../../lifecycle/nodes/quorum.ts";
import { strandedWarnings } from "../../lifecycle/nodes/stranded.ts";
import { planDrainMoves, plannedVolumes, stuckVolumes } from "../../lifecycle/volumes/plan-moves.ts";
import { plannedTasks } from "./planned-tasks.ts";
import { checkNumber } from "../../mechanisms/validation/fields.ts";
import { type SimulationDeps, simulateDrain } from "./dry-run.ts";

const WARNINGS_MAX = 200;

export interface PlanDrainDeps extends NodeQueryDeps, SimulationDeps {
  readonly store: Store;
  readonly members: () => readonly MemberInfo[];
}

/** Throws NotFound for an unknown node. */
export async function planDrain(
  deps: PlanDrainDeps,
  { force, moveVolumes = false, refs, warningsOnly }: PlanDrainRequest,
  { signal }: CallContext,
): Promise<PlanServiceResponse> {
  const { store } = deps;
  checkNumber({ path: "the number of nodes", value: refs.length }, { min: 1, max: DRAINED_NODES_MAX });
  const view = store.view();
  const nodes = [...new Set(refs.map((ref) => findNode(view, ref)))];
  const drained = nodes.map((node) => ({
    ...node,
    spec: {
      ...node.spec,
      availability: NodeSpec_Availability.DRAIN,
      drainForce: force,
      drainMovesVolumes: moveVolumes || node.spec.drainMovesVolumes,
    },
  }));
  const warnings = moveVolumes ? [] : drained.flatMap((node) => drainWarnings(view, node)).slice(0, WARNINGS_MAX);
  // Only a request for warnings gets these, because a full plan shows the stranded tasks in its rows.
  if (warningsOnly && !moveVolumes)
    warnings.push(...strandedWarnings(view, new Map(drained.map((node) => [node.id, node])), deps.clock.now()));
  if (warningsOnly)
    return {
      differences: [],
      tasks: [],
      warnings,
      ...(moveVolumes && { moves: { volumes: stuckVolumes(view, drained) } }),
    };
  warnings.unshift(...quorumWarnings(deps.members(), nodes));
  const present = nodes
    .flatMap(({ id }) => view.tasks.byNode(id))
    .filter(
      ({ desiredState, status }) =>
        wantsToRun(desiredState) && status.state >= TaskState.ASSIGNED && !isTerminal(status.state),
    );
  const slots = new Set(present.map(slotKey));
  const outcome = await simulateDrain({ ...deps, view }, drained, signal);
  const future = outcome.tasks.filter((task) => slots.has(slotKey(task)));
  const flags = `${force ? " --force" : ""}${moveVolumes ? " --move-volumes" : ""}`;
  const differences = nodes.map((node) => `~ node ${nodeName(node)}: drain${flags}`);
  const tasks = plannedTasks({ present, future }, () => true);
  if (!moveVolumes) return { differences, tasks, warnings };
  const moves = planDrainMoves(view, nodes, outcome.moves);
  const volumes = await plannedVolumes(deps, moves, signal);
  return { differences, tasks, warnings, moves: { volumes } };
}

/** A drained manager still votes, but a drain usually precedes a shutdown. */
function quorumWarnings(members: readonly MemberInfo[], nodes: readonly NormalizedNode[]): readonly WarningText[] {
  const managers = nodes.filter(({ id }) => members.some(({ nodeId }) => nodeId === id));
  const impact = quorumImpact(
    members,
    managers.map(({ id }) => id),
  );
  if (impact === undefined) return [];
  const effect = impact.outcome === Impact_Outcome.LOST ? "loses" : "keeps";
  return [
    asWarning(
      "quorum",
      `if you also stop ${managers.map(nodeName).join(", ")}, the cluster ${effect} its quorum: ${impact.detail}`,
    ),
  ];
}
