// Shows the output of a job's run that a command has started, and makes its result the command's exit code.

import { isSwarmError } from "../../../proto/base/errors.ts";
import type { RunOptions } from "../../client/operations/service/job-run.ts";
import { type Context, failureText, inform } from "../context.ts";
import { showLogs } from "./logs.ts";

/** The logs of earlier tasks of a large run are left to `tsswarm logs`. */
const TASKS_MAX = 10;
const INTERRUPTED = 130;

interface Shown {
  readonly name: string;
  readonly detach: boolean;
  /** How many lines of each task to print, or "all". */
  readonly tail: string;
  /** Prints only the output of a run that failed. */
  readonly quiet?: boolean;
}

/** `start` returns whether it has started a run. */
export async function withRunResult(
  context: Context,
  { detach, name, quiet = false, tail }: Shown,
  start: (options: RunOptions) => Promise<boolean>,
): Promise<void> {
  let exitCode: number | undefined;
  const onRunEnded: RunOptions["onRunEnded"] = async (run) => {
    exitCode = run.exitCode;
    if (quiet && exitCode === 0) return;
    const flags = { tail, raw: run.taskIds.length === 1, resolve: true, taskIds: false, trunc: true };
    if (run.taskIds.length > TASKS_MAX) inform(context, `For the earlier tasks' output, run: tsswarm logs ${name}`);
    for (const id of run.taskIds.slice(-TASKS_MAX))
      await showLogs(context, id, flags).catch((error: unknown) => {
        // The run's result matters more than its output.
        if (!isSwarmError(error) || context.signal.aborted) throw error;
        inform(context, `The job's output is unavailable: ${error.message}`);
      });
  };
  try {
    if (!(await start({ detach, onRunEnded }))) return;
    if (detach) inform(context, `Started a run of job ${name}. Follow it with: tsswarm logs -f ${name}`);
    else if (exitCode === undefined) context.exit(INTERRUPTED);
  } catch (error) {
    if (!exitCode || !isSwarmError(error)) throw error;
    inform(context, failureText(error));
    context.exit(exitCode);
  }
}
