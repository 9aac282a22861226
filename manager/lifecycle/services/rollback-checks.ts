// Preconditions for returning a service to an earlier spec, shared by manual and automatic rollbacks.

import { equalValues } from "../../../proto/base/equal.ts";
import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import type { NormalizedService, NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { workingSpecOf } from "../../../proto/model/service/working-spec.ts";
import { protectedRollback } from "../../mechanisms/routing/protection/rollback.ts";
import { withLastingRenewal } from "../../mechanisms/volumes/renewal.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { type RollbackDeps, checkRollbackImage } from "./image.ts";
import { checkConflicts } from "./networks.ts";
import { checkOnlyWriter } from "./only-writer.ts";
import { resolveReferences } from "./references.ts";
import { checkScalable } from "../../mechanisms/validation/autoscale.ts";
import { checkSidecars } from "./sidecars.ts";
import { checkNotSplit } from "./split-data.ts";
import { checkNoCopyDropped } from "./dropped-copies.ts";
import { DIRECTORY_LABEL } from "../../../proto/model/volume/directory.ts";

interface Rollback {
  readonly service: NormalizedService;
  readonly to: NormalizedServiceSpec;
}

/**
 * Returns the spec to store, whose routes keep their current protection. Throws if a network, secret, config or image
 * is gone, another service has taken a port or name, or a task would start without its data or beside another writer.
 */
export function checkedRollback(deps: RollbackDeps, tx: ReadTx, { service, to }: Rollback): NormalizedServiceSpec {
  const earlier = withLastingRenewal(tx, { earlier: to, current: service.spec });
  const spec = resolveReferences(tx, protectedRollback(tx, { earlier, current: service.spec }), service.spec);
  checkConflicts(tx, service.id, spec);
  checkScalable(spec);
  checkSidecars(tx, spec, service.spec);
  checkNotSplit(tx, { before: service, spec });
  checkNoCopyDropped(tx, service, spec);
  checkOnlyWriter({ before: { view: tx, service }, after: { view: tx, service: { ...service, spec } } }, []);
  const [path] = otherFilesOf({ service, to: spec });
  if (path !== undefined)
    throw new SwarmError(
      "FailedPrecondition",
      `that version of service ${to.name} had other files in ${path}: run "tsswarm rollback" for the whole stack`,
    );
  checkRollbackImage(deps, { from: service.spec, to: spec });
  return spec;
}

/**
 * The writable directories that had other files in that version. Only a deployment undoes the edits that it sent. What
 * `--replace` sent counts as data, which a rollback leaves alone.
 */
function otherFilesOf({ service, to }: Rollback): readonly string[] {
  return service.spec.task.container.mounts.flatMap((mount) => {
    const { filesChange: now, volumeLabels } = mount;
    const earlier = to.task.container.mounts.find(
      ({ source, target }) => source === mount.source && target === mount.target,
    );
    const path = volumeLabels[DIRECTORY_LABEL];
    if (path === undefined || earlier === undefined || (now ?? earlier.filesChange) === undefined) return [];
    const isSame =
      earlier.volumeSeed?.files?.content === mount.volumeSeed?.files?.content &&
      equalValues(now?.restoresExcept?.subpaths ?? [], earlier.filesChange?.restoresExcept?.subpaths ?? []);
    return !isSame && (now?.replaces !== true || (earlier.filesChange?.atMs ?? 0) > now.atMs) ? path : [];
  });
}

/** Returns undefined if the rollback is possible. */
export function whyNoRollback(deps: RollbackDeps, tx: ReadTx, rollback: Rollback): string | undefined {
  try {
    checkedRollback(deps, tx, rollback);
    return undefined;
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    return error.message;
  }
}

/**
 * Tasks added while a canary holds the update use the last working spec. Throws FailedPrecondition if that spec can no
 * longer start.
 */
export function checkCanaryBase(tx: ReadTx, service: NormalizedService): void {
  const earlier = (service.updateStatus?.canary ?? 0) > 0 ? workingSpecOf(service) : undefined;
  try {
    if (earlier !== undefined) resolveReferences(tx, earlier);
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    throw new SwarmError(
      "FailedPrecondition",
      `service ${service.spec.name} cannot have a canary, because its last working version can no longer start (${error.message}): update without --canary`,
      { cause: error },
    );
  }
}
