// Shows a plan and the equivalent command.

import type { VNode } from "preact";
import { useRef, useState } from "preact/hooks";
import type { Plan, PlannedTaskRow } from "../../api/actions.ts";
import { Icon } from "../ui/icon.tsx";
import { Notice } from "../ui/status.tsx";
import { type Column, Table } from "../ui/table.tsx";

const SIGN_TONES: Readonly<Record<string, string>> = { "+": "ok", "-": "error", "~": "busy" };
const SIGNS = { Keep: "=", Create: "+", Replace: "~", Remove: "-" } as const;

const COLUMNS: readonly Column<PlannedTaskRow>[] = [
  { title: "Task", cell: ({ name }) => name },
  {
    title: "Change",
    class: "nowrap",
    cell: ({ change }) => <span class={`action-change ${toneOf(SIGNS[change])}`}>{change}</span>,
  },
  { title: "Node", cell: ({ node }) => node.replace(" -> ", " → ") },
];
const PROBLEM: Column<PlannedTaskRow> = { title: "Problem", class: "wide", cell: ({ error }) => error };

function toneOf(line: string): string {
  return `tone-${SIGN_TONES[line.trimStart().charAt(0)] ?? "neutral"}`;
}

export function PlanView({ plan }: { readonly plan: Plan }): VNode {
  const { changes, note, omitted, summary, tasks, warnings } = plan;
  const hasProblems = tasks.some(({ error }) => error !== "");
  return (
    <section class="rows" aria-label="Plan">
      <h3>Plan</h3>
      {note !== "" && <p>{note}</p>}
      {warnings.length > 0 && (
        <Notice tone="warning" title={warnings.length === 1 ? "Warning" : `${warnings.length} warnings`}>
          {warnings.map((warning) => warning.replace(/^WARNING: /, "")).join("\n")}
        </Notice>
      )}
      {hasProblems && <Notice tone="warning">Some tasks cannot start or move. The table has the reasons.</Notice>}
      {changes.length > 0 && (
        <ul class="action-diff" aria-label="Changes">
          {changes.map((line, index) => (
            <li key={index} class={toneOf(line)}>
              {line}
            </li>
          ))}
        </ul>
      )}
      {summary !== "" && <p class="muted">{summary}</p>}
      {tasks.length > 0 && (
        <div class="action-tasks">
          <Table
            label="Planned tasks"
            columns={hasProblems ? [...COLUMNS, PROBLEM] : COLUMNS}
            rows={tasks}
            keyOf={({ change, name, node }) => `${name} ${change} ${node}`}
            empty={null}
          />
        </div>
      )}
      {omitted > 0 && <p class="muted">{omitted} more lines are not shown. The CLI's --plan lists them all.</p>}
    </section>
  );
}

export function CommandView({ command }: { readonly command: string }): VNode {
  const [label, setLabel] = useState("Copy");
  const text = useRef<HTMLPreElement>(null);
  const copy = async (): Promise<void> => {
    try {
      await navigator.clipboard.writeText(command);
      setLabel("Copied");
    } catch {
      // Browsers can deny the clipboard, and then the user copies the selection.
      if (text.current !== null) getSelection()?.selectAllChildren(text.current);
      setLabel("Selected");
    }
  };
  return (
    <section class="action-command" aria-label="Equivalent command">
      <h3>Equivalent command</h3>
      <button type="button" class="small" aria-live="polite" onClick={() => void copy()}>
        <Icon name="copy" />
        {label}
      </button>
      <pre ref={text}>{command}</pre>
    </section>
  );
}
