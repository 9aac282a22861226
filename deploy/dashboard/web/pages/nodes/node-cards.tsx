// The cards of a node's page.

import type { VNode } from "preact";
import type { NodeDetails, NodeVolumes, Reservation } from "../../../api/nodes.ts";
import { bytesText, countText, numberText } from "../../charts/format.ts";
import { RESOURCES, UsageMeter, useClusterUsage } from "../../charts/usage-meters.tsx";
import { useView } from "../../connection/calls.ts";
import { Link, pathOf } from "../../router.tsx";
import { Card, Properties } from "../../ui/layout.tsx";
import { Empty, Loaded } from "../../ui/states.tsx";
import { Meter } from "../../ui/status.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { TASK_COLUMNS } from "../../ui/task-table.tsx";
import { Time, timeText } from "../../ui/time.tsx";
import { Tags } from "../resources/lists.tsx";

const AVAILABILITIES: Readonly<Record<string, string>> = {
  active: "Active",
  pause: "Paused: it gets no new tasks",
  drain: "Drained: its tasks move to other nodes",
};

export function DetailsCard({ node, role }: { readonly node: NodeDetails; readonly role: string }): VNode {
  return (
    <Card title="Details">
      <Properties
        items={[
          [
            "ID",
            <span key="id" class="mono">
              {node.id}
            </span>,
          ],
          ["Role", role],
          ["Availability", AVAILABILITIES[node.availability]],
          ["Address", node.address],
          ["Manager address", node.managerAddress],
          ["Data path", node.dataPathAddress],
          ["Version", node.version],
          ["Platform", node.platform],
          ["Kernel", node.kernel],
          ["WireGuard", node.wireguard],
          ["Labels", node.labels.length > 0 && <Tags texts={node.labels} />],
          ["Engine labels", node.engineLabels.length > 0 && <Tags texts={node.engineLabels} />],
          ["Resources", node.genericResources.length > 0 && <Tags texts={node.genericResources} />],
          ["Joined", <Time key="joined" atMs={node.joinedAtMs} />],
          ["Certificate", node.certExpiresAtMs === 0 ? "" : `Valid until ${timeText(node.certExpiresAtMs)}`],
        ]}
      />
    </Card>
  );
}

export function CapacityCard({ node }: { readonly node: NodeDetails }): VNode {
  const usage = useClusterUsage();
  const reservation = (name: string, { reserved, total }: Reservation, amounts: string): VNode => (
    <div class="usage-meter">
      <span class="usage-name">{name}</span>
      <strong>{Math.round((reserved / total || 0) * 100)}%</strong>
      <Meter label={`${name} reserved`} share={reserved / total} tone="neutral" />
      <span class="usage-amounts">{amounts}</span>
    </div>
  );
  const { memoryBytes, nanoCpus } = node;
  return (
    <Card title="Capacity">
      <div class="node-capacity">
        <h3>In use</h3>
        {RESOURCES.map((resource) => (
          <UsageMeter
            key={resource.name}
            resource={resource}
            usage={usage?.nodes[node.id]}
            isLoading={usage === undefined}
            isDetailed
          />
        ))}
        <h3>Reserved by tasks</h3>
        {reservation(
          "CPU",
          nanoCpus,
          `${numberText(nanoCpus.reserved / 1e9)} of ${numberText(nanoCpus.total / 1e9)} CPUs`,
        )}
        {reservation("Memory", memoryBytes, `${bytesText(memoryBytes.reserved)} of ${bytesText(memoryBytes.total)}`)}
      </div>
    </Card>
  );
}

export function TasksCard({ node }: { readonly node: NodeDetails }): VNode {
  const { error, image, name, since, status } = TASK_COLUMNS;
  return (
    <Card title="Tasks" actions={<span class="muted">{node.runningTasks} running</span>} isFlush>
      <Table
        label="Tasks"
        columns={[name, status, image, since, error]}
        rows={node.tasks}
        keyOf={({ id }) => id}
        empty={<Empty icon="service" title="No tasks on this node" />}
      />
      {node.omittedTasks > 0 && <p class="table-more">{countText(node.omittedTasks, "more task")} not shown</p>}
    </Card>
  );
}

const VOLUME_COLUMNS: readonly Column<NodeVolumes["volumes"][number]>[] = [
  { title: "Volume", cell: ({ name }) => <Link to={pathOf("volumes", name)}>{name}</Link> },
  { title: "Status", cell: ({ status }) => status },
  {
    title: "Used by",
    cell: ({ users }) =>
      users.length > 0 && (
        <span class="node-tags">
          {users.map((user) => (
            <Link key={user} to={pathOf("services", user)}>
              {user}
            </Link>
          ))}
        </span>
      ),
  },
];

export function VolumesCard({ id }: { readonly id: string }): VNode {
  return (
    <Card title="Volumes" isFlush>
      <Loaded view={useView("nodeVolumes", { id })}>
        {({ omitted, volumes }) => (
          <>
            <Table
              label="Volumes"
              columns={VOLUME_COLUMNS}
              rows={volumes}
              keyOf={({ name }) => name}
              empty={<p class="card-body muted">No volume has its data on this node.</p>}
            />
            {omitted > 0 && <p class="table-more">{countText(omitted, "more volume")} not shown</p>}
          </>
        )}
      </Loaded>
    </Card>
  );
}
