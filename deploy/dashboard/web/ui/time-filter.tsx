// A filter by date and time. It shows local time. The URL has UTC, so that a link means the same to everyone.

import type { VNode } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { useQuery } from "../router.tsx";
import { localText } from "./local-time.ts";

export function TimeFilter({ label, name }: { readonly name: string; readonly label: string }): VNode {
  const [value, set] = useQuery(name);
  const field = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    // Setting the value would clear a time that is partly typed.
    if (field.current !== null && field.current !== document.activeElement)
      field.current.value = localText(Date.parse(value));
  }, [value]);
  const onInput = (text: string): void => set(Number.isNaN(Date.parse(text)) ? "" : new Date(text).toISOString());
  return (
    <label class="actions muted">
      {label}
      <input ref={field} type="datetime-local" step={1} onInput={(event) => onInput(event.currentTarget.value)} />
    </label>
  );
}
