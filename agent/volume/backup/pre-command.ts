// Runs a schedule's command, such as a database dump, in the task that uses the volume.

import { runCommand } from "../../../native/index.ts";
import { withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { containerIdOf } from "../../../proto/base/container-id.ts";
import { errorText, preconditionError } from "../../../proto/base/errors.ts";
import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import type { TaskCommand } from "../../../proto/gen/volume-jobs.ts";
import type { Writer } from "../rsync/freeze.ts";

const OUTPUT_CHARS_MAX = 300;

export interface PreCommandDeps {
  readonly containers: () => readonly Pick<Writer, "running">[];
  readonly clock: Clock;
}

export async function runPreCommand(
  { clock, containers }: PreCommandDeps,
  { args, taskId, timeoutMs }: TaskCommand,
  signal: AbortSignal,
): Promise<void> {
  const id = containerIdOf(taskId);
  const container = containers()
    .map((each) => each.running())
    .find((each) => each?.id === id);
  if (container === undefined)
    throw preconditionError("the pre-backup command cannot run, because its task has stopped");
  let output = "";
  const onOutput = (chunk: Buffer): void => {
    output = (output + chunk.toString()).slice(-OUTPUT_CHARS_MAX);
  };
  const deadline = { clock, ms: timeoutMs, what: "it", parent: signal };
  const failure = await withDeadline(deadline, (soon) => runCommand(container, { args, onOutput }, soon)).then(
    (code) => (code === 0 ? undefined : `exited with code ${code}`),
    (error: unknown) => `failed: ${errorText(error)}`,
  );
  signal.throwIfAborted();
  if (failure === undefined) return;
  const detail = sanitizeLine(output.trim());
  throw preconditionError(`the pre-backup command ${failure}${detail === "" ? "" : `: ${detail}`}`);
}
