// One run of a command: its screen and its status. The screen remains after the command has exited.

import type { VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { Status } from "../../../../api/common.ts";
import { ErrorNotice } from "../../../ui/states.tsx";
import { Badge, Notice } from "../../../ui/status.tsx";
import { type ExecEvent, type ExecOptions, startExec } from "./exec.ts";
import type { Screen } from "./screen.ts";

type State = ExecEvent | { readonly type: "connecting" | "disconnected" };

const NOT_LOADED = { code: "Unavailable", message: "failed to load the terminal: reload the page" } as const;
/** Keys that the keyboard of a phone lacks. */
const KEYS = { Esc: "\u001b", Tab: "\t", "Ctrl+C": "\u0003", "Ctrl+D": "\u0004", Up: "\u001b[A" };

export interface TerminalWindowProps {
  readonly options: ExecOptions;
  readonly onClose: () => void;
}

export function TerminalWindow({ onClose, options }: TerminalWindowProps): VNode {
  const host = useRef<HTMLDivElement>(null);
  const running = useRef<{ readonly screen: Screen; readonly stop: () => void }>(null);
  const [state, setState] = useState<State>({ type: "connecting" });
  const [hasStarted, setHasStarted] = useState(false);
  const isOpen = state.type === "connecting" || state.type === "started";
  const change = (next: State): void => {
    setState(next);
    if (next.type === "started") setHasStarted(true);
    else onClose();
  };
  useEffect(() => {
    let isMounted = true;
    import("./screen.ts")
      .then(({ openScreen }) => {
        if (!isMounted || host.current === null) return;
        const screen = openScreen(host.current);
        running.current = { screen, stop: startExec(screen.terminal, options, change) };
        screen.terminal.focus();
      })
      .catch(() => change({ type: "error", error: NOT_LOADED }));
    return () => {
      isMounted = false;
      running.current?.stop();
      running.current?.screen.close();
    };
  }, []);
  const disconnect = (): void => {
    running.current?.stop();
    change({ type: "disconnected" });
  };
  const press = (data: string): void => {
    running.current?.screen.terminal.input(data);
    running.current?.screen.terminal.focus();
  };
  return (
    <>
      {state.type === "error" && <ErrorNotice error={state.error} />}
      {state.type === "started" &&
        state.warnings?.map((text) => (
          <Notice key={text} tone="warning">
            {text.replace(/^WARNING: /, "")}
          </Notice>
        ))}
      {state.type === "failed" && (
        <Notice tone="error" title="The command could not run">
          {state.message}
          {state.isMissing && "\nThe image may have no shell. Enter the path of a program that it contains."}
        </Notice>
      )}
      <section class="card task-terminal" aria-label="Terminal" hidden={!isOpen && !hasStarted}>
        <header>
          <span role="status">
            <Badge {...statusOf(state)} />
          </span>
          <span class="muted">Shift+Tab leaves the terminal</span>
          <div class="actions">
            <button type="button" class="small" disabled={state.type !== "started"} onClick={disconnect}>
              Disconnect
            </button>
          </div>
        </header>
        <div class="actions task-keys">
          {Object.entries(KEYS).map(([name, data]) => (
            <button key={name} type="button" class="small" disabled={!isOpen} onClick={() => press(data)}>
              {name}
            </button>
          ))}
        </div>
        <div ref={host} class="task-screen" />
      </section>
    </>
  );
}

function statusOf(state: State): Status {
  if (state.type === "connecting") return { tone: "busy", label: "Connecting" };
  if (state.type === "started") return { tone: "ok", label: "Connected" };
  if (state.type !== "exit") return { tone: "neutral", label: "Disconnected" };
  return { tone: state.code === 0 ? "neutral" : "error", label: `Exited with code ${state.code}` };
}
