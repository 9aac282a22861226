// The tables of routes and routers.

import "./routes.css";
import type { ComponentChildren, VNode } from "preact";
import type { CertificateInfo, RouteRow, RouterRow } from "../../../api/routes.ts";
import { RouteMenu } from "../../actions/routes.tsx";
import { Link, pathOf } from "../../router.tsx";
import { Card } from "../../ui/layout.tsx";
import { Empty } from "../../ui/states.tsx";
import { Badge } from "../../ui/status.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { Time, useNow } from "../../ui/time.tsx";
import { Tags } from "../resources/lists.tsx";

const ADDRESS: Column<RouteRow> = {
  title: "Route",
  cell: (row) => (
    <div class="route-cell route-name">
      {row.url === "" ? (
        row.name
      ) : (
        <a href={row.url} target="_blank" rel="noopener noreferrer" title="Opens in a new tab">
          {row.name}
        </a>
      )}
      <Tags texts={row.options} />
    </div>
  ),
};
const SERVICE: Column<RouteRow> = {
  title: "Service",
  class: "nowrap",
  cell: ({ isRedirect, service }) =>
    service === "" ? (
      isRedirect !== true && "The dashboard"
    ) : (
      <Link to={pathOf("services", service, "routes")}>{service}</Link>
    ),
};
const PORT: Column<RouteRow> = { title: "Port", class: "nowrap", cell: ({ port }) => port > 0 && port };
const STATE: readonly Column<RouteRow>[] = [
  { title: "Status", cell: ({ status }) => status && <Badge {...status} /> },
  { title: "Certificate", class: "wide", cell: ({ certificate }) => certificate && <Certificate {...certificate} /> },
  {
    title: "Actions",
    cell: ({ editable, name, service }) => editable && <RouteMenu {...editable} route={name} service={service} />,
  },
];
const ROUTER_COLUMNS: readonly Column<RouterRow>[] = [
  { title: "Node", cell: ({ node, nodeId }) => <Link to={pathOf("nodes", nodeId)}>{node}</Link> },
  { title: "Status", cell: ({ status }) => <Badge {...status} /> },
  { title: "Error", class: "wide", cell: ({ error }) => error },
];

export interface RouteTableProps {
  readonly rows: readonly RouteRow[];
  readonly withService: boolean;
  readonly empty: ComponentChildren;
}

export function RouteTable({ empty, rows, withService }: RouteTableProps): VNode {
  const hasState = rows.some(({ status }) => status !== undefined);
  const columns = [ADDRESS, ...(withService ? [SERVICE] : []), PORT, ...(hasState ? STATE : [])];
  return (
    <Card isFlush>
      <Table
        label="Routes"
        columns={columns}
        rows={rows}
        keyOf={({ name, service }) => `${service} ${name}`}
        empty={empty}
      />
    </Card>
  );
}

export function RouterTable({ rows }: { readonly rows: readonly RouterRow[] }): VNode {
  const empty = (
    <Empty icon="node" title="No node is a router">
      Check the cluster's router constraints and the nodes' versions.
    </Empty>
  );
  return (
    <Card title="Routers" isFlush>
      <Table label="Routers" columns={ROUTER_COLUMNS} rows={rows} keyOf={({ nodeId }) => nodeId} empty={empty} />
    </Card>
  );
}

function Certificate({ expiresAtMs, reason, source, status }: CertificateInfo): VNode {
  const isFuture = expiresAtMs > useNow();
  return (
    <div class="route-cell">
      <span class="resource-list">
        <Badge {...status} />
        <span>
          {source || "Plain HTTP"}
          {expiresAtMs > 0 && (isFuture ? ", expires " : ", expired ")}
          <Time atMs={expiresAtMs} isFuture={isFuture} />
        </span>
      </span>
      {reason !== "" && <span class="muted">{reason}</span>}
    </div>
  );
}
