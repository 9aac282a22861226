// Runs a one-off command: has the leader create its job, keeps that alive, connects to its task, and removes the job.

import { childSignal } from "../../../../proto/base/abort.ts";
import { type ErrorCode, SwarmError, isSwarmError, preconditionError } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import type { RunServiceRequest, RunStatus } from "../../../../proto/gen/one-off.ts";
import type { ScratchSource } from "../../../../proto/gen/scratch-runs.ts";
import type { StreamFrame, TerminalSize } from "../../../../proto/gen/streams.ts";
import { type NormalizedTask, normalizeTask } from "../../../../proto/model/objects.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../../proto/model/task/state.ts";
import type { ResumableStream } from "../../../../proto/rpc/resumable-stream.ts";
import { type Check, follow, lostContact } from "../../follow.ts";
import { type OnProgress, type OperationClient, reportLabeled } from "../../operation.ts";

export interface RunRequest extends RunServiceRequest {
  /** Carries the command's input and output. */
  readonly stream: ResumableStream;
  readonly size?: TerminalSize | undefined;
  /** Aborts to remove the task early. Unlike the client's signal, it leaves the connection usable for that. */
  readonly cancel: AbortSignal;
}

/** Long enough for the nodes to report to a new leader. */
const PENDING_MS_MAX = 15_000;
const REMOVE_MS_MAX = 5_000;
const outageError = lostContact("the command's result is unknown, and its task will be removed");

/** Resolves to the command's exit code once the stream has received all of its output. */
export async function runCommand(
  client: OperationClient,
  request: RunRequest,
  onProgress: OnProgress<{ readonly kind: "starting" } | { readonly kind: "copying"; readonly source: ScratchSource }>,
): Promise<number> {
  using running = childSignal(AbortSignal.any([client.signal, request.cancel]));
  const waiter = { ...client, signal: running.signal };
  const control = await client.control();
  const { jobId, notes, sources } = await control.runService(request, { signal: running.signal });
  try {
    // A manager that drops the field would have created a task with the real volumes. It starts only once connected.
    if (request.earlier !== undefined && sources.length === 0)
      throw preconditionError("the managers do not support service run --at: upgrade them");
    for (const source of sources) onProgress({ kind: "copying", source });
    reportLabeled(onProgress, notes);
    const { id } = await watchTask(waiter, jobId, checkStarting);
    onProgress({ kind: "starting" });
    const exited = connect(waiter, id, request).catch((error: unknown) => {
      if (isSwarmError(error, "OutOfSequence") && request.earlier !== undefined) throw copyLost();
      // Without input, the command can still finish its work.
      if (!isSwarmError(error, "OutOfSequence") || request.stdin) throw error;
      reportLabeled(onProgress, [asWarning("connection-failed", `${error.message}; waiting for the command to exit`)]);
      return watchTask<never>(waiter, jobId, checkDetached);
    });
    return await Promise.race([exited, watchTask<never>(waiter, jobId, () => undefined)]);
  } finally {
    running.abort(new SwarmError("Cancelled", "the command has exited"));
    // If this fails, the leader removes the job when its keep-alive expires.
    await control
      .removeService({ ref: jobId }, { signal: client.signal, timeoutMs: REMOVE_MS_MAX })
      .catch(() => undefined);
  }
}

function copyLost(): SwarmError {
  return preconditionError("the command was stopped, because its node's daemon restarted and deleted the copy");
}

/** The job is kept only while it is watched. */
function watchTask<Result>(
  client: OperationClient,
  ref: string,
  check: Check<NormalizedTask, Result>,
): Promise<Result> {
  async function* open(): AsyncGenerator<RunStatus> {
    for (;;) yield* (await client.control()).watchRun({ ref }, { signal: client.signal });
  }
  return follow(client, { open, outageError }, ({ task }, elapsedMs) => task && check(normalizeTask(task), elapsedMs));
}

function checkStarting(task: NormalizedTask, elapsedMs: number): NormalizedTask | undefined {
  const { error, message, state } = task.status;
  const fail = (reason: string): never => {
    throw preconditionError(`the command was not started: ${error || reason}`);
  };
  if (isTerminal(state)) fail(message);
  if (!wantsToRun(task.desiredState)) fail("its node is no longer available");
  if (elapsedMs >= PENDING_MS_MAX && state < TaskState.ASSIGNED) fail(message);
  if (elapsedMs >= PENDING_MS_MAX && task.desiredState === TaskState.READY) fail("another task is using its volumes");
  return state >= TaskState.STARTING ? task : undefined;
}

function checkDetached({ desiredState, status }: NormalizedTask): undefined {
  if (wantsToRun(desiredState) && !isTerminal(status.state)) return;
  const code = status.container?.exitCode;
  throw preconditionError(
    code === undefined || status.state === TaskState.SHUTDOWN
      ? "the task was lost or stopped, and the command's result is unknown"
      : `the command exited with code ${code}, but its output may be incomplete`,
  );
}

/** Always connects to the same task, because connecting to another would start the command again. */
function connect(client: OperationClient, taskId: string, { size, stream }: RunRequest): Promise<number> {
  let resumes = false;
  async function* requests(signal: AbortSignal): AsyncGenerator<StreamFrame> {
    yield { frame: { $case: "open", value: { taskId, kind: { $case: "run", value: { size, resumes } } } } };
    yield* stream.outgoing(signal);
  }
  async function* open(): AsyncGenerator<StreamFrame> {
    using connection = childSignal(client.signal);
    const { signal } = connection;
    try {
      for await (const { frame } of stream.incoming(
        (await client.control()).exec(requests(signal), { signal }),
        signal,
      )) {
        if (frame?.$case === "error") throw new SwarmError(frame.value.code as ErrorCode, frame.value.message);
        resumes = true;
        yield { frame };
      }
    } finally {
      connection.abort(new SwarmError("Cancelled", "the connection has closed"));
    }
  }
  const unreachable = (last: SwarmError): SwarmError =>
    preconditionError(`the command's result is unknown: ${last.message}`);
  return follow(client, { open, outageError: unreachable }, ({ frame }) =>
    frame?.$case === "exit" ? frame.value.code : undefined,
  );
}
