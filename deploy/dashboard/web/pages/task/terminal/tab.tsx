// The terminal tab. A command starts only when the form is submitted, and the URL can neither start nor suggest one.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { TaskDetails } from "../../../../api/task.ts";
import { usePastTime } from "../../../router.tsx";
import { Icon } from "../../../ui/icon.tsx";
import { Card } from "../../../ui/layout.tsx";
import { Empty } from "../../../ui/states.tsx";
import type { ExecOptions } from "./exec.ts";
import { TerminalWindow } from "./window.tsx";

export function TerminalTab({ task }: { readonly task: TaskDetails }): VNode {
  const isPast = usePastTime() !== undefined;
  if (!isPast) return <LiveTerminal task={task} />;
  return (
    <Card>
      <Empty icon="terminal" title="There is no terminal for a past time">
        Return to the present to run a command.
      </Empty>
    </Card>
  );
}

function LiveTerminal({ task }: { readonly task: TaskDetails }): VNode {
  const [command, setCommand] = useState("sh");
  const [user, setUser] = useState("");
  const [run, setRun] = useState<{ readonly number: number; readonly options: ExecOptions }>();
  const [isOpen, setIsOpen] = useState(false);
  if (run === undefined && !task.acceptsExec)
    return (
      <Card>
        <Empty icon="terminal" title="This task is not running">
          A terminal needs a running task. Its details show why it waits or exited.
        </Empty>
      </Card>
    );
  const start = (event: Event): void => {
    event.preventDefault();
    setRun({ number: (run?.number ?? 0) + 1, options: { task: task.id, command, user: user.trim() } });
    setIsOpen(true);
  };
  const field = { disabled: isOpen, autocapitalize: "off", autocomplete: "off", spellcheck: false } as const;
  return (
    <div class="rows">
      <form class="toolbar task-exec" onSubmit={start}>
        <label>
          Command
          <input {...field} required value={command} onInput={(event) => setCommand(event.currentTarget.value)} />
        </label>
        <label>
          User
          <input
            {...field}
            placeholder="default"
            value={user}
            onInput={(event) => setUser(event.currentTarget.value)}
          />
        </label>
        <button type="submit" class="primary" disabled={isOpen || !task.acceptsExec}>
          <Icon name="terminal" />
          {run === undefined || isOpen ? "Connect" : "Reconnect"}
        </button>
      </form>
      {run === undefined ? (
        <Card>
          <Empty
            icon="terminal"
            title={`Run a command in ${task.name}`}
            command={`tsswarm exec -it ${task.id} ${command}`}
          >
            The audit log records the command. Leaving this tab hangs up the terminal.
          </Empty>
        </Card>
      ) : (
        <TerminalWindow key={run.number} options={run.options} onClose={() => setIsOpen(false)} />
      )}
    </div>
  );
}
