// The terminal tabs. A command starts only when the form is submitted, and the URL can neither start nor suggest one.

import "../task.css";
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { TaskDetails } from "../../../../api/task.ts";
import { useDenial } from "../../../permissions.ts";
import { usePastTime } from "../../../router.tsx";
import { Icon } from "../../../ui/icon.tsx";
import { Card } from "../../../ui/layout.tsx";
import { Empty } from "../../../ui/states.tsx";
import type { ExecOptions, ExecTarget } from "./exec.ts";
import { TerminalWindow } from "./window.tsx";

interface TerminalProps {
  readonly target: ExecTarget;
  readonly stack: string;
  readonly canStart: boolean;
  /** Shown until the first command starts. */
  readonly introOf: (command: string) => VNode;
}

export function TerminalTab({ task }: { readonly task: TaskDetails }): VNode {
  const introOf = (command: string): VNode => (
    <Empty icon="terminal" title={`Run a command in ${task.name}`} command={`tsswarm exec -it ${task.id} ${command}`}>
      The audit log records the command. Leaving this tab hangs up the terminal.
    </Empty>
  );
  return <Terminal target={{ task: task.id }} stack={task.stack} canStart={task.acceptsExec} introOf={introOf} />;
}

export function ShellTab({ service, stack }: Readonly<Record<"service" | "stack", string>>): VNode {
  const introOf = (command: string): VNode => (
    <Empty
      icon="terminal"
      title="Run a command in a new task"
      command={`tsswarm service run -it --entrypoint "" ${service} ${command}`}
    >
      It has the service's image, variables, secrets and networks, and gets no traffic. Leaving this tab removes it.
    </Empty>
  );
  return <Terminal target={{ service }} stack={stack} canStart introOf={introOf} />;
}

function Terminal(props: TerminalProps): VNode {
  const denial = useDenial("exec", props.stack);
  if (usePastTime() === undefined && denial === undefined) return <LiveTerminal {...props} />;
  return (
    <Card>
      <Empty
        icon="terminal"
        title={denial === undefined ? "There is no terminal for a past time" : "You cannot run commands here"}
      >
        {denial ?? "Return to the present to run a command."}
      </Empty>
    </Card>
  );
}

function LiveTerminal({ canStart, introOf, target }: TerminalProps): VNode {
  const [command, setCommand] = useState("sh");
  const [user, setUser] = useState("");
  const [run, setRun] = useState<{ readonly number: number; readonly options: ExecOptions }>();
  const [isOpen, setIsOpen] = useState(false);
  if (run === undefined && !canStart)
    return (
      <Card>
        <Empty icon="terminal" title="This task is not running">
          A terminal needs a running task. Its details show why it waits or exited.
        </Empty>
      </Card>
    );
  const start = (event: Event): void => {
    event.preventDefault();
    setRun({ number: (run?.number ?? 0) + 1, options: { ...target, command, user: user.trim() } });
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
        <button type="submit" class="primary" disabled={isOpen || !canStart}>
          <Icon name="terminal" />
          {run === undefined || isOpen ? "Connect" : "Reconnect"}
        </button>
      </form>
      {run === undefined ? (
        <Card>{introOf(command)}</Card>
      ) : (
        <TerminalWindow key={run.number} options={run.options} onClose={() => setIsOpen(false)} />
      )}
    </div>
  );
}
