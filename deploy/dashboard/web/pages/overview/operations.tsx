// The table of running operations, as in `tsswarm operation ls`. It appears only while there are any.

import { Fragment, type VNode } from "preact";
import type { RunningOperation } from "../../../api/operations.ts";
import { ActionButton } from "../../actions/button.tsx";
import { useView } from "../../connection/calls.ts";
import { Link } from "../../router.tsx";
import { Card } from "../../ui/layout.tsx";
import { Badge, Notice } from "../../ui/status.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { Time } from "../../ui/time.tsx";

const COLUMNS: readonly Column<RunningOperation>[] = [
  { title: "Kind", class: "nowrap", cell: ({ kind }) => <Badge tone="busy" label={kind} /> },
  { title: "Subjects", cell: (row) => <Subjects {...row} /> },
  { title: "Author", class: "nowrap", cell: ({ author }) => author },
  { title: "Started", class: "nowrap", cell: ({ startedAtMs }) => <Time atMs={startedAtMs} /> },
  { title: "Waiting for", class: "wide", cell: ({ waiting }) => waiting },
  { title: "Actions", cell: (row) => row.canCancel && <CancelButton {...row} /> },
];

export function Operations(): VNode | null {
  const { error, value } = useView("operations", {});
  if (value === undefined)
    return error === undefined ? null : <Notice tone="neutral">Running operations are unknown: {error.message}</Notice>;
  const { rows, total } = value;
  if (total === 0) return null;
  return (
    <Card title="Operations" actions={<span class="overview-count">{total}</span>} isFlush>
      <Table label="Operations" columns={COLUMNS} rows={rows} keyOf={({ id }) => id} empty={null} />
      {total > rows.length && (
        <div class="table-more">
          {total - rows.length} more are not shown. <code>tsswarm operation ls</code> lists all.
        </div>
      )}
    </Card>
  );
}

function Subjects({ subjects, summary }: RunningOperation): VNode {
  return (
    <span title={summary}>
      {subjects.map(({ text, to }, index) => (
        <Fragment key={text}>
          {index > 0 && ", "}
          {to === undefined ? text : <Link to={to}>{text}</Link>}
        </Fragment>
      ))}
    </span>
  );
}

function CancelButton({ id, stack }: RunningOperation): VNode {
  return (
    <ActionButton
      class="small"
      title={`Cancel ${id}`}
      label="Cancel"
      confirm="Cancel operation"
      stack={stack}
      action={{ kind: "cancel-operation", id }}
    />
  );
}
