// The form for a service's environment variables or a node's labels.

import type { ComponentChildren, VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { PairEdits, Variable } from "../../api/actions.ts";
import { Icon } from "../ui/icon.tsx";
import { Notice } from "../ui/status.tsx";
import { VERBATIM } from "./field.tsx";

const ROWS_MAX = 8;

export interface PairsFormProps {
  readonly noun: "variable" | "label";
  readonly initial: readonly Variable[];
  /** Edits that the form starts with. */
  readonly suggested?: readonly Variable[] | undefined;
  readonly frame: (fields: ComponentChildren, edits: PairEdits | undefined) => VNode;
}

export function PairsForm({ frame, initial, noun, suggested = [] }: PairsFormProps): VNode {
  const first = [...new Map([...initial, ...suggested])];
  const [rows, setRows] = useState<readonly Variable[]>(first.length === 0 ? [["", ""]] : first);
  const list = useRef<HTMLDivElement>(null);
  const count = useRef(rows.length);
  useLayoutEffect(() => {
    if (rows.length > count.current) list.current?.lastElementChild?.querySelector("input")?.focus();
    count.current = rows.length;
  }, [rows.length]);
  const before = new Map(initial);
  const filled = rows.filter(([name, value]) => name !== "" || value !== "");
  const names = filled.map(([name]) => name);
  const repeated = names.find((name, index) => name !== "" && names.indexOf(name) < index);
  const set = filled.filter(([name, value]) => before.get(name) !== value);
  const remove = [...before.keys()].filter((name) => !names.includes(name));
  return frame(
    <>
      <div class="action-variables" ref={list}>
        {rows.map(([name, value], index) => (
          <div key={index}>
            <input
              {...VERBATIM}
              aria-label={`Name ${index + 1}`}
              placeholder="name"
              required={value !== ""}
              value={name}
              onInput={(event) => setRows(rows.with(index, [event.currentTarget.value.trim(), value]))}
            />
            <textarea
              {...VERBATIM}
              aria-label={`Value of ${name || `${noun} ${index + 1}`}`}
              placeholder="value"
              rows={Math.min(ROWS_MAX, value.split("\n").length)}
              value={value}
              onInput={(event) => setRows(rows.with(index, [name, event.currentTarget.value]))}
            />
            <button
              type="button"
              class="plain"
              aria-label={`Remove ${name || `${noun} ${index + 1}`}`}
              onClick={() => setRows(rows.toSpliced(index, 1))}
            >
              <Icon name="close" />
            </button>
          </div>
        ))}
      </div>
      <div>
        <button type="button" onClick={() => setRows([...rows, ["", ""]])}>
          <Icon name="plus" />
          Add {noun}
        </button>
      </div>
      {repeated !== undefined && <Notice tone="warning">{repeated} is listed twice. Remove one of them.</Notice>}
    </>,
    repeated !== undefined || set.length + remove.length === 0 ? undefined : { set, remove },
  );
}
