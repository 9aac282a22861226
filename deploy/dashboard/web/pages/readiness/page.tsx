// The cluster's risks, its automatic actions, and its latest upgrade or reboot.

import type { VNode } from "preact";
import type { AutomationRow, MaintenanceView, StepRow } from "../../../api/readiness.ts";
import { useView } from "../../connection/calls.ts";
import { Link } from "../../router.tsx";
import { Card, Page, Properties } from "../../ui/layout.tsx";
import { PresentOnly } from "../../ui/present-only.tsx";
import { Empty, Loaded } from "../../ui/states.tsx";
import { Badge, Notice } from "../../ui/status.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { Time } from "../../ui/time.tsx";
import { Risks } from "./risks.tsx";

const AUTOMATION: readonly Column<AutomationRow>[] = [
  { title: "Action", class: "nowrap", cell: ({ name }) => name },
  { title: "Status", cell: ({ status }) => <Badge {...status} /> },
  {
    title: "Detail",

    cell: ({ detail, status }) => (status.tone === "neutral" ? <code>{detail}</code> : detail),
  },
];

const STEPS: readonly Column<StepRow>[] = [
  { title: "Node", cell: ({ nodeId, nodeName }) => <Link to={`/nodes/${nodeId}`}>{nodeName}</Link> },
  { title: "Status", cell: ({ status }) => <Badge {...status} /> },
  { title: "Detail", cell: ({ message }) => message },
];

export function ReadinessPage(): VNode {
  return (
    <Page title="Readiness">
      <PresentOnly />
      <Loaded view={useView("permissions", {}, { isLive: true })}>
        {({ stacks }) =>
          stacks === undefined ? <Sections /> : <Empty icon="secret" title="Only admins can check the cluster" />
        }
      </Loaded>
    </Page>
  );
}

function Sections(): VNode {
  const view = useView("automation", {}, { isLive: true });
  return (
    <>
      {view.value?.maintenance !== undefined && <Progress {...view.value.maintenance} />}
      <Risks />
      <Loaded view={view}>
        {({ rows }) => (
          <Card title="Automatic actions" isFlush>
            <Table label="Settings" columns={AUTOMATION} rows={rows} keyOf={({ name }) => name} empty={null} />
          </Card>
        )}
      </Loaded>
    </>
  );
}

function Progress({ command, finishesAtMs, startedAtMs, status, steps }: MaintenanceView): VNode {
  return (
    <Card title="Latest upgrade or reboot" isFlush>
      <div class="card-body rows">
        <Notice tone={status.tone}>{status.label}</Notice>
        <Properties
          items={[
            ["Started", <Time key="start" atMs={startedAtMs} />],
            ["Finishes", finishesAtMs !== undefined && <Time key="end" atMs={finishesAtMs} isFuture />],
            ["To cancel", command !== "" && <code key="command">{command}</code>],
          ]}
        />
      </div>
      <Table label="Nodes" columns={STEPS} rows={steps} keyOf={({ nodeId }) => nodeId} empty={null} />
    </Card>
  );
}
