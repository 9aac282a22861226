// The one way by which the content of a secret leaves the managers for a node: that node asks for the files of a task that it is to run.

import { SwarmError } from "../../proto/base/errors.ts";
import { FILE_NOUNS, versionId } from "../../proto/model/files.ts";
import type { WholeFileVersion } from "../../proto/model/objects.ts";
import { TaskState, isEnded, wantsToRun } from "../../proto/model/task-state.ts";
import type { ReadTx } from "../store/tx.ts";

/** Each once. Throws PermissionDenied for any other task, and FailedPrecondition for a content that is not there. */
export function taskFiles(
  view: ReadTx,
  { nodeId, taskId }: { readonly nodeId: string; readonly taskId: string },
): ReadonlySet<WholeFileVersion> {
  const task = view.tasks.get(taskId);
  if (
    task?.nodeId !== nodeId ||
    task.kept !== undefined ||
    task.status.state < TaskState.ASSIGNED ||
    isEnded(task.status.state) ||
    !wantsToRun(task.desiredState)
  )
    throw new SwarmError("PermissionDenied", `node ${nodeId} is not to run this task`);
  const versions = FILE_NOUNS.flatMap((noun) =>
    task.spec.container[`${noun}s`].map((reference) => {
      const { name } = reference;
      const version = view.fileVersions.get(versionId(reference));
      if (version === undefined) throw new SwarmError("FailedPrecondition", `${noun} ${name} was removed`);
      if (version.data.length > 0) return version;
      throw new SwarmError(
        "FailedPrecondition",
        `${noun} ${name} has no content, for the backup that it came from was not sealed: give it one with 'tsswarm ${noun} set ${name}'`,
      );
    }),
  );
  return new Set(versions);
}
