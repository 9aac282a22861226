// The list of current alerts.

import type { VNode } from "preact";
import type { AlertRow } from "../../../api/alerts.ts";
import { useView } from "../../connection/calls.ts";
import { Link, useQuery } from "../../router.tsx";
import { Search, matches } from "../../ui/filters.tsx";
import { Card, Page } from "../../ui/layout.tsx";
import { PresentOnly } from "../../ui/present-only.tsx";
import { Empty, Loaded, NoMatch } from "../../ui/states.tsx";
import { Badge, Notice } from "../../ui/status.tsx";
import { type Column, Table } from "../../ui/table.tsx";

const COLUMNS: readonly Column<AlertRow>[] = [
  {
    title: "Object",
    cell: ({ name, to, type }) => (
      <>
        <Link to={to}>{name}</Link> <span class="tag">{type}</span>
      </>
    ),
  },
  { title: "Alert", class: "nowrap", cell: ({ event }) => event },
  { title: "Status", cell: ({ status }) => <Badge {...status} /> },
  { title: "Reason", cell: ({ reason }) => reason },
];

export function AlertsPage(): VNode {
  const view = useView("alerts", {}, { isLive: true });
  const [query] = useQuery("q");
  const isShown = ({ event, name, reason, stacks }: AlertRow): boolean =>
    matches(query, [event, name, reason, ...stacks]);
  return (
    <Page title="Alerts">
      <PresentOnly />
      <div class="toolbar">
        <Search label="Search object, alert or reason" />
      </div>
      <Loaded view={view}>
        {({ rows, total }) => (
          <Card isFlush>
            {total > rows.length && (
              <Notice tone="warning">
                {total - rows.length} more are not shown. <code>tsswarm alert ls</code> lists all.
              </Notice>
            )}
            <Table
              label="Alerts"
              columns={COLUMNS}
              rows={rows.filter(isShown)}
              keyOf={({ id }) => id}
              empty={total > 0 ? <NoMatch /> : <Empty icon="ok" title="No alerts are firing" />}
            />
          </Card>
        )}
      </Loaded>
      <p class="muted">
        Checked every minute. Only admins and a stack's deployers see its errors. Outdated images are included once an
        admin has run <code>tsswarm swarm update --image-check</code>.
      </p>
    </Page>
  );
}
