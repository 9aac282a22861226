// The scrub job: runs a stack's commands on the staged copies of its volumes, before another stack gets them.
// Invariant: from the first command until the last has succeeded, the copies are incomplete and cannot be activated.

import { join } from "node:path";
import { syncFileSystem } from "../../native/index.ts";
import { assert, defined } from "../../proto/base/assert.ts";
import { syncDirectory } from "../../proto/base/durable.ts";
import { preconditionError } from "../../proto/base/errors.ts";
import { because } from "../../proto/base/reason.ts";
import { kindOf } from "./backends.ts";
import type { LocalVolumes } from "./local.ts";
import { DATA } from "./record.ts";
import type { JobHandler, RunTestCommand } from "./types.ts";

interface ScrubDeps {
  readonly volumes: LocalVolumes;
  readonly runTestCommand: RunTestCommand;
}

export function scrubHandler({ runTestCommand, volumes }: ScrubDeps): JobHandler {
  return {
    async run({ job: { work }, signal }) {
      assert(work?.$case === "scrub", "the scrub handler gets only scrubs");
      const dirs = new Map<string, string>();
      for (const [id, name] of Object.entries(work.value.staged))
        dirs.set(id, await reopen(volumes, { id, name }, signal));
      const dirOf = (id: string): string => defined(dirs.get(id), "the staged copy of a scrub's mount");
      for (const command of work.value.commands) await runTestCommand(command, dirOf, signal);
      for (const dir of dirs.values()) await syncFileSystem(dir, signal);
      for (const id of dirs.keys()) await volumes.staging.complete(id);
      return {};
    },
  };
}

/** Durably makes the copy incomplete, and returns the directory with its files. */
async function reopen(
  volumes: LocalVolumes,
  of: { readonly id: string; readonly name: string },
  signal: AbortSignal,
): Promise<string> {
  const { staging } = volumes;
  if (!(await staging.isComplete(of.id)))
    throw preconditionError("the daemon restarted during the scrub", because("scrub-interrupted"));
  const { inPlace, record } = await staging.withComplete(of, (copy) => Promise.resolve(copy));
  // Its files would be among the volume's own, where the commands do not reach them.
  if (inPlace) throw preconditionError(`the copy for volume ${of.name} was staged in place, and cannot be scrubbed`);
  const staged = await staging.staged(of.id, record);
  await syncDirectory(staged.path);
  if (kindOf(staged.record) === "sized") await (await (await volumes.sized()).pool(staged, signal)).mountData(signal);
  return join(staged.path, DATA);
}
