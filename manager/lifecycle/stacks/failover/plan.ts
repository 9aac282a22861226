// Checks that each group of a stack with x-tsswarm.failover has a node to run on and one to fail over to, and plans the
// moves that bring its volumes onto one node.

import { isSwarmError, preconditionError } from "../../../../proto/base/errors.ts";
import { shortList } from "../../../../proto/base/text.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import type { GatheringMove } from "../../../../proto/gen/stack-failover.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedServiceSpec, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { meetsPlacement } from "../../../../proto/model/service/placement.ts";
import { volumesText } from "../../../../proto/model/volume/move.ts";
import { FAILOVER_SETTING } from "../../../../proto/model/volume/stack-failover.ts";
import type { NodeQueryDeps } from "../../../mechanisms/calls/query-nodes.ts";
import { hasBtrfs } from "../../../mechanisms/placement/filters.ts";
import { copyOn } from "../../../mechanisms/volumes/copies.ts";
import { checkMove } from "../../../mechanisms/volumes/moves/check.ts";
import { type MoveGroup, groupsOn } from "../../../mechanisms/volumes/moves/group.ts";
import { type ServiceSlot, needsTask } from "../../../mechanisms/volumes/placement/slots.ts";
import { belongsTo } from "../../services/ownership/stack-members.ts";
import type { Draft } from "../plan/draft.ts";
import { groupsOf, hasFailover, homesOf, namesOf, whyFull } from "../plan/groups.ts";
import { costNotes, measure } from "./cost.ts";
import { equalValues } from "../../../../proto/base/equal.ts";
import { failsOver } from "../../../../proto/model/volume/sized.ts";

const REASONS_MAX = 3;

interface PlanOptions {
  /** Whether the user sees the notes. Those about cost need the nodes to measure their volumes. */
  readonly isShown: boolean;
  readonly isDryRun: boolean;
  /** The deploy also replaces data, on the nodes that it has now. */
  readonly replacesData: boolean;
  readonly signal: AbortSignal;
}

/** Call this after all steps are simulated. Throws FailedPrecondition. */
export async function planFailover(
  deps: NodeQueryDeps,
  draft: Draft,
  { isDryRun, isShown, replacesData, signal }: PlanOptions,
): Promise<readonly GatheringMove[]> {
  const { real, stack, view, warnings } = draft;
  const groups = draft.rejected.size > 0 ? [] : groupsOf(draft).filter(hasFailover);
  const slots = groups.flat().filter(({ service }) => belongsTo(service.spec, stack));
  const isNew = slots.some(({ service }) => real.services.get(service.id)?.spec.failover === undefined);
  const homes = groups.flatMap((group) => homesOf(view, group));
  const showsCost = isShown && groups.length > 0 && (isDryRun || isNew || hasNewVolumes(draft, slots));
  const isApart = groups.some((group) => new Set(homesOf(view, group).map(({ nodeId }) => nodeId)).size > 1);
  const sizes =
    isShown && (showsCost || isApart) ? await measure(deps, { view, homes }, signal) : new Map<string, number>();
  const moves = groups.flatMap((group) => {
    const nodes = nodesFor(draft, group);
    const own = homesOf(view, group);
    if (own.every(({ nodeId }) => nodeId === own[0]?.nodeId)) return [];
    if (replacesData) reject(group, "their volumes are on different nodes: first deploy without replacing data");
    const { parts, target } = gathering(draft, { group, homes: own, nodes, sizes });
    return parts.map(({ source, volumes }) => {
      const text = `${volumesText(volumes)} will move from ${nodeName(source)} to ${nodeName(target)}`;
      warnings.push(
        asWarning("volumes-gathered", `${text} to join the stack's others, which stops their tasks briefly`),
      );
      return { volume: volumes[0] ?? "", fromNodeId: source.id, toNodeId: target.id, moveId: "" };
    });
  });
  if (showsCost) warnings.push(...costNotes(view, slots, sizes));
  return moves;
}

function hasNewVolumes({ real }: Draft, slots: readonly ServiceSlot[]): boolean {
  return slots.some(({ service: { id, spec } }) => {
    const had = real.services.get(id)?.spec.task.container.mounts ?? [];
    return spec.task.container.mounts.some(
      (mount) => failsOver(mount) && !had.some((each) => each.source === mount.source),
    );
  });
}

/** The nodes that could run the whole group. A group that the deploy leaves as it is may have too few. */
function nodesFor({ real, view }: Draft, group: readonly ServiceSlot[]): readonly NormalizedNode[] {
  const all = view.nodes.all();
  const allowed = all.filter((node) => group.every(({ service }) => meetsPlacement(node, service.spec.task.placement)));
  const capable = allowed.filter(hasBtrfs);
  const running = group.filter((each) => needsTask(view, each));
  const nodes = capable.filter((node) => whyFull(node, running) === undefined);
  const isSettled = group.every(({ service: { id, spec } }) => {
    const before = real.services.get(id)?.spec;
    return before?.failover !== undefined && equalValues(needsOf(before), needsOf(spec));
  });
  if (nodes.length >= 2 || isSettled) return nodes;
  const only = (some: readonly NormalizedNode[]): string => (some[0] ? `only ${nodeName(some[0])}` : "no node");
  if (allowed.length < 2)
    reject(group, `${only(allowed)} meets all their constraints and platforms: relax those, or add nodes`);
  if (capable.length < 2) reject(group, `${only(capable)} of theirs has btrfs: install btrfs-progs on the others`);
  const full = capable.map((node) => whyFull(node, running)).find((reason) => reason !== undefined);
  return reject(group, nodes.length === 0 ? (full ?? "") : `${only(nodes)} is large enough: lower their reservations`);
}

function needsOf({ mode, task: { placement, reservations } }: NormalizedServiceSpec): object {
  return { mode, reservations, constraints: placement.constraints, platforms: placement.platforms };
}

interface Apart {
  readonly group: readonly ServiceSlot[];
  readonly homes: readonly NormalizedVolumeCopy[];
  readonly nodes: readonly NormalizedNode[];
  readonly sizes: ReadonlyMap<string, number>;
}

/** Prefers the node that leaves the least to copy. The moves run before the services change, under their old rules. */
function gathering(
  { real, stack }: Draft,
  { group, homes, nodes, sizes }: Apart,
): { readonly target: NormalizedNode; readonly parts: readonly MoveGroup[] } {
  const bytesOn = ({ id }: NormalizedNode): number =>
    homes.reduce((sum, copy) => sum + (copy.nodeId === id ? 1 + (sizes.get(copy.id) ?? 0) : 0), 0);
  const mounts = group.flatMap(({ service: { spec } }) => (belongsTo(spec, stack) ? spec.task.container.mounts : []));
  // The stack may have declared a volume that was created without it.
  const isForeign = ({ name, stack: owner = stack }: NormalizedVolumeCopy): boolean =>
    owner !== stack && (owner !== "" || !mounts.some((mount) => mount.source === name && failsOver(mount)));
  const reasons = new Set<string>();
  for (const target of nodes.toSorted((a, b) => bytesOn(b) - bytesOn(a) || (a.id < b.id ? -1 : 1))) {
    try {
      const parts: MoveGroup[] = [];
      for (const { hostname, name, nodeId } of homes.filter((copy) => copy.nodeId !== target.id)) {
        if (parts.some(({ source, volumes }) => source.id === nodeId && volumes.includes(name))) continue;
        const source = real.nodes.get(nodeId);
        if (source === undefined) throw preconditionError(`volume ${name} is on ${hostname}, which was removed`);
        const part = groupsOn(real, source)([name]);
        const foreign = part.volumes.map((each) => copyOn(real, source, each)).find(isForeign);
        if (foreign !== undefined)
          throw preconditionError(
            `volume ${foreign.name} is not the stack's own, so only "tsswarm volume move" moves it`,
          );
        checkMove(real, { group: part, name, target });
        parts.push(part);
      }
      return { target, parts };
    } catch (error) {
      if (!isSwarmError(error)) throw error;
      reasons.add(error.message);
    }
  }
  const detail = shortList([...reasons], REASONS_MAX);
  return reject(group, `their volumes are on different nodes, and must move before the services change: ${detail}`);
}

function reject(group: readonly ServiceSlot[], problem: string): never {
  throw preconditionError(
    `${FAILOVER_SETTING} needs one node for all tasks of ${namesOf(group)} and another to fail over to, but ${problem}`,
  );
}
