// The list of volumes, including those that exist only as backups.

import type { VNode } from "preact";
import { count } from "../../../../../proto/base/text.ts";
import type { VolumeRow } from "../../../api/volumes.ts";
import { useView } from "../../connection/calls.ts";
import { Link, pathOf, usePastTime, useQuery } from "../../router.tsx";
import { Filter, Search, matches } from "../../ui/filters.tsx";
import { Card, Page } from "../../ui/layout.tsx";
import { Empty, ErrorNotice, Loaded, NoMatch } from "../../ui/states.tsx";
import { Badge } from "../../ui/status.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { ServiceLinks, Warnings } from "../resources/lists.tsx";
import { useRequest } from "../resources/request.ts";
import { Activity, DESTINATIONS, Last } from "./activity.tsx";
import { LastBackup, MeasureButton, PastVolumes, Size, type Sizes, currentOf } from "./common.tsx";
import { NodeLink } from "./copies.tsx";

const NONE = (
  <Empty
    icon="volume"
    title="No named volumes"
    command="tsswarm service update --mount-add source=data,target=/data SERVICE"
  >
    A volume keeps a service's data on a node, and its tasks return to that node.
  </Empty>
);

export function VolumesPage(): VNode {
  return usePastTime() === undefined ? <Volumes /> : <PastVolumes />;
}

function Volumes(): VNode {
  const view = useView("volumes", {});
  // This fails for a viewer, and in a cluster without a destination.
  const backedUp = useView("backedUpVolumes", {}).value;
  const clusterState = useView("volumeActivity", { name: "" }).value;
  const sizes = useRequest("volumeSizes");
  const [[query], [status], [node], [use]] = [useQuery("q"), useQuery("status"), useQuery("node"), useQuery("use")];
  const byName = new Map(view.value?.volumes.map((row) => [row.name, row]));
  for (const row of backedUp?.volumes ?? []) {
    const known = byName.get(row.name) ?? row;
    if (known.copies.length === 0)
      byName.set(row.name, known.backup?.atMs === 0 ? row : { ...known, stack: row.stack });
  }
  const all = [...byName.values()];
  const nodesOf = ({ copies }: VolumeRow): string[] => copies.map((copy) => copy.node);
  const rows = all.filter(
    (row) =>
      ["", row.status.label].includes(status) &&
      ["", ...nodesOf(row)].includes(node) &&
      ["", row.services.length > 0 ? "used" : "unused"].includes(use) &&
      matches(query, [row.name, ...nodesOf(row), ...row.services]),
  );
  const options = (texts: readonly string[]): [string, string][] =>
    [...new Set(texts)].sort().map((text) => [text, text]);
  return (
    <Page title="Volumes" actions={all.length > 0 && <MeasureButton {...sizes} />}>
      <div class="toolbar">
        <Search label="Search volumes" />
        <Filter
          name="status"
          label="Status"
          options={[["", "Any status"], ...options(all.map((row) => row.status.label))]}
        />
        <Filter name="node" label="Node" options={[["", "All nodes"], ...options(all.flatMap(nodesOf))]} />
        <Filter
          name="use"
          label="Use"
          options={[
            ["", "Used or not"],
            ["used", "Used"],
            ["unused", "Unused"],
          ]}
        />
      </div>
      {sizes.error !== undefined && <ErrorNotice error={sizes.error} />}
      <Warnings texts={[...new Set([view.value, backedUp, sizes.value].flatMap((each) => each?.warnings ?? []))]} />
      <Loaded view={view}>
        {() => (
          <Card isFlush>
            <Table
              label="Volumes"
              columns={columnsFor(sizes)}
              rows={rows}
              keyOf={({ name }) => name}
              empty={all.length > 0 ? <NoMatch /> : NONE}
            />
          </Card>
        )}
      </Loaded>
      <Activity title="Backups of the cluster's state" columns={DESTINATIONS} rows={clusterState?.destinations} />
    </Page>
  );
}

function columnsFor(sizes: Sizes): readonly Column<VolumeRow>[] {
  return [
    { title: "Volume", cell: ({ name }) => <Link to={pathOf("volumes", name)}>{name}</Link> },
    {
      title: "Status",
      cell: ({ failover, status }) => (
        <>
          <Badge {...status} /> {failover && <Badge {...failover.status} />}
        </>
      ),
    },
    { title: "Copies", cell: (row) => <Locations {...row} /> },
    { title: "Used by", cell: ({ copies, services }) => copies.length > 0 && <ServiceLinks names={services} /> },
    { title: "Size", class: "nowrap", cell: (row) => <Size volume={row} sizes={sizes} /> },
    { title: "Last backup", cell: (row) => <LastBackup {...row} /> },
    { title: "Last test", class: "nowrap", cell: ({ backup }) => backup && <Last atMs={backup.testedAtMs} /> },
  ];
}

function Locations(volume: VolumeRow): VNode {
  const current = currentOf(volume);
  const replicas = volume.copies.filter(({ status }) => status === "replica").length;
  const others = volume.copies.filter(({ isCurrent, status }) => !isCurrent && status !== "replica");
  return (
    <span class="resource-list">
      {current.length > 1
        ? `${volume.isSeparate ? "Separate data on " : ""}${current.length} nodes`
        : current[0] && <NodeLink {...current[0]} />}
      {volume.copies.length === 0 && <span class="muted">None</span>}
      {replicas > 0 && <span class="muted">{count(replicas, "replica")}</span>}
      {[...new Set(others.map(({ status }) => status))].map((status) => (
        <span key={status} class="muted">
          {others.filter((copy) => copy.status === status).length} {status}
        </span>
      ))}
    </span>
  );
}
