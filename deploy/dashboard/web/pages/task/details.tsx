// A task's details: why it waits or exited, its properties, its health, and the other tasks of its slot.

import type { VNode } from "preact";
import { printBytes } from "../../../../../proto/base/units.ts";
import type { TaskRow } from "../../../api/common.ts";
import type { TaskDetails } from "../../../api/task.ts";
import { useView } from "../../connection/calls.ts";
import { Link, pathOf, usePastTime } from "../../router.tsx";
import { Card, Properties } from "../../ui/layout.tsx";
import { ErrorNotice } from "../../ui/states.tsx";
import { Notice } from "../../ui/status.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { TASK_COLUMNS } from "../../ui/task-table.tsx";
import { Time } from "../../ui/time.tsx";
import { Why } from "../services/why.tsx";
import { CapsuleCard } from "./capsule.tsx";
import { HealthCard } from "./health.tsx";

const SHORT_ID = 12;

export function Details({ task }: { readonly task: TaskDetails }): VNode {
  const hasExited = task.phase === "exited";
  return (
    <>
      {task.error !== "" && hasExited && task.exit === "" && <Notice tone="error">{task.error}</Notice>}
      {hasExited ? task.containerId !== "" && <CapsuleCard task={task} /> : <Waiting task={task} />}
      <div class="columns">
        <Card title="Task">
          <TaskProperties task={task} />
        </Card>
        {!hasExited && <HealthCard task={task} />}
      </div>
      <SlotTasks task={task} />
    </>
  );
}

function Waiting({ task }: { readonly task: TaskDetails }): VNode | null {
  return task.acceptsExec ? null : <Explanation task={task} />;
}

function Explanation({ task }: { readonly task: TaskDetails }): VNode | null {
  const { error, value } = useView("serviceWhy", { service: task.service });
  const why = value?.find(({ taskId }) => taskId === task.id);
  if (why === undefined && task.error === "") return error === undefined ? null : <ErrorNotice error={error} />;
  return (
    <Notice tone="warning" title="Why this task waits">
      {why === undefined ? task.error : <Why {...why} />}
    </Notice>
  );
}

function TaskProperties({ task }: { readonly task: TaskDetails }): VNode {
  const isPast = usePastTime() !== undefined;
  const usage = useView("taskUsage", { id: task.id }).value ?? undefined;
  const limit = usage === undefined || usage.limitBytes === 0 ? "" : ` of ${printBytes(usage.limitBytes)}`;
  const mono = (text: string): VNode | undefined => (text === "" ? undefined : <span class="mono">{text}</span>);
  const link = (section: string, ref: string, text = ref): VNode | undefined =>
    ref === "" ? undefined : <Link to={pathOf(section, ref)}>{text}</Link>;
  const addresses = task.addresses.map(({ address, network }) => (
    <div key={network + address}>
      {mono(address)} on {link("networks", network)}
    </div>
  ));
  const state = (
    <>
      {task.status.label}, <Time atMs={task.sinceMs} />
    </>
  );
  return (
    <Properties
      items={[
        ["State", state],
        ["Message", task.message],
        ["Desired state", task.desiredState],
        ["Result", task.exit],
        ["Service", link("services", task.service)],
        ["Stack", link("stacks", task.stack)],
        ["Node", link("nodes", task.nodeId, task.node)],
        ["Image", mono(task.image)],
        ["Command", mono(task.command)],
        ["Addresses", addresses.length === 0 ? undefined : addresses],
        ["Ports", mono(task.ports.join(", "))],
        ["CPU", isPast ? undefined : usage && `${(usage.cpus * 100).toFixed(1)}% of one CPU`],
        ["Memory", isPast ? undefined : usage && printBytes(usage.bytes) + limit],
        ["Earlier restarts", task.restarts],
        ["Created", <Time key="created" atMs={task.createdAtMs} />],
        ["ID", mono(task.id)],
        ["Container", mono(task.containerId.slice(0, SHORT_ID))],
      ]}
    />
  );
}

function SlotTasks({ task: { id: current, slotTaskCount, slotTasks } }: { readonly task: TaskDetails }): VNode | null {
  if (slotTaskCount < 2) return null;
  const first: Column<TaskRow> = {
    title: "Task",
    class: "nowrap",
    cell: ({ id }) => (
      <>
        <Link to={pathOf("tasks", id)} aria-current={id === current ? "page" : undefined}>
          <span class="mono">{id.slice(0, SHORT_ID)}</span>
        </Link>{" "}
        {id === current && <span class="tag">this task</span>}
      </>
    ),
  };
  const { error, image, node, since, status } = TASK_COLUMNS;
  const cut = slotTaskCount > slotTasks.length && `The nearest ${slotTasks.length} of ${slotTaskCount}`;
  return (
    <Card title="Tasks of this slot" actions={<span class="muted">{cut}</span>} isFlush>
      <Table
        label="Tasks of this slot"
        columns={[first, status, node, image, since, error]}
        rows={slotTasks}
        keyOf={({ id }) => id}
        empty={null}
      />
    </Card>
  );
}
