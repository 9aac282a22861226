// Decides the specs that a rollback to a release gives the services. They keep what protects their routes and data.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { cleanPath } from "../../../../proto/base/path.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import type { Mount } from "../../../../proto/gen/specs.ts";
import { withMounts } from "../../../../proto/model/image/mounted-images.ts";
import type { NormalizedService, NormalizedServiceSpec as Spec } from "../../../../proto/model/objects.ts";
import { withScaledCount } from "../../../../proto/model/service/autoscale.ts";
import { isJob } from "../../../../proto/model/service/mode.ts";
import type { NormalizedStackVersion } from "../../../../proto/model/service/stack-versions.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import { DIRECTORY_LABEL } from "../../../../proto/model/volume/directory.ts";
import { withKeptCopies } from "../../../../proto/model/volume/kept-copies.ts";
import { withRetentionOf } from "../../../../proto/model/volume/schedule-warnings.ts";
import { isFinished, slotsOf } from "../../../mechanisms/orchestrator/slots.ts";
import { protectedRollback, rollbackText } from "../../../mechanisms/routing/protection/rollback.ts";
import { liveServiceNamed } from "../../../persistence/store/lookups.ts";
import { revisionsIn } from "../../../persistence/store/revisions.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { type RollbackDeps, checkRollbackImage } from "../../services/image.ts";
import { makesSameTasks } from "../../services/last-working.ts";
import { belongsTo } from "../../services/ownership/stack-members.ts";
import { otherFilesOf } from "../../services/rollback-checks.ts";

interface Restore {
  readonly release: NormalizedStackVersion;
  readonly keep: readonly string[];
  /** Gets what the user has to know. */
  readonly warnings: WarningText[];
}

/** Throws FailedPrecondition if the release is incomplete, or its images or files are gone. */
export function restoredSpecs(deps: RollbackDeps, view: ReadTx, restore: Restore): readonly Spec[] {
  const { release, warnings } = restore;
  const { number, services, stack } = release;
  const revisions = revisionsIn(view, release);
  const missing = services.find(({ name }) => !revisions.has(name));
  if (services.length === 0 || missing !== undefined) {
    const why = missing === undefined ? "its services are not recorded" : `it never reached service ${missing.name}`;
    throw preconditionError(
      `release ${number} of stack ${stack} cannot be restored, because ${why}: choose another with --to, or deploy its files with "tsswarm up"`,
    );
  }
  return [...revisions.values()].map(({ spec: earlier }) => {
    const found = liveServiceNamed(view, earlier.name);
    const service = found !== undefined && belongsTo(found.spec, stack) ? found : undefined;
    if (service !== undefined && isFinishedScript(view, service) && !makesSameTasks(service.spec, earlier)) {
      const text = `service ${earlier.name} has finished, and keeps its version so that it does not run again`;
      warnings.push(asWarning("script-not-rolled-back", text));
      return service.spec;
    }
    const spec = service === undefined ? withoutEdits(earlier) : merged(view, { service, to: earlier }, restore);
    checkRollbackImage(deps, { from: service?.spec, to: spec });
    return spec;
  });
}

function merged(
  view: ReadTx,
  { service, to }: { readonly service: NormalizedService; readonly to: Spec },
  { keep, release, warnings }: Restore,
): Spec {
  const { spec: current } = service;
  const path = otherFilesOf({ service, to }).find((each) => !keep.some((kept) => cleanPath(kept) === cleanPath(each)));
  if (path !== undefined)
    throw preconditionError(
      `release ${release.number} had other files in ${path}: check them out and run "tsswarm up", or add --keep ${path} to roll back the rest`,
    );
  const { mounts } = withoutEdits(to).task.container;
  const earlier = withMounts(to, withKeptCopies(mounts, [...mounts, ...current.task.container.mounts]));
  const spec = protectedRollback(view, { current, earlier });
  const kept = rollbackText({ earlier: [earlier], kept: [spec] });
  if (kept !== undefined) warnings.push(asWarning("route-protection-kept", kept));
  const task = { ...spec.task, volumeRenewal: current.task.volumeRenewal };
  return withRetentionOf(withScaledCount({ ...spec, task }, current), { as: current });
}

/** The edits that a release sent to a volume have been applied, and must not be applied again. */
function withoutEdits(spec: Spec): Spec {
  const plain = (mount: Mount): Mount => ({
    ...mount,
    filesChange: undefined,
    volumeSeed: DIRECTORY_LABEL in mount.volumeLabels ? undefined : mount.volumeSeed,
  });
  return withMounts(spec, spec.task.container.mounts.map(plain));
}

/** A Compose service that runs a script, such as a migration, is no job, so any other spec would start it. */
function isFinishedScript(view: ReadTx, service: NormalizedService): boolean {
  const { endpoint, routes, task } = service.spec;
  if (task.composeLifecycle !== true || isJob(service.spec) || routes !== undefined || endpoint.ports.length > 0)
    return false;
  const slots = slotsOf(view, service.id);
  return (
    slots.length > 0 &&
    slots.every(({ current }) => current.status.state === TaskState.COMPLETE && isFinished(current, service))
  );
}
