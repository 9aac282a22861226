// The restore test job: runs a command on a scratch copy of a backup.

import { assert } from "../../../proto/base/assert.ts";
import { RestoreWork } from "../../../proto/gen/volume-jobs.ts";
import type { JobHandler, RunTestCommand } from "../types.ts";
import { type ScratchDeps, withDownload } from "./scratch.ts";

interface RestoreTestDeps extends ScratchDeps {
  readonly runTestCommand: RunTestCommand;
}

export function restoreTestHandler(deps: RestoreTestDeps): JobHandler {
  return {
    run(run) {
      const { job, signal } = run;
      assert(job.work?.$case === "restoreTest", "the restore test handler gets only restore tests");
      const { command, options, snapshotId, stack, stagedId } = job.work.value;
      const work = RestoreWork.create({ options, snapshotId, stack, stagedId });
      return withDownload(deps, { run, work }, async ({ dir, result }) => {
        run.progress(result);
        if (command !== undefined) await deps.runTestCommand(command, dir, signal);
        return result;
      });
    },
  };
}
