// A service's revisions, and the differences between two of them.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { RevisionRow, ServiceRevisions, ServiceSummary } from "../../../api/services.ts";
import { RollbackButton } from "../../actions/buttons.tsx";
import { useView } from "../../connection/calls.ts";
import { Link, pathOf, usePastTime, useQuery } from "../../router.tsx";
import { Card } from "../../ui/layout.tsx";
import { Empty, Loaded } from "../../ui/states.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { Time } from "../../ui/time.tsx";

const TONES: Readonly<Record<string, string>> = { "+": "ok", "-": "error", "~": "warning" };

export function Revisions({ service }: { readonly service: ServiceSummary }): VNode {
  const [[from], [to]] = [useQuery("from"), useQuery("to")];
  const isPast = usePastTime() !== undefined;
  const params = { service: service.id, from, to, last: isPast ? String(service.revision) : "" };
  // This is not part of the URL, so that a link never opens with the values on the screen.
  const [isRevealed, setRevealed] = useState(false);
  const shown = isRevealed ? ({ ...params, values: "shown" } as const) : params;
  const view = useView("serviceRevisions", shown, { isLive: true, keepsValue: true });
  const toggle = (
    <button type="button" class="small" onClick={() => setRevealed(!isRevealed)}>
      {isRevealed ? "Conceal values" : "Reveal values"}
    </button>
  );
  const path = pathOf("services", service.name, "revisions");
  const empty = (
    <Empty icon="timeline" title="The revisions of that time are no longer stored">
      The settings tab shows the service as it was.
    </Empty>
  );
  if (isPast && view.error?.code === "NotFound") return <Card>{empty}</Card>;
  const columns: readonly Column<RevisionRow>[] = [
    {
      title: "Revision",
      cell: ({ number }) => (
        <>
          <Link to={`${path}?to=${number}`}>Revision {number}</Link>{" "}
          {number === service.revision && <span class="tag">current</span>}
        </>
      ),
    },
    { title: "Action", cell: ({ action }) => action },
    { title: "Author", cell: ({ author }) => author },
    { title: "Image", class: "mono", cell: ({ image }) => image },
    { title: "Created", class: "nowrap", cell: ({ atMs }) => <Time atMs={atMs} /> },
  ];
  const rollback: Column<RevisionRow> = {
    title: "Restore",
    cell: ({ number }) =>
      number < service.revision && <RollbackButton service={service.name} stack={service.stack} revision={number} />,
  };
  return (
    <Loaded view={view}>
      {(value) => (
        <>
          {value.revisions.length > 1 && <Differences {...value} toggle={toggle} />}
          <Card title="Revisions" isFlush>
            <Table
              label="Revisions"
              columns={isPast || value.revisions.length < 2 ? columns : [...columns, rollback]}
              rows={value.revisions}
              keyOf={({ number }) => String(number)}
              empty={empty}
            />
          </Card>
        </>
      )}
    </Loaded>
  );
}

function Differences({ from, lines, revisions, to, toggle }: ServiceRevisions & { readonly toggle: VNode }): VNode {
  const [[, setFrom], [, setTo]] = [useQuery("from"), useQuery("to")];
  const select = (label: string, value: number, set: (value: string) => void): VNode => (
    <select aria-label={label} value={String(value)} onChange={(event) => set(event.currentTarget.value)}>
      {[...new Set([...revisions.map(({ number }) => number), value])].map((number) => (
        <option key={number} value={String(number)}>
          Revision {number}
        </option>
      ))}
    </select>
  );
  // Choosing one side fixes the other, whose default would otherwise follow it.
  const choose = (pair: { readonly from: string; readonly to: string }): void => {
    setFrom(pair.from);
    setTo(pair.to);
  };
  const actions = (
    <>
      {select("From revision", from, (value) => choose({ from: value, to: String(to) }))}
      to
      {select("To revision", to, (value) => choose({ from: String(from), to: value }))}
      {toggle}
    </>
  );
  return (
    <Card title="Differences" actions={actions}>
      {lines === undefined ? (
        <p class="muted">One of these revisions is not stored. Select another.</p>
      ) : lines.length === 0 ? (
        <p class="muted">
          {from === to ? "Select two different revisions." : `Revisions ${from} and ${to} show no differences.`}
        </p>
      ) : (
        <ul class="service-diff">
          {lines.map((line, index) => (
            <li key={index} class={`tone-${TONES[line.charAt(0)] ?? "neutral"}`}>
              {line}
            </li>
          ))}
        </ul>
      )}
    </Card>
  );
}
