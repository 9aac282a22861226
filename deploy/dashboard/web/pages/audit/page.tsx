// The audit log of all nodes.

import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import type { AuditResult, AuditRow } from "../../../api/audit.ts";
import { useIsConnected, useView } from "../../connection/calls.ts";
import { useQuery } from "../../router.tsx";
import { Filter, Search } from "../../ui/filters.tsx";
import { Card, Page } from "../../ui/layout.tsx";
import { PresentOnly } from "../../ui/present-only.tsx";
import { Empty, Loaded } from "../../ui/states.tsx";
import { Badge, Notice } from "../../ui/status.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { TimeFilter } from "../../ui/time-filter.tsx";
import { timeText } from "../../ui/time.tsx";
import { useRequest } from "../resources/request.ts";

const TYPING_MS = 400;
const ACTIONS = [
  "create",
  "update",
  "remove",
  "deploy",
  "denied",
  "sign-in",
  "exec",
  "run",
  "attach",
  "cp",
  "port-forward",
  "upgrade",
  "reboot",
  "expiry",
  "volume-rm",
  "backup-rm",
  "purge",
  "risk-accept",
  "risk-unaccept",
  "list",
];

const COLUMNS: readonly Column<AuditRow>[] = [
  { title: "Time", class: "nowrap", cell: ({ atMs }) => timeText(atMs) },
  {
    title: "User",
    cell: ({ address, user }) => (
      <>
        {user}
        <div class="muted nowrap">{address}</div>
      </>
    ),
  },
  {
    title: "Action",
    class: "nowrap",
    cell: ({ action }) => (action === "denied" ? <Badge tone="warning" label={action} /> : action),
  },
  { title: "Target", class: "mono", cell: ({ target }) => target },
  { title: "Detail", class: "wide", cell: ({ detail }) => detail },
  { title: "Node", class: "nowrap", cell: ({ node }) => node },
];

export function AuditPage(): VNode {
  return (
    <Page title="Audit log">
      <PresentOnly />
      <Loaded view={useView("permissions", {}, { isLive: true })}>
        {({ stacks }) =>
          stacks === undefined ? (
            <Query />
          ) : (
            <Card isFlush>
              <Empty icon="secret" title="The audit log requires the admin role" />
            </Card>
          )
        }
      </Loaded>
    </Page>
  );
}

function Query(): VNode {
  const [[q], [user], [action]] = [useQuery("q"), useQuery("user"), useQuery("action")];
  const [[since], [until]] = [useQuery("since"), useQuery("until")];
  const users = useView("users", {}, { isLive: true }).value?.rows ?? [];
  const request = useRequest("audit");
  const isConnected = useIsConnected();
  const run = (): void => request.run({ q, user, action, since, until });
  useEffect(() => {
    const timer = isConnected ? setTimeout(run, TYPING_MS) : undefined;
    return () => clearTimeout(timer);
  }, [q, user, action, since, until, isConnected]);
  return (
    <>
      <div class="toolbar">
        <Search label="Search entries" />
        <Filter
          name="user"
          label="User"
          options={[["", "All users"], ...users.map(({ name }) => [name, name] as const)]}
        />
        <Filter
          name="action"
          label="Action"
          options={[["", "All except listings"], ...ACTIONS.map((name) => [name, name] as const)]}
        />
        <button type="button" disabled={!isConnected} onClick={run}>
          Refresh
        </button>
      </div>
      <div class="toolbar">
        <TimeFilter name="since" label="Since" />
        <TimeFilter name="until" label="Until" />
      </div>
      <Loaded view={request}>{(result) => <Entries {...result} />}</Loaded>
    </>
  );
}

function Entries({ hasOlder, missing, rows }: AuditResult): VNode {
  return (
    <>
      {missing.length > 0 && (
        <Notice tone="warning" title="Not every node responded">
          {missing.join("\n")}
        </Notice>
      )}
      {hasOlder && (
        <Notice tone="neutral">These are the newest {rows.length} entries. Set Until to see older ones.</Notice>
      )}
      <Card isFlush>
        <Table
          label="Audit log"
          columns={COLUMNS}
          rows={rows}
          keyOf={({ id }) => id}
          empty={
            <Empty icon="search" title="No entries">
              The audit log records changes, sign-ins, access to containers and denied requests.
            </Empty>
          }
        />
      </Card>
    </>
  );
}
