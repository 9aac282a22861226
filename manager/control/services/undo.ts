// Takes back a change whose command has given up waiting. Unlike a rollback, it also restores the previous spec, so
// that a later rollback does not bring the failed change back.

import { equalValues } from "../../../proto/base/equal.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import type { UpdateServiceRequest, UpdateServiceResponse } from "../../../proto/gen/control.ts";
import type { ServiceSpec } from "../../../proto/gen/specs.ts";
import { newId } from "../../../proto/model/ids.ts";
import { imageWithDigest } from "../../../proto/model/image/service-image.ts";
import {
  type NormalizedService,
  type NormalizedServiceSpec,
  normalizeServiceSpec,
} from "../../../proto/model/objects.ts";
import { isJob } from "../../../proto/model/service/mode.ts";
import { isUpdateHeld, isUpdateInProgress } from "../../../proto/model/service/update-plan.ts";
import { workingSpecOf } from "../../../proto/model/service/working-spec.ts";
import { TaskState, wantsToRun } from "../../../proto/model/task/state.ts";
import { dataMountsOf } from "../../../proto/model/volume/storage.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { addRevision, revisionsOf } from "../../store/revisions.ts";
import type { ReadTx, WriteTx } from "../../store/tx.ts";
import { hasStarted } from "../../volumes/uses.ts";
import { authorOf } from "../author.ts";
import { checkServiceOwnership } from "../ownership/check.ts";
import { checkVersion } from "../versions.ts";
import { halted } from "./halted.ts";
import { makesSameTasks } from "./last-working.ts";
import { checkedRollback } from "./rollback-checks.ts";
import { type ServiceDeps, commitService, findService } from "./services.ts";
import { withEarlierSpec, withSpec } from "./update-service.ts";

/** Throws OutOfSequence for a stale version, and what a rollback throws. */
export function undoChange(
  deps: ServiceDeps,
  { id, rollbackTo, undo, version }: UpdateServiceRequest,
  context: CallContext,
): Promise<UpdateServiceResponse> {
  return commitService(deps.store, (tx) => {
    const service = findService(tx, id);
    checkVersion({ found: service.meta.version, requested: version });
    const [, earlier, ...older] = revisionsOf(tx, service.id);
    if (earlier === undefined || earlier.number !== rollbackTo)
      throw preconditionError(`only the last change of service ${service.spec.name} can be undone`);
    // Only a spec that the service has had may return.
    const known = (sent: ServiceSpec | undefined): NormalizedServiceSpec | undefined =>
      sent && older.find((revision) => equalValues(revision.spec, normalizeServiceSpec(sent)))?.spec;
    const replacesTasks = !makesSameTasks(earlier.spec, service.spec);
    // A version that a pause or a canary held back must not reach all tasks.
    const working =
      replacesTasks && undo?.workingSpec ? (known(undo.workingSpec) ?? workingSpecOf(service)) : undefined;
    const spec = checkedRollback(deps, tx, { service, to: working ?? earlier.spec });
    checkServiceOwnership(tx, spec);
    checkDataUnmigrated(tx, service, spec);
    const changed = replacesTasks ? withoutRun(tx, withEarlierSpec(tx, service, spec)) : withSpec(tx, service, spec);
    const { updateStatus: status } = service;
    const isMidUpdate = !replacesTasks && (isUpdateInProgress(status) || isUpdateHeld(status));
    const previousSpec = known(undo?.previousSpec) ?? (isMidUpdate ? changed.previousSpec : undefined);
    const revision = { id: newId(deps.random), author: authorOf(tx, context, deps.leaderId), action: "undo" };
    tx.services.update(addRevision(tx, { ...changed, previousSpec }, revision));
    return { service: findService(tx, service.id), warnings: [] };
  });
}

/** A new image may convert its data when it starts, so only the user may return to the old image after that. */
function checkDataUnmigrated(
  tx: ReadTx,
  { id, spec, specVersion }: NormalizedService,
  to: NormalizedServiceSpec,
): void {
  const image = imageWithDigest(spec.task.container);
  if (image === imageWithDigest(to.task.container)) return;
  const hasWritten = tx.tasks
    .byService(id)
    .filter((task) => hasStarted(task) && (task.specVersion === specVersion || wantsToRun(task.desiredState)))
    .some(
      ({ spec: { container } }) => imageWithDigest(container) === image && dataMountsOf(container.mounts).length > 0,
    );
  if (hasWritten)
    throw preconditionError(
      `the new image has started on the service's data: if the old image can still read it, run "tsswarm service rollback ${spec.name}"`,
    );
}

/** A job runs neither with the undone spec nor again with the earlier one. */
function withoutRun(tx: WriteTx, service: NormalizedService): NormalizedService {
  for (const task of isJob(service.spec) ? tx.tasks.byService(service.id) : [])
    if (wantsToRun(task.desiredState)) tx.tasks.update({ ...task, desiredState: TaskState.SHUTDOWN });
  return halted(service);
}
