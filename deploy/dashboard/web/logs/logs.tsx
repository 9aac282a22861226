// The logs of a task, or the merged logs of services. The search, the filter and the options are in the URL.

import type { VNode } from "preact";
import { useView } from "../connection/calls.ts";
import { useDenial } from "../permissions.ts";
import { usePastTime, useQuery } from "../router.tsx";
import { Filter, Search } from "../ui/filters.tsx";
import { Empty } from "../ui/states.tsx";
import { Notice } from "../ui/status.tsx";
import { LogPanel } from "./panel.tsx";
import { CustomRange, RangeFilter, useRange } from "./range.tsx";
import { SearchPanel } from "./search.tsx";

export function Logs({
  services = [],
  stack,
  task,
}: {
  readonly services?: readonly string[];
  /** Empty outside a stack. */
  readonly stack: string;
  readonly task?: string;
}): VNode {
  const [[selected], [text]] = [useQuery("task"), useQuery("q")];
  const range = useRange();
  const isPast = usePastTime() !== undefined;
  const params = { services: services.toSorted().join(","), task: task ?? selected };
  const search = range && { ...params, ...range, text };
  const denial = useDenial("logs", stack);
  if (denial !== undefined)
    return (
      <Empty icon="terminal" title="You cannot read these logs">
        {denial}
      </Empty>
    );
  if (task === undefined && services.length === 0) return <Empty icon="service" title="There are no services" />;
  return (
    <div class="rows">
      {isPast && (
        <Notice tone="warning" title="These are the current logs">
          History does not include logs, so they do not follow the selected time.
        </Notice>
      )}
      <div class="toolbar">
        <Search label="Search logs" />
        <RangeFilter />
        {task === undefined && <TaskFilter services={params.services} />}
        <Toggle name="times" label="Timestamps" />
        <Toggle name="wrap" label="Wrap lines" />
      </div>
      <CustomRange />
      {search === undefined ? (
        <LogPanel key={JSON.stringify(params)} params={params} hasSources={task === undefined} />
      ) : (
        <SearchPanel key={JSON.stringify(search)} params={search} hasSources={task === undefined} />
      )}
    </div>
  );
}

function TaskFilter({ services }: { readonly services: string }): VNode {
  const { more = 0, tasks = [] } = useView("logTasks", { services }, { isLive: true }).value ?? {};
  const all = more === 0 ? "All tasks" : `All tasks (${more} more are not listed)`;
  return (
    <Filter name="task" label="Task" options={[["", all], ...tasks.map(({ id, label }) => [id, label] as const)]} />
  );
}

/** On unless the URL says "off". */
function Toggle({ label, name }: { readonly name: string; readonly label: string }): VNode {
  const [value, set] = useQuery(name);
  return (
    <label class="log-toggle">
      <input type="checkbox" checked={value !== "off"} onChange={() => set(value === "off" ? "" : "off")} />
      {label}
    </label>
  );
}
