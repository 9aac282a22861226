// The handlers of the jobs that purge an entry of the trash and restore one. A restore stages only a record and the
// entry's ID, so the data stays in the trash until the activation renames it (copies.ts).

import { assert } from "../../../proto/base/assert.ts";
import { ANONYMOUS_LABEL } from "../../../proto/model/volume/volume.ts";
import { restoredVolume } from "../backup/manifest.ts";
import type { LocalVolumes } from "../local.ts";
import { checkStack } from "../request.ts";
import type { JobHandler } from "../types.ts";

export function purgeHandler({ trash }: Pick<LocalVolumes, "trash">): JobHandler {
  return {
    async run({ job: { work }, signal }) {
      assert(work?.$case === "purge", "the job is a purge");
      await trash.purge(work.value.entryId, signal);
      return {};
    },
  };
}

export function trashRestoreHandler({ copies, staging, trash }: LocalVolumes): JobHandler {
  return {
    async run({ job, signal }) {
      const work = job.work?.$case === "restore" ? job.work.value : undefined;
      const source = work?.source?.data;
      assert(work !== undefined && source?.$case === "trashEntryId", "the job restores an entry of the trash");
      // After a restart, the leader may already be activating it.
      if (await staging.isComplete(work.stagedId)) return {};
      const { id, record } = trash.find(source.value);
      const existing = await copies.locked(job.volume, ({ volume }) => Promise.resolve(volume), signal);
      if (work.stack !== "") for (const each of [record, existing?.record ?? record]) checkStack(each, work.stack);
      await copies.checkReplaceable(job.volume, { lineage: "", overwrite: work.overwrite });
      // An anonymous volume would not be reported, and no container owns the restored one.
      const { [ANONYMOUS_LABEL]: _anonymous, ...labels } = restoredVolume(job.volume, record, work).labels;
      // The directory is not converted, so a mount's size cannot apply to it.
      await staging.staged(work.stagedId, { name: job.volume, labels, options: record.options });
      await staging.complete(work.stagedId, { trashEntryId: id });
      return {};
    },
  };
}
