// A text editor with a list of the text's problems. CodeMirror loads on first use.

import type { VNode } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { Loading } from "../ui/states.tsx";
import { Notice } from "../ui/status.tsx";
import type { Problem, TextView } from "./view.ts";

export interface EditorProps {
  readonly label: string;
  readonly value: string;
  /** Without it, the text is read-only. */
  readonly onInput?: ((value: string) => void) | undefined;
  readonly isYaml?: boolean;
  readonly problems?: readonly Problem[] | undefined;
  readonly hint?: string;
}

export function Editor({ hint, isYaml = false, label, onInput, problems, value }: EditorProps): VNode {
  const host = useRef<HTMLDivElement>(null);
  const listener = useRef(onInput);
  listener.current = onInput;
  const [library, setLibrary] = useState<typeof import("./view.ts") | "failed">();
  const [view, setView] = useState<TextView>();
  useEffect(() => void import("./view.ts").then(setLibrary, () => setLibrary("failed")), []);
  useLayoutEffect(() => {
    if (typeof library !== "object" || host.current === null) return undefined;
    const report = onInput && ((text: string) => listener.current?.(text));
    const opened = library.openView(host.current, { isYaml, label, onInput: report });
    setView(opened);
    return opened.close;
  }, [library, isYaml, label, onInput === undefined]);
  useLayoutEffect(() => view?.show(value), [view, value]);
  useLayoutEffect(() => view?.mark(problems ?? []), [view, problems]);
  const jump = (line: number): VNode => (
    <button type="button" onClick={() => view?.goTo(line)}>
      Line {line}
    </button>
  );
  return (
    <div class="action-field">
      {onInput !== undefined && <label>{label}</label>}
      {library === undefined && <Loading />}
      {library === "failed" && <Notice tone="error">The editor could not be loaded. Reload the page.</Notice>}
      <div ref={host} />
      {problems?.map(({ line, message }) => (
        <Notice key={`${line} ${message}`} tone="error" action={line > 0 && jump(line)}>
          {message}
        </Notice>
      ))}
      {hint !== undefined && <small>{hint}</small>}
    </div>
  );
}
