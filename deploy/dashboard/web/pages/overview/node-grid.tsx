// The nodes as cards with their tasks as tiles. A card renders again only if its own data changed.

import type { VNode } from "preact";
import { useMemo } from "preact/hooks";
import type { Tone } from "../../../api/common.ts";
import { type NodeRow, roleText } from "../../../api/nodes.ts";
import type { Overview, Tiles } from "../../../api/overview.ts";
import type { ClusterUsage } from "../../../api/usage.ts";
import { countText } from "../../charts/format.ts";
import { UsageMeters } from "../../charts/usage-meters.tsx";
import { Link, pathOf, usePastTime } from "../../router.tsx";
import { Icon } from "../../ui/icon.tsx";
import { type Health, NodeBadges } from "../nodes/node-state.tsx";
import { byText } from "../../../api/order.ts";

/** If a node has more tiles, all tiles show their names only as tooltips. */
const NAMED_TILES_MAX = 18;
const LEGEND: readonly (readonly [Tone, string])[] = [
  ["ok", "Running"],
  ["busy", "Starting"],
  ["warning", "Blocked"],
  ["error", "Failing"],
  ["neutral", "Stopping or unknown"],
];

export interface NodeGridProps {
  readonly nodes: readonly NodeRow[];
  readonly tiles: Overview["tiles"];
  readonly health: Health;
  readonly usage: ClusterUsage | undefined;
}

export function NodeGrid({ health, nodes, tiles, usage }: NodeGridProps): VNode {
  const isDense = nodes.some(({ id }) => countOf(tiles[id]) > NAMED_TILES_MAX);
  const unplaced = tiles[""];
  return (
    <section class="rows" aria-label="Nodes">
      <header class="overview-heading">
        <h2>Nodes</h2>
        <ul class="overview-legend" aria-label="Legend">
          {LEGEND.map(([tone, text]) => (
            <li key={tone} class={`tone-${tone}`}>
              <Icon name={tone} />
              {text}
            </li>
          ))}
        </ul>
      </header>
      <div class="overview-nodes">
        {nodes.map((node) => (
          <NodeCard
            key={node.id}
            node={node}
            role={roleText(node, health)}
            tiles={tiles[node.id]}
            usage={usage}
            isDense={isDense}
          />
        ))}
      </div>
      {unplaced !== undefined && countOf(unplaced) > 0 && (
        <section class="overview-unplaced" aria-label="Waiting for a node">
          <h3>Waiting for a node</h3>
          <TileList tiles={unplaced} isDense={countOf(unplaced) > NAMED_TILES_MAX} morePath="/services" />
        </section>
      )}
    </section>
  );
}

function countOf(tiles: Tiles | undefined): number {
  return tiles === undefined ? 0 : Object.keys(tiles.shown).length + tiles.omitted;
}

interface NodeCardProps {
  readonly node: NodeRow;
  readonly role: string;
  readonly tiles: Tiles | undefined;
  readonly usage: ClusterUsage | undefined;
  readonly isDense: boolean;
}

function NodeCard({ isDense, node, role, tiles, usage }: NodeCardProps): VNode {
  const [own, isLoading, atMs] = [usage?.nodes[node.id], usage === undefined, usePastTime()];
  const path = pathOf("nodes", node.id);
  return useMemo(
    () => (
      <article class={`card overview-node tone-${node.status.tone}`} aria-label={node.name}>
        <header>
          <div>
            <h3>
              <Link to={path}>{node.name}</Link>
            </h3>
            <span class="muted">
              {role} · {countText(node.runningTasks, "task")}
            </span>
          </div>
          <NodeBadges node={node} />
        </header>
        {node.reason !== "" && <p class="overview-reason">{node.reason}</p>}
        <UsageMeters usage={node.status.tone === "error" ? undefined : own} isLoading={isLoading} />
        {tiles !== undefined && countOf(tiles) > 0 && <TileList tiles={tiles} isDense={isDense} morePath={path} />}
      </article>
    ),
    [node, role, tiles, own, isLoading, isDense, atMs],
  );
}

/** Tiles are not tab stops. The keyboard reaches the same tasks through the page of their node or service. */
function TileList({
  isDense,
  morePath,
  tiles,
}: {
  readonly tiles: Tiles;
  readonly isDense: boolean;
  readonly morePath: string;
}): VNode {
  const atMs = usePastTime();
  return useMemo(
    () => (
      <div class={isDense ? "overview-tiles overview-dense" : "overview-tiles"}>
        {Object.entries(tiles.shown)
          .sort(([, [a]], [, [b]]) => byText(a, b))
          .map(([id, [name, tone, label]]) => (
            <Link
              key={id}
              to={pathOf("tasks", id)}
              class={`overview-tile tone-${tone}`}
              title={`${name}: ${label}`}
              aria-label={`${name}: ${label}`}
              tabIndex={-1}
            >
              <Icon name={tone} />
              {!isDense && <span>{name}</span>}
            </Link>
          ))}
        {tiles.omitted > 0 && (
          <Link to={morePath} class="overview-more" tabIndex={-1}>
            +{tiles.omitted.toLocaleString("en")} more
          </Link>
        )}
      </div>
    ),
    [tiles, isDense, morePath, atMs],
  );
}
