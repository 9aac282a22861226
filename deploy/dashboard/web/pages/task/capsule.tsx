// The capsule of an exited task: why it exited, its last health checks and its last log lines.

import type { VNode } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { printDuration } from "../../../../../proto/base/units.ts";
import type { TaskCapsule, TaskDetails } from "../../../api/task.ts";
import { Lines } from "../../logs/lines.tsx";
import { Link, pathOf, usePastTime } from "../../router.tsx";
import { Card, Page, Properties } from "../../ui/layout.tsx";
import { Empty, Loaded } from "../../ui/states.tsx";
import { Badge, Notice } from "../../ui/status.tsx";
import { Time } from "../../ui/time.tsx";
import { Results } from "./health.tsx";
import { Warnings, useReport } from "./report.tsx";

export function CapsuleCard({ task }: { readonly task: TaskDetails }): VNode {
  const report = useReport("taskCapsule", task.id);
  const hasFailed = task.status.tone === "error";
  return (
    <Card title="Capsule" actions={<span class="muted">What the task left on {task.node}</span>}>
      <div class="rows">
        {!report.value?.found && task.error !== "" && task.exit !== "" && <Notice tone="error">{task.error}</Notice>}
        <Loaded view={report}>
          {({ found, warnings }) => {
            if (found !== null) return <Capsule capsule={found} hasFailed={hasFailed} />;
            if (warnings.length > 0) return <Warnings warnings={warnings} />;
            return <p class="muted">There is no capsule: the container never ran, or its capsule has expired.</p>;
          }}
        </Loaded>
      </div>
    </Card>
  );
}

export function RemovedTask({ id }: { readonly id: string }): VNode {
  if (usePastTime() === undefined) return <CapsulePage id={id} />;
  return (
    <Page title="Task not found">
      <Empty icon="timeline" title="This task did not exist at the selected time">
        It was created later, or was already removed. Select another time.
      </Empty>
    </Page>
  );
}

function CapsulePage({ id }: { readonly id: string }): VNode {
  const report = useReport("taskCapsule", id);
  const capsule = report.value?.found ?? undefined;
  const parents = [{ label: "Services", to: "/services" }];
  if (capsule === undefined)
    return (
      <Page title="Task" parents={parents}>
        <Loaded view={report}>{({ warnings }) => <Warnings warnings={warnings} />}</Loaded>
        {(report.value ?? report.error) !== undefined && (
          <Empty icon="search" title={`There is no task ${id}`}>
            Old tasks are removed, and their capsules expire later. The <Link to="/timeline">timeline</Link> may still
            show it.
          </Empty>
        )}
      </Page>
    );
  parents.push({ label: capsule.service, to: pathOf("services", capsule.service) });
  return (
    <Page title={capsule.name} parents={parents} status={<Badge tone="neutral" label="Removed" />}>
      <Card title="Capsule" actions={<span class="muted">The task was removed, and only its capsule remains</span>}>
        <div class="rows">
          <Capsule capsule={capsule} hasFailed={capsule.isFailure} />
          <Properties
            items={[
              ["Node", capsule.node],
              ["Image", capsule.image],
            ]}
          />
        </div>
      </Card>
    </Page>
  );
}

function Capsule({ capsule, hasFailed }: { readonly capsule: TaskCapsule; readonly hasFailed: boolean }): VNode {
  const { error, exitedAtMs, log, omittedLines, results, startedAtMs, summary } = capsule;
  const list = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => list.current?.scrollTo(0, list.current.scrollHeight), [log]);
  return (
    <>
      <Notice tone={hasFailed ? "error" : "neutral"} title={summary}>
        It exited <Time atMs={exitedAtMs} />
        {startedAtMs > 0 && `, after running for ${printDuration(Math.max(0, exitedAtMs - startedAtMs))}`}.
        {hasFailed && error !== "" && `\n${error}`}
      </Notice>
      {results.length > 0 && (
        <>
          <h3>Last health checks</h3>
          <Results results={results} />
        </>
      )}
      <h3>{omittedLines === 0 ? "Last log lines" : `Last ${log.length} log lines`}</h3>
      {log.length === 0 ? (
        <p class="muted">The capsule has no log lines.</p>
      ) : (
        <div ref={list} class="log-list log-wrap task-last-lines" role="group" aria-label="Last log lines" tabIndex={0}>
          <Lines entries={log} hasTimes />
        </div>
      )}
    </>
  );
}
