// One network: its settings, its address usage and everything that is attached to it.

import type { VNode } from "preact";
import type { NetworkDetail, NetworkService, NetworkUsage } from "../../../api/resources.ts";
import { useView } from "../../connection/calls.ts";
import { Link, pathOf, usePastTime } from "../../router.tsx";
import { Card, Page, Properties } from "../../ui/layout.tsx";
import { Empty, Loaded } from "../../ui/states.tsx";
import { Meter } from "../../ui/status.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { TASK_COLUMNS } from "../../ui/task-table.tsx";
import { Time } from "../../ui/time.tsx";
import { ServiceLinks, Tags, Warnings } from "./lists.tsx";

const ADDRESSES: Column<{ readonly addresses: readonly string[] }> = {
  title: "Address",
  class: "mono",
  cell: ({ addresses }) => addresses.map((address) => address.split("/")[0]).join(", ") || "None",
};

const SERVICE_COLUMNS: readonly Column<NetworkService>[] = [
  { title: "Service", cell: ({ name }) => <ServiceLinks names={[name]} /> },
  { ...ADDRESSES, title: "Virtual IP" },
  { title: "Aliases", class: "wide", cell: ({ aliases }) => <Tags texts={aliases} /> },
];

const CONTAINER_COLUMNS: readonly Column<NetworkUsage["containers"][number]>[] = [
  { title: "Container", cell: ({ name }) => name },
  ADDRESSES,
  { title: "Node", cell: ({ node, nodeId }) => <Link to={pathOf("nodes", nodeId)}>{node}</Link> },
];

export function NetworkPage({ name }: { readonly name: string }): VNode {
  const view = useView("network", { name });
  return (
    <Page
      title={view.value?.name ?? name}
      parents={[{ label: "Networks", to: "/networks" }]}
      status={<Tags texts={view.value?.traits ?? []} />}
    >
      <Loaded view={view}>{(network) => <Details network={network} />}</Loaded>
    </Page>
  );
}

function Details({ network }: { readonly network: NetworkDetail }): VNode {
  const { labels, options, services, tasks, tasksOmitted, usage } = network;
  return (
    <>
      <Warnings texts={usage.warnings} />
      <div class="columns">
        <Card title="Settings">
          <Properties
            items={[
              ["Driver", network.driver],
              ["Subnets", network.subnets.join(", ")],
              ["Gateways", network.gateways.join(", ")],
              ["MTU", network.mtu || undefined],
              ["VXLAN ID", network.vni || undefined],
              ["Options", options.length > 0 ? <Tags texts={options} /> : undefined],
              ["Labels", labels.length > 0 ? <Tags texts={labels} /> : undefined],
              ["Created", <Time key="created" atMs={network.createdAtMs} />],
              ["ID", <code key="id">{network.id}</code>],
            ]}
          />
        </Card>
        {network.subnets.length > 0 && <Usage subnets={usage.subnets} />}
      </div>
      <Card title="Services" isFlush>
        <Table
          label="Services"
          columns={SERVICE_COLUMNS}
          rows={services}
          keyOf={({ name }) => name}
          empty={<Empty icon="service" title="No service uses this network" />}
        />
      </Card>
      {tasks.length > 0 && (
        <Card
          title="Tasks"
          isFlush
          actions={
            tasksOmitted > 0 && (
              <span class="muted">
                The first {tasks.length} of {tasks.length + tasksOmitted}
              </span>
            )
          }
        >
          <Table
            label="Tasks"
            columns={[TASK_COLUMNS.name, ADDRESSES, TASK_COLUMNS.node, TASK_COLUMNS.status]}
            rows={tasks}
            keyOf={({ id }) => id}
            empty={null}
          />
        </Card>
      )}
      {usage.containers.length > 0 && (
        <Card title="Standalone containers" isFlush>
          <Table
            label="Standalone containers"
            columns={CONTAINER_COLUMNS}
            rows={usage.containers}
            keyOf={({ id }) => id}
            empty={null}
          />
        </Card>
      )}
    </>
  );
}

function Usage({ subnets }: Pick<NetworkUsage, "subnets">): VNode {
  const isPast = usePastTime() !== undefined;
  return (
    <Card title="Address usage">
      <div class="rows">
        {subnets.length === 0 && (
          <p class="muted">{isPast ? "Address usage is only known for the present." : "Not available."}</p>
        )}
        {subnets.map(({ subnet, total, used }) => (
          <div key={subnet} class="resource-usage">
            <code>{subnet}</code>
            <span>
              {used.toLocaleString()} of {total.toLocaleString()} in use
            </span>
            <Meter label={`Addresses of ${subnet} in use`} share={used / total} />
          </div>
        ))}
      </div>
    </Card>
  );
}
