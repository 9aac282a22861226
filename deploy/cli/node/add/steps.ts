// Reports the progress of `node add`, and names the step in its errors.

import { withDeadline } from "../../../../proto/base/abort.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { errorText, isSwarmError, rewrap } from "../../../../proto/base/errors.ts";
import { sanitizeLine } from "../../../../proto/base/sanitize.ts";
import { type Context, print } from "../../context.ts";

/** The time limit of one request to the managers. */
export const CALL_MS = 60_000;

const STEPS = {
  cluster: "Checking the cluster",
  inspect: "Checking the host",
  token: "Creating a join token",
  upload: "Uploading the package",
  install: "Installing the package",
  start: "Starting the daemon",
  doctor: "Running doctor",
  join: "Joining the cluster",
  label: "Labeling the node",
  ready: "Waiting for the node",
  network: "Checking the network",
} as const;

export async function step<T>(context: Context, name: keyof typeof STEPS, work: () => Promise<T>): Promise<T> {
  context.signal.throwIfAborted();
  print(context, STEPS[name]);
  try {
    return await work();
  } catch (error) {
    context.signal.throwIfAborted();
    if (!isSwarmError(error)) throw error;
    const message = `step "${STEPS[name]}" failed: ${errorText(error)}\nIt is safe to run this command again.`;
    throw rewrap(error, message);
  }
}

/** Prints a result of the current step. */
export function detail(context: Context, text: string): void {
  print(context, `  ${sanitizeLine(text)}`);
}

/** A step that only calls the managers, with a time limit. */
export function clusterStep<T>(
  context: Context,
  name: keyof typeof STEPS,
  work: (context: Context) => Promise<T>,
): Promise<T> {
  const deadline = { clock: systemClock, ms: CALL_MS, what: "the request to the managers", parent: context.signal };
  return step(context, name, () => withDeadline(deadline, (signal) => work({ ...context, signal })));
}
