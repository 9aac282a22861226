// A service's latest update or rollback: its progress, and each slot's old and new task.

import type { VNode } from "preact";
import type { TaskRow } from "../../../api/common.ts";
import type { ServiceSummary, UpdateStep } from "../../../api/services.ts";
import { PromoteButton } from "../../actions/buttons.tsx";
import { useView } from "../../connection/calls.ts";
import { Link, pathOf, useQuery } from "../../router.tsx";
import { Icon } from "../../ui/icon.tsx";
import { Card } from "../../ui/layout.tsx";
import { ErrorNotice } from "../../ui/states.tsx";
import { Badge, Meter, Notice } from "../../ui/status.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { Time } from "../../ui/time.tsx";

const COLUMNS: readonly Column<UpdateStep>[] = [
  { title: "Slot", cell: ({ name }) => name },
  { title: "Progress", cell: ({ status }) => <Badge {...status} /> },
  { title: "Old task", class: "wide", cell: ({ before }) => before && <Version {...before} /> },
  { title: "New task", class: "wide", cell: ({ after }) => after && <Version {...after} /> },
];

export function Update({ service }: { readonly service: ServiceSummary }): VNode | null {
  const { error, value: update } = useView("serviceUpdate", { service: service.id });
  const [selected, select] = useQuery("update");
  if (update === undefined || update === null) return error === undefined ? null : <ErrorNotice error={error} />;
  const { completedAtMs, isCanary, isRollback, message, reason, startedAtMs, status, steps, total, updated } = update;
  const isOver = completedAtMs > 0;
  const isOpen = !isOver || selected === "open";
  const actions = (
    <>
      <Link to={pathOf("services", service.name, "revisions")}>What changed</Link>
      {isCanary && <PromoteButton service={service.name} stack={service.stack} />}
      {isOver && (
        <button
          type="button"
          class="plain small service-toggle"
          aria-expanded={isOpen}
          onClick={() => select(isOpen ? "" : "open")}
        >
          Task by task
          <Icon name="down" />
        </button>
      )}
    </>
  );
  return (
    <Card title={isRollback ? "Rollback" : "Rolling update"} isFlush actions={actions}>
      <div class="card-body rows">
        <div class="toolbar" role="status">
          <Badge {...status} />
          <strong>
            {updated} of {total} tasks up to date
          </strong>
          <span class="muted">
            {isOver ? "Completed" : "Started"} <Time atMs={isOver ? completedAtMs : startedAtMs} />
          </span>
        </div>
        {!isOver && <Meter label="Tasks up to date" share={updated / total} tone={status.tone} />}
        {status.tone !== "ok" && <p class="muted">{message}</p>}
        {reason !== "" && (
          <Notice tone="error" title={isRollback ? "Why it was rolled back" : "Why it stopped"}>
            {reason}
          </Notice>
        )}
      </div>
      {isOpen && total > steps.length && (
        <p class="service-cut">
          Listing {steps.length} of {total} slots, failed and changing ones first.
        </p>
      )}
      {isOpen && <Table label="Update by slot" columns={COLUMNS} rows={steps} keyOf={({ key }) => key} empty={null} />}
    </Card>
  );
}

function Version({ error, id, image, node, status }: TaskRow): VNode {
  return (
    <>
      <Badge {...status} />{" "}
      <Link to={pathOf("tasks", id)}>
        <span class="mono">{image}</span>
      </Link>{" "}
      {node !== "" && <span class="muted">on&nbsp;{node}</span>}
      {error !== "" && <div class="service-note">{error}</div>}
    </>
  );
}
