// The operations, replicas and backup schedules of a volume. Each table appears only if it has rows.

import type { VNode } from "preact";
import { printDecimalBytes } from "../../../../../proto/base/units.ts";
import type { ActivityRow, DestinationRow, OperationRow, ReplicaRow } from "../../../api/volumes.ts";
import { Card } from "../../ui/layout.tsx";
import { Badge, Meter } from "../../ui/status.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { Time, useNow } from "../../ui/time.tsx";

const STATUS: Column<ActivityRow> = { title: "Status", cell: ({ status }) => <Badge {...status} /> };
const DETAILS: Column<ActivityRow> = { title: "Details", class: "wide", cell: (row) => <Details {...row} /> };

export const OPERATIONS: readonly Column<OperationRow>[] = [
  { title: "Operation", cell: ({ title }) => title },
  STATUS,
  { title: "Since", class: "nowrap", cell: ({ atMs }) => <Time atMs={atMs} /> },
  DETAILS,
];

export const REPLICAS: readonly Column<ReplicaRow>[] = [
  { title: "Node", cell: ({ node }) => node },
  STATUS,
  { title: "Data from", class: "nowrap", cell: ({ atMs }) => <Time atMs={atMs} /> },
  DETAILS,
];

export const DESTINATIONS: readonly Column<DestinationRow>[] = [
  { title: "Destination", cell: ({ destination }) => destination },
  STATUS,
  { title: "Last success", class: "nowrap", cell: ({ succeededAtMs }) => <Last atMs={succeededAtMs} /> },
  { title: "Due", class: "nowrap", cell: ({ dueAtMs }) => <Due atMs={dueAtMs} /> },
  DETAILS,
];

interface ActivityProps<Row> {
  readonly title: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[] | undefined;
}

export function Activity<Row extends ActivityRow>({ columns, rows = [], title }: ActivityProps<Row>): VNode | null {
  if (rows.length === 0) return null;
  return (
    <Card title={title} isFlush>
      <Table label={title} columns={columns} rows={rows} keyOf={({ id }) => id} empty={null} />
    </Card>
  );
}

function Details({ detail, transfer }: ActivityRow): VNode {
  const { doneBytes = 0, totalBytes = 0 } = transfer ?? {};
  return (
    <>
      {transfer !== undefined && (
        <div class="resource-usage">
          {printDecimalBytes(doneBytes)}
          {totalBytes > 0 && ` of ${printDecimalBytes(totalBytes)}`}
          {totalBytes > 0 && <Meter label="Copied" share={doneBytes / totalBytes} />}
        </div>
      )}
      {detail}
    </>
  );
}

function Due({ atMs }: { readonly atMs: number }): VNode {
  const isFuture = atMs > useNow();
  return atMs === 0 ? <span class="muted">No schedule</span> : <Time atMs={atMs} isFuture={isFuture} />;
}

export function Last({ atMs }: { readonly atMs: number }): VNode {
  return atMs === 0 ? <span class="muted">Never</span> : <Time atMs={atMs} />;
}
