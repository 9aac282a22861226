// The list of nodes.

import "./nodes.css";
import type { VNode } from "preact";
import { type NodeRow, roleText } from "../../../api/nodes.ts";
import { RESOURCES, UsageMeter, useClusterUsage } from "../../charts/usage-meters.tsx";
import { useView } from "../../connection/calls.ts";
import { Link, pathOf, useQuery } from "../../router.tsx";
import { Filter, Search, matches } from "../../ui/filters.tsx";
import { Card, Page } from "../../ui/layout.tsx";
import { Loaded, NoMatch } from "../../ui/states.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { AttentionList } from "../overview/attention.tsx";
import { NodeBadges, useNodeHealth, withHealth } from "./node-state.tsx";

export function NodesPage(): VNode {
  const view = useView("nodes", {});
  const health = useNodeHealth();
  const usage = useClusterUsage();
  const [[query], [role], [state]] = [useQuery("q"), useQuery("role"), useQuery("state")];
  const isShown = (node: NodeRow): boolean =>
    ["", node.role].includes(role) &&
    ["", node.status.tone === "ok" ? "ready" : "not-ready", node.availability].includes(state) &&
    matches(query, [node.name, node.address, node.version, ...node.labels, ...(query === node.id ? [node.id] : [])]);
  const columns: readonly Column<NodeRow>[] = [
    { title: "Node", cell: ({ id, name }) => <Link to={pathOf("nodes", id)}>{name}</Link> },
    {
      title: "State",
      cell: (node) => (
        <>
          <NodeBadges node={node} />
          {node.reason !== "" && <div class="muted">{node.reason}</div>}
        </>
      ),
    },
    { title: "Role", class: "nowrap", cell: (node) => roleText(node, health) },
    { title: "Address", class: "nowrap", cell: ({ address }) => address },
    { title: "Version", class: "nowrap", cell: ({ version }) => version },
    { title: "Tasks", class: "number", cell: ({ runningTasks }) => runningTasks },
    ...RESOURCES.map((resource): Column<NodeRow> => ({
      title: resource.name,
      cell: ({ id }) => (
        <div class="node-cell">
          <UsageMeter resource={resource} usage={usage?.nodes[id]} isLoading={usage === undefined} />
        </div>
      ),
    })),
  ];
  return (
    <Page title="Nodes">
      {typeof health === "object" && health.attention.length > 0 && (
        <Card title="Needs attention" isFlush>
          <AttentionList items={health.attention} />
        </Card>
      )}
      <div class="toolbar">
        <Search label="Search by name, address or label" />
        <Filter
          name="role"
          label="Role"
          options={[
            ["", "All roles"],
            ["manager", "Managers"],
            ["worker", "Workers"],
          ]}
        />
        <Filter
          name="state"
          label="State"
          options={[
            ["", "All states"],
            ["ready", "Ready"],
            ["not-ready", "Not ready"],
            ["pause", "Paused"],
            ["drain", "Drained"],
          ]}
        />
      </div>
      <Loaded view={view}>
        {(nodes) => (
          <Card isFlush>
            <Table
              label="Nodes"
              columns={columns}
              rows={nodes.map((node) => withHealth(node, health)).filter(isShown)}
              keyOf={({ id }) => id}
              empty={<NoMatch title="No node matches" />}
            />
          </Card>
        )}
      </Loaded>
    </Page>
  );
}
