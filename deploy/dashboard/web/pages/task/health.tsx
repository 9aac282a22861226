// A task's health check and its recent results.

import type { VNode } from "preact";
import { printDuration } from "../../../../../proto/base/units.ts";
import type { HealthResult, HealthSettings, TaskDetails } from "../../../api/task.ts";
import { usePastTime } from "../../router.tsx";
import { Card, Properties } from "../../ui/layout.tsx";
import { Empty, Loaded } from "../../ui/states.tsx";
import { Badge } from "../../ui/status.tsx";
import { Time } from "../../ui/time.tsx";
import { Warnings, useReport } from "./report.tsx";

export function HealthCard({ task }: { readonly task: TaskDetails }): VNode {
  const isPast = usePastTime() !== undefined;
  const { health, healthCheck, phase } = task;
  return (
    <Card title="Health checks" actions={health !== null && <Badge {...health} />}>
      {health === null && healthCheck === null ? (
        <Empty
          icon="neutral"
          title={phase === "waiting" ? "The service defines no health check" : "No health check"}
          command={`tsswarm service update --health-cmd COMMAND ${task.service}`}
        >
          With a check, a task gets traffic only once it is healthy, and is replaced if it becomes unhealthy.
        </Empty>
      ) : phase === "running" && !isPast ? (
        <LiveHealth task={task} />
      ) : (
        <div class="rows">
          <Settings check={healthCheck} />
          <p class="muted">{isPast ? "History does not include results." : "Checks begin when the task starts."}</p>
        </div>
      )}
    </Card>
  );
}

function LiveHealth({ task }: { readonly task: TaskDetails }): VNode {
  const report = useReport("taskHealth", task.id);
  return (
    <div class="rows">
      <Settings check={report.value?.found?.check ?? task.healthCheck} />
      <Loaded view={report}>
        {({ found, warnings }) => {
          if (warnings.length > 0) return <Warnings warnings={warnings} />;
          if (found === null) return <p class="muted">No results: the container is not running.</p>;
          return found.results.length === 0 ? (
            <p class="muted">No results yet.</p>
          ) : (
            <Results results={found.results} />
          );
        }}
      </Loaded>
    </div>
  );
}

function Settings({ check }: { readonly check: HealthSettings | null }): VNode {
  const command = check === null || check.command === "" ? "Defined by the image" : <code>{check.command}</code>;
  return (
    <Properties
      items={[
        ["Command", command],
        ["Timing", check?.timing],
      ]}
    />
  );
}

export function Results({ results }: { readonly results: readonly HealthResult[] }): VNode {
  return (
    <ol class="task-checks" aria-label="Health check results">
      {results.map(({ atMs, durationMs, output, status }) => (
        <li key={atMs}>
          <Badge {...status} />
          <span class="muted">
            <Time atMs={atMs} />, took {printDuration(durationMs)}
          </span>
          {output !== "" && <pre>{output}</pre>}
        </li>
      ))}
    </ol>
  );
}
