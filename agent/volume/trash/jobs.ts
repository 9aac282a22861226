// The handlers of the jobs that purge an entry of the trash and restore one. A restore stages only a record and the
// entry's ID, so the data stays in the trash until the activation renames it (copies.ts).

import { assert } from "../../../proto/base/assert.ts";
import { ANONYMOUS_LABEL } from "../../../proto/model/volume/volume.ts";
import { restoredVolume } from "../backup/manifest.ts";
import type { LocalVolumes } from "../local.ts";
import { checkStack } from "../request.ts";
import type { JobHandler } from "../types.ts";

export function purgeHandler(volumes: Pick<LocalVolumes, "purge" | "sized" | "trash">): JobHandler {
  return {
    async run({ job: { work }, signal }) {
      assert(work?.$case === "purge", "the job is a purge");
      const { entryId } = work.value;
      const entry = volumes.trash.list().find(({ id }) => id === entryId);
      await volumes.purge(entryId, signal);
      if (entry?.snapshot !== undefined)
        await (await import("../btrfs/in-place/tidy.ts")).tidyVolume(await volumes.sized(), entry.record.name, signal);
      return {};
    },
  };
}

export function trashRestoreHandler(volumes: LocalVolumes): JobHandler {
  const { copies, staging, trash } = volumes;
  return {
    async run(run) {
      const { job, signal } = run;
      const work = job.work?.$case === "restore" ? job.work.value : undefined;
      const source = work?.source?.data;
      assert(work !== undefined && source?.$case === "trashEntryId", "the job restores an entry of the trash");
      // After a restart, the leader may already be activating it.
      if (await staging.isComplete(work.stagedId)) return {};
      const entry = trash.find(source.value);
      const { id, record } = entry;
      const existing = await copies.locked(job.volume, ({ volume }) => Promise.resolve(volume), signal);
      if (work.stack !== "") for (const each of [record, existing?.record ?? record]) checkStack(each, work.stack);
      await copies.checkReplaceable(job.volume, { lineage: "", overwrite: work.overwrite });
      if (entry.snapshot !== undefined) {
        const { fillFromTrash } = await import("../btrfs/history/restore.ts");
        const snapshot = { volume: record.name, id: entry.snapshot.id };
        const { result } = await fillFromTrash({ sized: await volumes.sized(), run, work, snapshot }, entry);
        await staging.complete(work.stagedId, { trashEntryId: id });
        return result;
      }
      // An anonymous volume would not be reported, and no container owns the restored one.
      const { [ANONYMOUS_LABEL]: _anonymous, ...labels } = restoredVolume(job.volume, record, work).labels;
      // The directory is not converted, so a mount's size cannot apply to it.
      await staging.staged(work.stagedId, { name: job.volume, labels, options: record.options });
      await staging.complete(work.stagedId, { trashEntryId: id });
      return {};
    },
  };
}
