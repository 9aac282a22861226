// Predicts volume moves for `volume move --plan` and `node drain --move-volumes --plan`. Writes nothing.

import { PlannedVolume } from "../../../proto/gen/volume-moves.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { isMoveActive } from "../../../proto/model/volume/move.ts";
import type { NormalizedVolumeMove } from "../../../proto/model/volume/objects.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { type MoveGroup, servicesOf } from "../../mechanisms/volumes/moves/group.ts";
import { whyStuck } from "../../mechanisms/volumes/moves/source.ts";
import { OPEN_MOVES_MAX, homeGroupsOn } from "../../mechanisms/volumes/moves/start.ts";
import { type NodeQueryDeps, queryEach } from "../../mechanisms/calls/query-nodes.ts";
import { measureVolumes } from "../../mechanisms/calls/measure-volumes.ts";

export interface PlannedMove {
  readonly group: MoveGroup;
  /** The node, or why there is none. */
  readonly target: NormalizedNode | string;
}

export function planDrainMoves(
  view: ReadTx,
  nodes: readonly NormalizedNode[],
  simulated: readonly NormalizedVolumeMove[],
): readonly PlannedMove[] {
  const groups = nodes.flatMap((node) => homeGroupsOn(view, node)).slice(0, OPEN_MOVES_MAX);
  return groups.map((group) => {
    const move = simulated.findLast(
      ({ sourceNodeId, volumes }) =>
        sourceNodeId === group.source.id && volumes.some((name) => group.volumes.includes(name)),
    );
    const target = move?.error || view.nodes.get(move?.targetNodeId ?? "");
    return { group, target: target ?? "it gets a node once other moves have finished" };
  });
}

/** The first volume of each group that cannot leave these nodes, whatever the target. */
export function stuckVolumes(view: ReadTx, nodes: readonly NormalizedNode[]): readonly PlannedVolume[] {
  const groups = nodes.flatMap((node) => {
    const moving = view.volumeMoves.bySource(node.id).flatMap((move) => (isMoveActive(move) ? move.volumes : []));
    return homeGroupsOn(view, node, moving);
  });
  return groups.slice(0, OPEN_MOVES_MAX).flatMap((group) => {
    const error = whyStuck(view, group);
    const volume = {
      name: group.volumes[0] ?? "",
      sourceHostname: nodeName(group.source),
      services: servicesOf(group),
    };
    return error === undefined ? [] : [PlannedVolume.create({ ...volume, error })];
  });
}

/** Asks the sources for the sizes. A size is absent if its node does not respond in time. */
export async function plannedVolumes(
  deps: NodeQueryDeps,
  moves: readonly PlannedMove[],
  signal: AbortSignal,
): Promise<readonly PlannedVolume[]> {
  const bySource = [...Map.groupBy(moves, ({ group }) => group.source)];
  const rows = queryEach(bySource, async ([node, own]) => {
    const sizes = await measureVolumes(deps, { node, names: own.flatMap(({ group }) => group.volumes) }, signal);
    return own.flatMap(({ group, target }) =>
      group.volumes.map((name) => ({
        name,
        sourceHostname: nodeName(node),
        targetHostname: typeof target === "string" ? "" : nodeName(target),
        sizeBytes: sizes.get(name),
        services: servicesOf({ ...group, members: group.members.filter(({ names }) => names.includes(name)) }),
        error: typeof target === "string" ? target : "",
      })),
    );
  });
  return (await Array.fromAsync(rows)).flat().sort((a, b) => (a.name < b.name ? -1 : 1));
}
