// The table of services, for the whole cluster or one stack.

import type { ComponentChildren, VNode } from "preact";
import type { ServiceRow } from "../../../api/services.ts";
import { RunJobButton } from "../../actions/buttons.tsx";
import { Link, pathOf, usePastTime } from "../../router.tsx";
import { Badge } from "../../ui/status.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { Time } from "../../ui/time.tsx";
import { useUrls } from "../routes/urls.tsx";

const PORTS: Column<ServiceRow> = { title: "Ports", class: "mono", cell: ({ ports }) => ports.join(", ") };
const COLUMNS: readonly Column<ServiceRow>[] = [
  {
    title: "Service",
    cell: ({ mode, name }) => (
      <>
        <Link to={pathOf("services", name)}>{name}</Link>{" "}
        {mode !== "replicated" && <span class="tag">{mode.replace("replicated-", "").replace("-", " ")}</span>}
      </>
    ),
  },
  {
    title: "Status",
    class: "nowrap",
    cell: ({ job, status }) => (
      <>
        <Badge {...status} />
        {job !== undefined && job.nextRunAtMs > 0 && (
          <div class="service-note">
            Next run <Time atMs={job.nextRunAtMs} isFuture />
          </div>
        )}
      </>
    ),
  },
  { title: "Replicas", cell: ({ replicas }) => replicas },
  { title: "Image", class: "mono", cell: ({ image }) => image },
  PORTS,
  { title: "Updated", class: "nowrap", cell: ({ updatedAtMs }) => <Time atMs={updatedAtMs} /> },
];
const RUN: Column<ServiceRow> = {
  title: "Job",
  cell: ({ job, name, stack }) => job && <RunJobButton stack={stack} service={name} />,
};

export function ServiceTable({
  empty,
  rows,
}: {
  readonly rows: readonly ServiceRow[];
  readonly empty: ComponentChildren;
}): VNode {
  const isPast = usePastTime() !== undefined;
  const urls = useUrls();
  const columns = COLUMNS.filter((column) => column !== PORTS || rows.some(({ ports }) => ports.length > 0));
  if (rows.some(({ sites }) => sites.length > 0))
    columns.splice(3, 0, { title: "URL", cell: ({ sites }) => urls(sites) });
  if (!isPast && rows.some(({ job }) => job !== undefined)) columns.push(RUN);
  return <Table label="Services" columns={columns} rows={rows} keyOf={({ id }) => id} empty={empty} />;
}
