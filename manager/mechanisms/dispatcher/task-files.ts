// Serves a task's secrets and configs to the node that must run it. This is the only way secret contents reach a node.

import { SwarmError, preconditionError } from "../../../proto/base/errors.ts";
import { FILE_KIND_NAMES, versionId } from "../../../proto/model/secrets/files.ts";
import type { NormalizedFileVersion } from "../../../proto/model/objects.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/**
 * Throws PermissionDenied unless the node is meant to run the task, and FailedPrecondition if a file's content is
 * missing.
 */
export function taskFiles(
  view: ReadTx,
  { nodeId, taskId }: { readonly nodeId: string; readonly taskId: string },
): ReadonlySet<NormalizedFileVersion> {
  const task = view.tasks.get(taskId);
  if (
    task?.nodeId !== nodeId ||
    task.kept !== undefined ||
    task.status.state < TaskState.ASSIGNED ||
    isTerminal(task.status.state) ||
    !wantsToRun(task.desiredState)
  )
    throw new SwarmError("PermissionDenied", `node ${nodeId} is not assigned to run this task`);
  const versions = FILE_KIND_NAMES.flatMap((noun) =>
    task.spec.container[`${noun}s`].map((reference) => {
      const { name } = reference;
      const version = view.fileVersions.get(versionId(reference));
      if (version === undefined) throw preconditionError(`${noun} ${name} was removed`);
      if (version.data.length > 0) return version;
      throw preconditionError(
        `${noun} ${name} has no content because it was restored from an unencrypted backup; set it with 'tsswarm ${noun} set ${name}'`,
      );
    }),
  );
  return new Set(versions);
}
