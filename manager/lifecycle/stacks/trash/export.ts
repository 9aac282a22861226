// Turns a removed stack into one that can be deployed without its files, as releases/export.ts does for a release.

import { StackFile } from "../../../../proto/gen/stacks.ts";
import type { ExportReleaseResponse } from "../../../../proto/gen/releases.ts";
import { withMounts } from "../../../../proto/model/image/mounted-images.ts";
import type { FileKindName } from "../../../../proto/model/secrets/files.ts";
import { currentOf, runningOf } from "../../../../proto/model/service/releases.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { type RollbackDeps, checkRollbackImage } from "../../services/image.ts";
import { belongsTo } from "../../services/ownership/stack-members.ts";
import { contentsOf } from "../../services/trash/contents.ts";
import { exportServices } from "../export-services.ts";
import { liveRevisions, releasesOf, stateOf } from "../releases/history.ts";
import { restorableItem } from "./deploy.ts";

export function exportRemoved(
  deps: RollbackDeps,
  view: ReadTx,
  { stack, trashItemId }: Readonly<Record<"stack" | "trashItemId", string>>,
): Partial<ExportReleaseResponse> {
  const item = restorableItem(view, { stack, trashItemId });
  const removed = contentsOf(view, item);
  const releases = releasesOf(removed, stack);
  const release = currentOf(releases) ?? runningOf(releases);
  const specs = removed.services.all().map(({ spec }) => {
    checkRollbackImage(deps, { from: undefined, to: spec });
    // The volumes have these changes already, and the rollback of a failed restore would undo them.
    const mounts = spec.task.container.mounts.map((mount) => ({ ...mount, filesChange: undefined }));
    return { ...withMounts(spec, mounts), dockerForm: undefined };
  });
  const filesOf = (noun: FileKindName): readonly StackFile[] =>
    removed[`${noun}s`].all().map(({ spec }) => StackFile.create({ ...spec, keepsContent: true }));
  return {
    redeploy: {
      release: release?.number ?? 0,
      isRollback: false,
      state: stateOf(liveRevisions(view, stack)),
      trashItemId,
    },
    ...(release && { source: release.source }),
    networks: removed.networks.all().flatMap(({ spec }) => (belongsTo(spec, stack) ? spec : [])),
    secrets: filesOf("secret"),
    configs: filesOf("config"),
    services: exportServices(removed, specs, release),
  };
}
