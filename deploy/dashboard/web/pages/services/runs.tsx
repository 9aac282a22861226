// A job's runs, with the result of each of their tasks.

import type { VNode } from "preact";
import { printDuration } from "../../../../../proto/base/units.ts";
import type { JobRun, JobSummary, ServiceSummary } from "../../../api/services.ts";
import { useView } from "../../connection/calls.ts";
import { Link, pathOf } from "../../router.tsx";
import { Card } from "../../ui/layout.tsx";
import { Empty, Loaded } from "../../ui/states.tsx";
import { Badge, Notice } from "../../ui/status.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { Time } from "../../ui/time.tsx";

const COLUMNS: readonly Column<JobRun>[] = [
  { title: "Run", cell: ({ number }) => `Run ${number}` },
  { title: "Result", cell: ({ status }) => <Badge {...status} /> },
  { title: "Started", class: "nowrap", cell: ({ startedAtMs }) => <Time atMs={startedAtMs} /> },
  {
    title: "Duration",
    class: "nowrap",
    cell: ({ durationMs }) => durationMs !== undefined && durationText(durationMs),
  },
  { title: "Tasks", class: "wide", cell: (run) => <Results {...run} /> },
];

export function Runs({ job, service }: { readonly service: ServiceSummary; readonly job: JobSummary }): VNode {
  const view = useView("serviceRuns", { service: service.id });
  const empty = (
    <Empty icon="timeline" title={job.lastRunAtMs === 0 ? "The job has not run yet" : "No run is stored"}>
      A run is listed for as long as its tasks are in the task history.
    </Empty>
  );
  return (
    <Card title="Runs" isFlush>
      {job.message !== "" && <Notice tone={job.skipped > 0 ? "warning" : "neutral"}>{job.message}</Notice>}
      <Loaded view={view}>
        {({ runs, total }) => (
          <>
            {total > runs.length && (
              <p class="service-cut">
                Listing the last {runs.length} of {total} runs.
              </p>
            )}
            <Table label="Runs" columns={COLUMNS} rows={runs} keyOf={({ number }) => String(number)} empty={empty} />
          </>
        )}
      </Loaded>
    </Card>
  );
}

function Results({ taskCount, tasks }: JobRun): VNode {
  return (
    <>
      {tasks.map(({ exitCode, id, name, status }) => (
        <div key={id} class="service-result">
          <Link to={pathOf("tasks", id)}>{name}</Link>{" "}
          <span class="muted">{exitCode === undefined ? status.label.toLowerCase() : `exit code ${exitCode}`}</span>
        </div>
      ))}
      {taskCount > tasks.length && <div class="muted">and {taskCount - tasks.length} more</div>}
    </>
  );
}

function durationText(ms: number): string {
  return printDuration(ms < 1_000 ? ms : Math.round(ms / 1_000) * 1_000);
}
