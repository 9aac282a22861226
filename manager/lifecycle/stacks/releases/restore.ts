// Decides the specs that a rollback to a release gives the services. They keep what protects their routes and data.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import { withMounts } from "../../../../proto/model/image/mounted-images.ts";
import type { NormalizedService, NormalizedServiceSpec as Spec } from "../../../../proto/model/objects.ts";
import { withScaledCount } from "../../../../proto/model/service/autoscale.ts";
import { withKeptCopies } from "../../../../proto/model/volume/kept-copies.ts";
import { withRetentionOf } from "../../../../proto/model/volume/schedule-warnings.ts";
import { slotsOf } from "../../../mechanisms/orchestrator/slots.ts";
import { protectedRollback, rollbackText } from "../../../mechanisms/routing/protection/rollback.ts";
import { liveServiceNamed } from "../../../persistence/store/lookups.ts";
import { revisionsIn } from "../../../persistence/store/revisions.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { type RollbackDeps, checkRollbackImage } from "../../services/image.ts";
import { makesSameTasks } from "../../services/last-working.ts";
import { belongsTo } from "../../services/ownership/stack-members.ts";
import { completedScriptTasks } from "../../services/scripts.ts";
import { type Restore, fileRestorer } from "./restore-files.ts";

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
  const restoreMount = fileRestorer(view, restore);
  return [...revisions.values()].map(({ spec: earlier }) => {
    const found = liveServiceNamed(view, earlier.name);
    const service = found !== undefined && belongsTo(found.spec, stack) ? found : undefined;
    const isScript = service !== undefined && isFinishedScript(view, service);
    if (isScript && !makesSameTasks(service.spec, earlier)) {
      const text = `service ${earlier.name} has finished, and keeps its version so that it does not run again`;
      warnings.push(asWarning("script-not-rolled-back", text));
      return service.spec;
    }
    const current = service?.spec.task.container.mounts ?? [];
    const mounts = isScript ? current : earlier.task.container.mounts.map((mount) => restoreMount(mount, current));
    const to = withMounts(earlier, mounts);
    const spec = service === undefined ? to : merged(view, { service, to }, restore);
    checkRollbackImage(deps, { from: service?.spec, to: spec });
    return spec;
  });
}

function merged(
  view: ReadTx,
  { service, to }: { readonly service: NormalizedService; readonly to: Spec },
  { warnings }: Restore,
): Spec {
  const { spec: current } = service;
  const { mounts } = to.task.container;
  const earlier = withMounts(to, withKeptCopies(mounts, [...mounts, ...current.task.container.mounts]));
  const spec = protectedRollback(view, { current, earlier });
  const kept = rollbackText({ earlier: [earlier], kept: [spec] });
  if (kept !== undefined) warnings.push(asWarning("route-protection-kept", kept));
  const task = { ...spec.task, volumeRenewal: current.task.volumeRenewal };
  return withRetentionOf(withScaledCount({ ...spec, task }, current), { as: current });
}

/** A Compose service that runs a script, such as a migration, is no job, so any other spec would start it. */
function isFinishedScript(view: ReadTx, service: NormalizedService): boolean {
  const completed = service.spec.task.composeLifecycle === true ? completedScriptTasks(view, service).length : 0;
  return completed > 0 && completed === slotsOf(view, service.id).length;
}
