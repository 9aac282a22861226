// Where data lives: each named volume with its copies on the nodes.

import type { VNode } from "preact";
import { printDecimalBytes } from "../../../../../proto/base/units.ts";
import type { Tone } from "../../../api/common.ts";
import type { VolumeRow } from "../../../api/resources.ts";
import { useView } from "../../connection/calls.ts";
import { Link, pathOf, usePastTime, useQuery } from "../../router.tsx";
import { Filter, Search, matches } from "../../ui/filters.tsx";
import { Card, Page } from "../../ui/layout.tsx";
import { Empty, ErrorNotice, Loaded, NoMatch } from "../../ui/states.tsx";
import { Badge } from "../../ui/status.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { ServiceLinks, Warnings } from "./lists.tsx";
import { useRequest } from "./request.ts";
import { VolumeActivityTables } from "./volume-activity.tsx";

const STATUSES = new Map<string, readonly [tone: Tone, label: string, meaning: string]>([
  ["home", ["ok", "Home", "The data is here, so its tasks return to this node."]],
  ["stale", ["warning", "Stale", 'An old copy that no task starts on. "tsswarm volume use" switches to it.']],
  ["missing", ["error", "Missing", "The directory has disappeared, so tasks are rejected. Is its disk mounted?"]],
  ["node down", ["error", "Node down", "Shown as last reported. The data is out of reach until the node returns."]],
  ["node removed", ["error", "Node removed", "Shown as last reported. The node has left the cluster with this data."]],
  ["shared", ["neutral", "Shared", "On shared storage, so its tasks can run on any node."]],
  ["local", ["neutral", "Local", "On this node only, and no service is tied to it."]],
  ["replica", ["neutral", "Replica", 'Refreshed from the home. "tsswarm volume failover" switches to it.']],
  ["moving", ["busy", "Moving", "It is being moved to another node."]],
  ["activating", ["busy", "Activating", "It has become the home, and its node has yet to confirm that."]],
  ["locked", ["error", "Locked", "A move stopped all writes, and its outcome is unknown."]],
  ["diverged", ["warning", "Diverged", "Another copy replaced it, and it may have changes that the other lacks."]],
]);

const keyOf = ({ name, nodeId }: VolumeRow): string => `${nodeId}.${name}`;

export function VolumesPage(): VNode {
  if (usePastTime() === undefined) return <Volumes />;
  return (
    <Page title="Volumes">
      <Card>
        <Empty icon="volume" title="Volumes are only known for the present">
          The <Link to="/timeline?type=volume_copy">timeline</Link> shows when copies were created, moved or lost.
        </Empty>
      </Card>
    </Page>
  );
}

function Volumes(): VNode {
  const view = useView("volumes", {});
  const measured = useRequest("volumeSizes");
  const [[query], [status], [node], [use]] = [useQuery("q"), useQuery("status"), useQuery("node"), useQuery("use")];
  const copies = view.value?.copies ?? [];
  const rows = copies.filter(
    (row) =>
      ["", row.status].includes(status) &&
      ["", row.node].includes(node) &&
      ["", row.services.length > 0 ? "used" : "unused"].includes(use) &&
      matches(query, [row.name, row.node, ...row.services]),
  );
  const nodes = [...new Set(copies.map((row) => row.node))].sort();
  const button = (
    <button type="button" aria-disabled={measured.isRunning} onClick={() => measured.isRunning || measured.run({})}>
      {measured.isRunning ? "Measuring…" : "Measure sizes"}
    </button>
  );
  const none = (
    <Empty
      icon="volume"
      title="No named volumes"
      command="tsswarm service update --mount-add source=data,target=/data SERVICE"
    >
      A volume keeps a service's data on a node, and its tasks return to that node.
    </Empty>
  );
  return (
    <Page title="Volumes" actions={copies.length > 0 && button}>
      <div class="toolbar">
        <Search label="Search volumes" />
        <Filter
          name="status"
          label="Status"
          options={[["", "Any status"], ...[...STATUSES].map(([value, [, label]]) => [value, label] as const)]}
        />
        <Filter name="node" label="Node" options={[["", "All nodes"], ...nodes.map((name) => [name, name] as const)]} />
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
      {measured.error !== undefined && <ErrorNotice error={measured.error} />}
      <VolumeActivityTables />
      <Loaded view={view}>
        {({ warnings }) => (
          <>
            <Warnings texts={[...new Set([...warnings, ...(measured.value?.warnings ?? [])])]} />
            <Card title="Copies" isFlush>
              <Table
                label="Volumes"
                columns={columnsFor(rows, measured.value?.copies)}
                rows={rows}
                keyOf={keyOf}
                empty={copies.length > 0 ? <NoMatch /> : none}
              />
            </Card>
          </>
        )}
      </Loaded>
    </Page>
  );
}

/** The rows are sorted by name, so the copies of a volume follow each other. */
function columnsFor(
  rows: readonly VolumeRow[],
  measured: readonly VolumeRow[] | undefined,
): readonly Column<VolumeRow>[] {
  const further = new Set(rows.filter((row, index) => rows[index - 1]?.name === row.name));
  const sizes = new Map(measured?.map((row) => [keyOf(row), row.sizeBytes]));
  const size: Column<VolumeRow> = {
    title: "Size",
    class: "number",
    cell: (row) => {
      const bytes = sizes.get(keyOf(row));
      return bytes === undefined ? "Unknown" : printDecimalBytes(bytes);
    },
  };
  return [
    { title: "Volume", cell: (row) => (further.has(row) ? <span class="volume-further">{row.name}</span> : row.name) },
    {
      title: "Node",
      cell: ({ node, nodeId, status }) =>
        status === "node removed" ? node : <Link to={pathOf("nodes", nodeId)}>{node}</Link>,
    },
    {
      title: "Status",
      cell: ({ status }) => (
        <Badge tone={STATUSES.get(status)?.[0] ?? "neutral"} label={STATUSES.get(status)?.[1] ?? status} />
      ),
    },
    { title: "Used by", cell: ({ services }) => <ServiceLinks names={services} /> },
    ...(measured === undefined ? [] : [size]),
    {
      title: "Meaning",
      class: "wide",
      cell: ({ homeOf, status }) => (
        <span class="muted">
          {STATUSES.get(status)?.[2]} {homeOf.length > 0 && `Home of ${homeOf.join(", ")}.`}
        </span>
      ),
    },
  ];
}
