// Runs one step of `addNode`: reports its start, and names it in its errors.

import { withDeadline } from "../../../../../proto/base/abort.ts";
import { systemClock } from "../../../../../proto/base/clock.ts";
import { errorText, isSwarmError, rewrap } from "../../../../../proto/base/errors.ts";
import type { OnProgress, OperationClient } from "../../../operation.ts";
import type { RemoteHost } from "./remote-host.ts";
import { ADD_STEP_TITLES, type AddNodeProgress, type AddNodeRequest, type AddNodeStep } from "./request.ts";

/** The time limit of one request to the managers. */
export const CALL_MS = 60_000;

/** What the steps of one run share. */
export interface Run {
  readonly client: OperationClient;
  readonly request: AddNodeRequest;
  readonly onProgress: OnProgress<AddNodeProgress>;
  readonly host: RemoteHost;
}

export async function step<T>({ client, onProgress }: Run, name: AddNodeStep, work: () => Promise<T>): Promise<T> {
  client.signal.throwIfAborted();
  onProgress({ kind: "step", step: name });
  try {
    return await work();
  } catch (error) {
    client.signal.throwIfAborted();
    if (!isSwarmError(error)) throw error;
    const failure = `step "${ADD_STEP_TITLES[name]}" failed: ${errorText(error)}`;
    throw rewrap(error, `${failure}\nIt is safe to run this command again.`);
  }
}

/** A step that only calls the managers. `work` gets a client whose signal also aborts after `CALL_MS`. */
export function clusterStep<T>(run: Run, name: AddNodeStep, work: (client: OperationClient) => Promise<T>): Promise<T> {
  const { client } = run;
  const deadline = { clock: systemClock, ms: CALL_MS, what: "the request to the managers", parent: client.signal };
  return step(run, name, () => withDeadline(deadline, (signal) => work({ ...client, signal })));
}
