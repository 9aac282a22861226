// A service's first tab: its update or runs, and the task of each slot with the reason why it waits.

import type { ComponentChildren, VNode } from "preact";
import type { TaskRow } from "../../../api/common.ts";
import type { Explanation, ServiceSummary, ServiceTasks, SlotRow } from "../../../api/services.ts";
import { useView } from "../../connection/calls.ts";
import { Link, pathOf, useQuery } from "../../router.tsx";
import { Search } from "../../ui/filters.tsx";
import { Icon } from "../../ui/icon.tsx";
import { Card } from "../../ui/layout.tsx";
import { Empty, ErrorNotice, Loaded } from "../../ui/states.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { TASK_COLUMNS } from "../../ui/task-table.tsx";
import { Runs } from "./runs.tsx";
import { Update } from "./update.tsx";
import { Why } from "./why.tsx";

/** The managers' limit for one response. */
const WHY_MAX = 100;

/** A row without a slot is an earlier task. */
interface Row extends TaskRow {
  readonly slot?: SlotRow;
}

export function Tasks({ service }: { readonly service: ServiceSummary }): VNode {
  const [[search], [open]] = [useQuery("q"), useQuery("slot")];
  const view = useView("serviceTasks", { service: service.id, search, open }, { keepsValue: true });
  return (
    <>
      {service.job === undefined ? <Update service={service} /> : <Runs service={service} job={service.job} />}
      <Card title="Tasks" isFlush actions={<Search label="Search tasks" />}>
        <Loaded view={view}>{(tasks) => <Slots service={service.id} tasks={tasks} />}</Loaded>
      </Card>
    </>
  );
}

function Slots({ service, tasks }: { readonly service: string; readonly tasks: ServiceTasks }): VNode {
  const why = useView("serviceWhy", { service });
  const explained = new Map(why.value?.map((each) => [each.taskId, each]));
  const { matching, slots, total } = tasks;
  const rows = slots.flatMap((slot): readonly Row[] => [{ ...slot.task, slot }, ...slot.earlier]);
  const columns: readonly Column<Row>[] = [
    { title: "Task", cell: (row) => <Name row={row} /> },
    TASK_COLUMNS.status,
    TASK_COLUMNS.node,
    {
      ...TASK_COLUMNS.image,
      cell: ({ image, slot }: Row) => (
        <>
          {image} {slot?.isOutdated === true && <span class="tag service-tag">outdated</span>}
        </>
      ),
    },
    TASK_COLUMNS.since,
    { title: "Details", class: "wide", cell: (row) => details(row, explained.get(row.id)) },
  ];
  const empty =
    total === 0 ? (
      <Empty icon="service" title="No tasks">
        The service needs none now, or no node is eligible for one.
      </Empty>
    ) : (
      <Empty icon="search" title="No task matches">
        Search for a name, ID, node, image, state or error.
      </Empty>
    );
  return (
    <>
      {why.error !== undefined && <ErrorNotice error={why.error} />}
      {matching > slots.length && (
        <p class="service-cut">
          Listing {slots.length} of {matching} tasks, failed and waiting ones first. Search to find the others.
        </p>
      )}
      {explained.size >= WHY_MAX && <p class="service-cut">Only the first {WHY_MAX} waiting tasks are explained.</p>}
      <Table label="Tasks" columns={columns} rows={rows} keyOf={({ id }) => id} empty={empty} />
    </>
  );
}

function details({ error, slot }: Row, explanation: Explanation | undefined): ComponentChildren {
  return slot?.isWaiting === true && explanation !== undefined ? <Why {...explanation} /> : error;
}

function Name({ row: { id, name, slot } }: { readonly row: Row }): VNode {
  const [open, setOpen] = useQuery("slot");
  if (slot === undefined)
    return (
      <Link class="service-earlier" to={pathOf("tasks", id)} aria-label={`Earlier task ${id} of ${name}`}>
        {id.slice(0, 12)}
      </Link>
    );
  const isOpen = open === slot.key;
  return (
    <div class="service-slot">
      <Link to={pathOf("tasks", id)}>{name}</Link>
      {slot.earlierCount > 0 && (
        <button
          type="button"
          class="plain small"
          aria-expanded={isOpen}
          onClick={() => setOpen(isOpen ? "" : slot.key)}
        >
          {isOpen && slot.earlier.length > 0 && slot.earlier.length < slot.earlierCount && `${slot.earlier.length} of `}
          {slot.earlierCount} earlier
          <Icon name="down" />
        </button>
      )}
    </div>
  );
}
