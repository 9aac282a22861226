// The handler of the job that snapshots volumes before a release, or for the copies of `--data-from`.

import { assert } from "../../../../proto/base/assert.ts";
import { invalid } from "../../../../proto/base/errors.ts";
import { SNAPSHOT_ID } from "../../../../proto/model/volume/time.ts";
import type { LocalVolumes } from "../../local.ts";
import { copyOf } from "../../record.ts";
import type { JobHandler } from "../../types.ts";
import { type HistoryDeps, takeSnapshots } from "./take.ts";

/** A volume that is not a home with a size here, or has no room, gets no snapshot. */
export function snapshotHandler(deps: HistoryDeps & { readonly volumes: LocalVolumes }): JobHandler {
  const { volumes } = deps;
  return {
    async run({ job: { work }, signal }) {
      assert(work?.$case === "snapshot", "the job is a snapshot");
      const { id, isForCopy, volumes: names } = work.value;
      if (!SNAPSHOT_ID.test(id)) throw invalid(`invalid snapshot ID ${JSON.stringify(id.slice(0, 80))}`);
      const sized = await volumes.sized();
      const homes = volumes.named().flatMap((record) => {
        const pool = sized.attached(volumes.stored(record));
        const isHome = names.includes(record.name) && copyOf(record).state === "active";
        return isHome && pool !== undefined ? [[record.name, pool] as const] : [];
      });
      await takeSnapshots(deps, { homes: new Map(homes), id, kind: isForCopy ? "timed" : "release" }, signal);
      return { snapshotId: id };
    },
  };
}
