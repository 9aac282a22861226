// The moves, replicas and backups of volumes. Each table appears only if it has rows.

import type { VNode } from "preact";
import { printDecimalBytes } from "../../../../../proto/base/units.ts";
import type { ActivityRow, BackupRow, MoveRow, ReplicaRow, SummaryRow } from "../../../api/volumes.ts";
import { useView } from "../../connection/calls.ts";
import { useQuery } from "../../router.tsx";
import { matches } from "../../ui/filters.tsx";
import { Card } from "../../ui/layout.tsx";
import { Badge, Meter } from "../../ui/status.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { Time, useNow } from "../../ui/time.tsx";
import { ServiceLinks } from "./lists.tsx";

const STATUS: Column<ActivityRow> = { title: "Status", cell: ({ status }) => <Badge {...status} /> };
const DETAILS: Column<ActivityRow> = { title: "Details", class: "wide", cell: (row) => <Details {...row} /> };

const MOVES: readonly Column<MoveRow>[] = [
  { title: "Volume", cell: ({ volumes }) => volumes.join(", ") },
  { title: "From", cell: ({ from }) => from },
  { title: "To", cell: ({ to }) => to },
  STATUS,
  { title: "Since", class: "nowrap", cell: ({ atMs }) => <Time atMs={atMs} /> },
  { title: "Used by", cell: ({ services }) => <ServiceLinks names={services} /> },
  DETAILS,
];

const REPLICAS: readonly Column<ReplicaRow>[] = [
  { title: "Volume", cell: ({ volume }) => volume },
  { title: "Home", cell: ({ home }) => home },
  { title: "Replica", cell: ({ node }) => node },
  STATUS,
  { title: "Data from", class: "nowrap", cell: ({ atMs }) => <Time atMs={atMs} /> },
  DETAILS,
];

const BACKUPS: readonly Column<BackupRow>[] = [
  { title: "Volume", class: "nowrap", cell: ({ volume }) => volume || "Cluster state" },
  { title: "Destination", cell: ({ destination }) => destination },
  STATUS,
  { title: "Last success", class: "nowrap", cell: ({ succeededAtMs }) => <Time atMs={succeededAtMs} /> },
  { title: "Size", class: "number", cell: ({ sizeBytes }) => sizeBytes > 0 && printDecimalBytes(sizeBytes) },
  { title: "Due", class: "nowrap", cell: ({ dueAtMs }) => <Due atMs={dueAtMs} /> },
  DETAILS,
];

const SUMMARIES: readonly Column<SummaryRow>[] = [
  { title: "Volume", cell: ({ id }) => id },
  STATUS,
  { title: "Last backup", class: "nowrap", cell: ({ backedUpAtMs }) => <Last atMs={backedUpAtMs} /> },
  { title: "Last test", class: "nowrap", cell: ({ testedAtMs }) => <Last atMs={testedAtMs} /> },
  DETAILS,
];

export function VolumeActivityTables(): VNode {
  const { backups = [], moves = [], replicas = [], summaries = [] } = useView("volumeActivity", {}).value ?? {};
  const [query] = useQuery("q");
  return (
    <>
      {section(
        "Moves",
        MOVES,
        moves.filter((row) => matches(query, [...row.volumes, ...row.services, row.from, row.to])),
      )}
      {section(
        "Replicas",
        REPLICAS,
        replicas.filter((row) => matches(query, [row.volume, row.home, row.node])),
      )}
      {section(
        "Backup summary",
        SUMMARIES,
        summaries.filter(({ id }) => matches(query, [id])),
      )}
      {section(
        "Backups",
        BACKUPS,
        backups.filter((row) => matches(query, [row.volume, row.destination])),
      )}
    </>
  );
}

function section<Row extends ActivityRow>(
  title: string,
  columns: readonly Column<Row>[],
  rows: readonly Row[],
): VNode | null {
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

function Last({ atMs }: { readonly atMs: number }): VNode {
  return atMs === 0 ? <span class="muted">Never</span> : <Time atMs={atMs} />;
}
