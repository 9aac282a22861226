// Tells the author of a failed deploy how to undo what it did to the data, which no rollback does by itself.

import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import { snapshottedVolumes } from "../../../../proto/model/service/release-data.ts";
import { DeploymentState, type NormalizedDeployment } from "../../../../proto/model/service/stack.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { releaseIdOf } from "../releases/deploy.ts";
import { writtenRevisions } from "../releases/history.ts";

/** Returns nothing unless the deploy changed a service, and has snapshots from before that. */
export function dataAdvice(view: ReadTx, deployment: NormalizedDeployment): readonly WarningText[] {
  const { id, meta, stack, state } = deployment;
  const hasFailed = state === DeploymentState.ROLLED_BACK || state === DeploymentState.FAILED;
  const release = hasFailed ? view.stackVersions.get(releaseIdOf(id)) : undefined;
  if (release === undefined || snapshottedVolumes(release, meta.updatedAtMs).length === 0) return [];
  const hasEarlier = view.stackVersions.byStack(stack).some(({ sequence }) => sequence < release.sequence);
  if (!hasEarlier || writtenRevisions(view, release).length === 0) return [];
  const text = `The data is not rolled back. If release ${release.number} damaged it, "tsswarm rollback --with-data ${stack}" returns it to just before, and loses the writes since.`;
  return [asWarning("data-not-rolled-back", text)];
}
