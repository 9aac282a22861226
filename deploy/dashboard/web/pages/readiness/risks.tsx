// Runs `doctor --cluster` on request.

import type { VNode } from "preact";
import type { RiskRow } from "../../../api/readiness.ts";
import { Card } from "../../ui/layout.tsx";
import { Empty, ErrorNotice } from "../../ui/states.tsx";
import { Badge } from "../../ui/status.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { useRequest } from "../resources/request.ts";

const COLUMNS: readonly Column<RiskRow>[] = [
  { title: "ID", class: "mono", cell: ({ id }) => id },
  { title: "Severity", cell: ({ status }) => <Badge {...status} /> },
  {
    title: "Risk",

    cell: ({ detail, remedy }) => (
      <div>
        {detail}
        <div class="muted">Remedy: {remedy}</div>
      </div>
    ),
  },
];

export function Risks(): VNode {
  const { error, isRunning, run, value } = useRequest("risks");
  const button = (
    <button type="button" aria-disabled={isRunning} onClick={() => isRunning || run({})}>
      {isRunning ? "Checking…" : "Check the cluster"}
    </button>
  );
  const none = <Empty icon="ok" title="No risks were found" />;
  return (
    <Card title="Risks" actions={button} isFlush>
      <div class="card-body rows">
        {error !== undefined && <ErrorNotice error={error} />}
        <p class="muted">
          Checks every host, the network and backups, and simulates the failure of each node. To accept a risk, run{" "}
          <code>tsswarm doctor --cluster --accept ID</code>.
        </p>
      </div>
      {value !== undefined && (
        <Table label="Findings" columns={COLUMNS} rows={value} keyOf={({ id }) => id} empty={none} />
      )}
    </Card>
  );
}
