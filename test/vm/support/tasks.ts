// The tasks of a service or a node, as a manager lists them.

import { eventually } from "../../cluster/support/timeouts.ts";
import { type Machine, PATIENCE_MS } from "./machine.ts";

export interface Task {
  readonly ID: string;
  readonly Name: string;
  readonly Image: string;
  readonly Node: string;
  readonly DesiredState: string;
  readonly CurrentState: string;
  readonly Error: string;
}

export const isRunning = ({ CurrentState }: Task): boolean => CurrentState.startsWith("Running");

export const runOnBoth = (tasks: readonly Task[]): boolean =>
  new Set(tasks.filter(isRunning).map(({ Node }) => Node)).size === 2;

export function tasksOf(manager: Machine, service: string): Promise<readonly Task[]> {
  return listTasks(manager, ["service", "ps", service]);
}

/** Unlike `tasksOf`, needs no service to exist. */
export function tasksOn(manager: Machine): Promise<readonly Task[]> {
  return listTasks(manager, ["node", "ps", manager.name]);
}

async function listTasks(manager: Machine, command: readonly string[]): Promise<readonly Task[]> {
  const rows = await manager.tsswarm(...command, "--no-trunc", "--format", "json");
  return rows
    .split("\n")
    .filter((row) => row !== "")
    .map((row) => JSON.parse(row) as Task);
}

/** Waits until a service's tasks meet the condition, and returns them. */
export async function untilTasks(
  manager: Machine,
  service: string,
  wanted: (tasks: readonly Task[]) => boolean,
): Promise<readonly Task[]> {
  let last: readonly Task[] = [];
  let refusal = "";
  return eventually(
    async () => {
      try {
        last = await tasksOf(manager, service);
        return wanted(last) ? last : undefined;
      } catch (error) {
        // A daemon or a network that has just restarted may not answer yet.
        refusal = String(error);
        return undefined;
      }
    },
    () => `${JSON.stringify(last, undefined, 2)}\n${refusal}`,
    { boundMs: PATIENCE_MS, stepMs: 3000 },
  );
}
