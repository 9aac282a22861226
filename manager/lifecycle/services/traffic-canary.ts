// Starts a traffic canary, and rejects one that could not be judged or would endanger data.

import { preconditionError } from "../../../proto/base/errors.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import type { UpdateServiceRequest } from "../../../proto/gen/control.ts";
import { TrafficCanary, UpdateStatus, UpdateStatus_State } from "../../../proto/gen/objects.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { canaryTaskCount, isCanaryInPlace } from "../../../proto/model/routes/canary-tasks.ts";
import { canaryProgressText } from "../../../proto/model/routes/canary-text.ts";
import { isCanaryTask, pendingCanary } from "../../../proto/model/routes/canary.ts";
import { taskRoutesOf } from "../../../proto/model/routes/routes.ts";
import { modeOf, replicasOf } from "../../../proto/model/service/mode.ts";
import { isRollback, isUpdateHeld } from "../../../proto/model/service/update-plan.ts";
import { isServing, wantsToRun } from "../../../proto/model/task/state.ts";
import { sameButPlacement } from "../../../proto/model/task/version.ts";
import { asMessage } from "../../../proto/model/note.ts";
import { singleWriterMounts, unshareableVolumeError } from "../../../proto/model/volume/sharing.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { fieldError } from "../../mechanisms/validation/fields.ts";
import { sidecarsOf } from "./sidecars.ts";

const FLAG = "--canary-traffic";
const SHARE = { min: 0.01, max: 0.99 } as const;
const DURATION_MS = { min: 1_000, max: 86_400_000, default: 300_000 } as const;

/** `after` is the service with the new spec, and with the baseline as its previous spec. */
interface Change {
  readonly before: NormalizedService;
  readonly after: NormalizedService;
}

/** Returns `after` held by the requested traffic canary, if there is one. Throws if the service cannot have it. */
export function withRequestedCanary(
  tx: ReadTx & Pick<WriteTx, "atMs">,
  change: Change,
  request: Pick<UpdateServiceRequest, "canary" | "trafficCanary">,
): NormalizedService {
  if (request.trafficCanary === undefined) return change.after;
  const { share, durationMs = DURATION_MS.default } = request.trafficCanary;
  if (!(share >= SHARE.min && share <= SHARE.max))
    throw fieldError("trafficCanary.share", `${FLAG} must be between 1% and 99%`);
  if (!(durationMs >= DURATION_MS.min && durationMs <= DURATION_MS.max))
    throw fieldError("trafficCanary.durationMs", "--canary-duration must be between 1s and 24h");
  const canary = TrafficCanary.create({ share, durationMs, tasks: request.canary ?? 0 });
  const after = withTrafficCanary(change.after, canary, tx.atMs);
  const obstacle =
    sidecarsOf(tx, after.spec).map(({ name }) => `service ${name} can share the network of only one task`)[0] ??
    specObstacle({ ...change, after }) ??
    baselineObstacle(tx, { ...change, after }) ??
    sizeObstacle(after, canary);
  if (obstacle !== undefined)
    throw preconditionError(`service ${after.spec.name} cannot have a traffic canary: ${obstacle}`);
  return after;
}

export function withTrafficCanary(service: NormalizedService, canary: TrafficCanary, atMs: number): NormalizedService {
  const updateStatus = UpdateStatus.create({
    state: UpdateStatus_State.UPDATING,
    startedAtMs: atMs,
    ...asMessage(canaryProgressText(canary)),
    canary: Math.max(1, canaryTaskCount(service, canary)),
    trafficCanary: canary,
  });
  return { ...service, updateStatus };
}

/** An update without a canary applies to all tasks, which a user who changes some other setting may not expect. */
export function endedCanaryWarnings({ after, before }: Change): readonly WarningText[] {
  const { updateStatus: status } = after;
  if (pendingCanary(before.updateStatus) === undefined || isUpdateHeld(status) || isRollback(status)) return [];
  if (after.specVersion === before.specVersion) return [];
  return [
    asWarning(
      "canary-ends",
      `this update ends the traffic canary of service ${after.spec.name} without a verdict, and applies to all tasks`,
    ),
  ];
}

function specObstacle({ after, before }: Change): string | undefined {
  const { spec, previousSpec: baseline = before.spec } = after;
  if (replicasOf(spec) === undefined)
    return `its mode is ${modeOf(spec)}, and only replicated services can have one: use --canary N instead`;
  if (taskRoutesOf(spec).length === 0 || taskRoutesOf(baseline).length === 0)
    return "only routes divide requests, and both versions need one: first add it with --route-add, or use --canary N instead";
  if (sameButPlacement(spec.task, before.spec.task))
    return `this update does not change what its tasks run, so there is nothing to compare: omit ${FLAG}, or add --force`;
  if (sameButPlacement(spec.task, baseline.task))
    return `this update returns to the last version that worked: run "service rollback ${spec.name}" instead`;
  const old = unshareableVolumeError(baseline, FLAG);
  return unshareableVolumeError(spec, FLAG) ?? (old && `${old}; make that change first, without a canary`);
}

function baselineObstacle(tx: ReadTx, { after, before }: Change): string | undefined {
  const { name } = after.spec;
  const tasks = tx.tasks.byService(after.id).filter(({ desiredState }) => wantsToRun(desiredState));
  if (pendingCanary(before.updateStatus) === undefined && tasks.some((task) => isCanaryTask(after, task)))
    return `its last update has not finished: wait for it, or end it with "service promote ${name}", "service resume ${name}" or "service rollback ${name}"`;
  if (replicasOf(after.spec) === 0 || !tasks.some((task) => isServing(task) && !isCanaryTask(after, task)))
    return `no task of the old version would be running to compare it with: start one, or omit ${FLAG}`;
  return undefined;
}

function sizeObstacle(service: NormalizedService, canary: TrafficCanary): string | undefined {
  const count = canaryTaskCount(service, canary);
  if (count > 0)
    return count < canary.tasks
      ? `it has too few replicas for --canary ${canary.tasks}: use at most ${count}`
      : undefined;
  if (isCanaryInPlace(service))
    return `with per-slot volumes or static addresses, the canary takes over a replica, and there is only one: scale to 2 or more first, or omit ${FLAG}`;
  const source = singleWriterMounts(service.spec)[0]?.source ?? "";
  return `its single replica must be the only writer of ${source}: mount that read-only, add the mount option multi-writer if several tasks may write at once, scale to 2 or more first with single-copy or per-node, or omit ${FLAG}`;
}
