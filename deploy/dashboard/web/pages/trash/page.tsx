// What is in the trash, with the buttons that restore and purge it.

import type { VNode } from "preact";
import { printDecimalBytes } from "../../../../../proto/base/units.ts";
import type { TrashedRow } from "../../../api/trash.ts";
import { useView } from "../../connection/calls.ts";
import { useDenial } from "../../permissions.ts";
import { usePastTime, useQuery } from "../../router.tsx";
import { Search, matches } from "../../ui/filters.tsx";
import { Card, Page } from "../../ui/layout.tsx";
import { PresentOnly } from "../../ui/present-only.tsx";
import { Empty, Loaded, NoMatch } from "../../ui/states.tsx";
import { Badge, Notice } from "../../ui/status.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { Time } from "../../ui/time.tsx";
import { TrashButtons } from "./buttons.tsx";

const COLUMNS: readonly Column<TrashedRow>[] = [
  { title: "Name", cell: ({ name }) => name || "(cluster state)" },
  { title: "Kind", class: "nowrap", cell: ({ kind }) => kind },
  { title: "ID", class: "nowrap", cell: ({ shortId }) => <code>{shortId}</code> },
  { title: "Size", class: "nowrap", cell: ({ sizeBytes }) => sizeBytes !== undefined && printDecimalBytes(sizeBytes) },
  { title: "Removed", cell: ({ removedAtMs }) => <Time atMs={removedAtMs} /> },
  { title: "By", cell: ({ author }) => author },
  { title: "Expires", cell: (row) => <Expiry {...row} /> },
  { title: "Nodes", cell: ({ nodes }) => nodes.join(", ") },
];
const ACTIONS: Column<TrashedRow> = {
  title: "Actions",
  class: "nowrap",
  cell: (row) => !row.isPurging && <TrashButtons row={row} />,
};

export function TrashPage(): VNode {
  const view = useView("trash", {}, { isLive: true });
  const [query] = useQuery("q");
  const [denial, pastTime] = [useDenial("trash-restore"), usePastTime()];
  return (
    <Page title="Trash">
      <PresentOnly />
      <div class="toolbar">
        <Search label="Search name, kind or stack" />
      </div>
      <Loaded view={view}>
        {({ rows, total }) => (
          <Card isFlush>
            {total > rows.length && (
              <Notice tone="warning">
                {total - rows.length} more are not shown. <code>tsswarm trash ls</code> lists all.
              </Notice>
            )}
            <Table
              label="Trash"
              columns={denial === undefined && pastTime === undefined ? [...COLUMNS, ACTIONS] : COLUMNS}
              rows={rows.filter(({ id, kind, name, stack }) => matches(query, [id, kind, name, stack]))}
              keyOf={({ id }) => id}
              empty={total > 0 ? <NoMatch /> : <Empty icon="trash" title="The trash is empty" />}
            />
          </Card>
        )}
      </Loaded>
      <p class="muted">Removed stacks, volumes and backups, and overwritten data, stay here until they expire.</p>
    </Page>
  );
}

function Expiry({ error, expiresAtMs, isPurging }: TrashedRow): VNode {
  if (!isPurging) return <Time atMs={expiresAtMs} isFuture />;
  return (
    <>
      <Badge tone={error === "" ? "busy" : "warning"} label="Purging" /> {error}
    </>
  );
}
