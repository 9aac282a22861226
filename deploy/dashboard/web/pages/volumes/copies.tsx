// The copies of a volume on the nodes.

import type { VNode } from "preact";
import type { Tone } from "../../../api/common.ts";
import type { CopyRow, VolumeRow } from "../../../api/volumes.ts";
import { Link, pathOf } from "../../router.tsx";
import { Card } from "../../ui/layout.tsx";
import { Badge } from "../../ui/status.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { type Sizes, measuredSize } from "./common.tsx";

const STATUSES = new Map<string, readonly [tone: Tone, label: string, meaning: string]>([
  ["home", ["ok", "Home", "The data is here, so its tasks return to this node."]],
  ["stale", ["warning", "Stale", 'An old copy that no task starts on. "tsswarm volume use" switches to it.']],
  ["missing", ["error", "Missing", "The directory has disappeared, so tasks are rejected. Is its disk mounted?"]],
  ["node down", ["error", "Node down", "Shown as last reported. The data is out of reach until the node returns."]],
  ["node removed", ["error", "Node removed", "Shown as last reported. The node has left the cluster with this data."]],
  ["shared", ["neutral", "Shared", "On shared storage, so its tasks can run on any node."]],
  ["local", ["neutral", "Local", "On this node only, and no service is tied to it."]],
  ["replica", ["neutral", "Replica", "Refreshed from the home. A failover switches to it."]],
  ["moving", ["busy", "Moving", "It is being moved to another node."]],
  ["activating", ["busy", "Activating", "It has become the home, and its node has yet to confirm that."]],
  ["locked", ["error", "Locked", "A move stopped all writes, and its outcome is unknown."]],
  ["diverged", ["warning", "Diverged", "Another copy replaced it, and it may have changes that the other lacks."]],
]);

const COLUMNS: readonly Column<CopyRow>[] = [
  { title: "Node", cell: (copy) => <NodeLink {...copy} /> },
  {
    title: "Status",
    cell: ({ status }) => (
      <Badge tone={STATUSES.get(status)?.[0] ?? "neutral"} label={STATUSES.get(status)?.[1] ?? status} />
    ),
  },
  {
    title: "Meaning",
    cell: ({ homeOf, status }) => (
      <span class="muted">
        {STATUSES.get(status)?.[2]} {homeOf.length > 0 && `Home of ${homeOf.join(", ")}.`}
      </span>
    ),
  },
];

export function Copies({ sizes, volume }: { readonly volume: VolumeRow; readonly sizes: Sizes }): VNode {
  const size: Column<CopyRow> = {
    title: "Size",
    class: "number",
    cell: (copy) => measuredSize(sizes, volume.name, [copy]) ?? "Unknown",
  };
  const columns = sizes.value === undefined ? COLUMNS : [...COLUMNS, size];
  return (
    <Card title="Copies" isFlush>
      <Table label="Copies" columns={columns} rows={volume.copies} keyOf={({ nodeId }) => nodeId} empty={null} />
    </Card>
  );
}

export function NodeLink({ node, nodeId, status }: CopyRow): VNode {
  return status === "node removed" ? <span>{node}</span> : <Link to={pathOf("nodes", nodeId)}>{node}</Link>;
}
