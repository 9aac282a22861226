// A stack's running or last deployment, step by step.

import type { VNode } from "preact";
import type { DeploymentSummary, StepRow } from "../../../api/stacks.ts";
import { useView } from "../../connection/calls.ts";
import { Link, pathOf } from "../../router.tsx";
import { Card } from "../../ui/layout.tsx";
import { Loaded } from "../../ui/states.tsx";
import { Badge, Notice } from "../../ui/status.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { Time } from "../../ui/time.tsx";

const COLUMNS: readonly Column<StepRow>[] = [
  { title: "Step", cell: ({ title }) => title },
  { title: "State", cell: ({ status }) => <Badge {...status} /> },
  { title: "Waits for", cell: ({ after }) => after.join(", ") },
  { title: "Details", class: "wide", cell: ({ message }) => message },
];

export function DeploymentLine({ author, startedAtMs, status }: DeploymentSummary): VNode {
  return (
    <span>
      <Badge {...status} />{" "}
      <span class="muted">
        <Time atMs={startedAtMs} /> by {author}
      </span>
    </span>
  );
}

export function Deployment({
  deployment,
  stack,
}: {
  readonly stack: string;
  readonly deployment: DeploymentSummary;
}): VNode {
  const { failedTaskId, number, reason } = deployment;
  const view = useView("stackSteps", { stack }, { isLive: true });
  return (
    <Card title={`Deployment ${number}`} isFlush actions={<DeploymentLine {...deployment} />}>
      {reason !== "" && (
        <Notice tone="error" title="Why it failed">
          {reason}
          {failedTaskId !== "" && (
            <p>
              <Link to={pathOf("tasks", failedTaskId)}>See the failed task</Link>
            </p>
          )}
        </Notice>
      )}
      <Loaded view={view}>
        {(steps) => <Table label="Steps" columns={COLUMNS} rows={steps} keyOf={({ id }) => id} empty={null} />}
      </Loaded>
    </Card>
  );
}
