// How requests that change a service coexist with the autoscaler, which writes the same object.

import { preconditionError } from "../../../proto/base/errors.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import { UpdateStatus, UpdateStatus_State } from "../../../proto/gen/objects.ts";
import type { NormalizedService, NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { FIXED_COUNT_HINT, withReplicaCount, withScaledCount } from "../../../proto/model/service/autoscale.ts";
import { hasSameSettings } from "../../../proto/model/service/docker-form.ts";
import { replicasOf } from "../../../proto/model/service/mode.ts";
import { asMessage } from "../../../proto/model/note.ts";
import { revisionsOf } from "../../persistence/store/revisions.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { checkScalable } from "../../mechanisms/validation/autoscale.ts";
import { checkVersion } from "../../mechanisms/calls/versions.ts";

/** Returns the spec to store in place of `current`. Throws InvalidArgument if it cannot be scaled as it specifies. */
export function checkedScaling(
  spec: NormalizedServiceSpec,
  current: NormalizedServiceSpec | undefined,
): NormalizedServiceSpec {
  checkScalable(spec);
  return withScaledCount(spec, current);
}

/** A service that is stopped while idle starts one task of a new version, so that the user sees whether it runs. */
export function withTrialTask(spec: NormalizedServiceSpec): NormalizedServiceSpec {
  return spec.autoscale !== undefined && replicasOf(spec) === 0 ? withReplicaCount(spec, 1) : spec;
}

/** A stopped service has no outdated task that would start an update, so the update that monitors it starts here. */
export function trialStatus(
  service: NormalizedService,
  spec: NormalizedServiceSpec,
  atMs: number,
): UpdateStatus | undefined {
  if (spec.autoscale === undefined || replicasOf(service.spec) !== 0) return undefined;
  return UpdateStatus.create({
    state: UpdateStatus_State.UPDATING,
    startedAtMs: atMs,
    ...asMessage("update in progress"),
  });
}

/**
 * Throws OutOfSequence for a stale version, unless only the autoscaler has changed the spec since then and the request
 * leaves the number of replicas to it. Throws FailedPrecondition for a number that would not be applied. Returns a
 * warning if the service stays without replicas. `requested` is undefined for a rollback.
 */
export function checkAgainstAutoscaler(
  view: ReadTx,
  service: NormalizedService,
  {
    requested,
    version,
  }: { readonly requested: NormalizedServiceSpec | undefined; readonly version: number | undefined },
): readonly WarningText[] {
  const { meta, spec } = service;
  const staysScaled = spec.autoscale !== undefined && (requested ?? spec).autoscale !== undefined;
  const setsCount = staysScaled && requested !== undefined && replicasOf(requested) !== replicasOf(spec);
  const setsOnlyCount = setsCount && hasSameSettings({ ...requested, mode: spec.mode }, spec);
  const losesCount = requested !== undefined && isCountLost(requested, spec);
  const seen = version === undefined || version === meta.version ? undefined : countAt(view, service, version);
  const repeatsCount = !losesCount || replicasOf(requested) === seen;
  if (seen !== undefined && staysScaled && !setsOnlyCount && repeatsCount) return [];
  if (version !== undefined) checkVersion({ found: meta.version, requested: version });
  if (setsOnlyCount || losesCount)
    throw preconditionError(
      `service ${spec.name} is autoscaled: leave out the number of replicas, ${FIXED_COUNT_HINT}`,
    );
  if (spec.autoscale !== undefined && !staysScaled && replicasOf(requested ?? spec) === 0)
    return [
      asWarning(
        "autoscale-limit",
        `service ${spec.name} has no replicas, and requests no longer start it: set --replicas to run it`,
      ),
    ];
  return [];
}

/**
 * The number of replicas that a client read at an earlier version. Undefined unless only the autoscaler has changed the
 * spec since. Of the numbers that it set in between, only the last is known.
 */
function countAt(view: ReadTx, { id, revision, scaling }: NormalizedService, version: number): number | undefined {
  if (scaling?.revision !== revision || scaling.sinceVersion === 0) return undefined;
  if (version < scaling.sinceVersion || version > view.version) return undefined;
  const [latest] = revisionsOf(view, id);
  return version === scaling.sinceVersion && latest !== undefined ? replicasOf(latest.spec) : scaling.from;
}

/**
 * Whether the request asks for a number of replicas that the autoscaled service would not get. Repeating the current
 * number does not count as asking.
 */
function isCountLost(requested: NormalizedServiceSpec, current: NormalizedServiceSpec): boolean {
  return ![current, withScaledCount(requested, current)].map(replicasOf).includes(replicasOf(requested));
}

/** Warns about settings that do not work as the user may expect. */
export function autoscaleWarnings({
  autoscale: policy,
  endpoint,
  task,
}: NormalizedServiceSpec): readonly WarningText[] {
  if (policy === undefined) return [];
  const unreachable = (["nanoCpus", "memoryBytes"] as const)
    .filter((key) => task.limits[key] > 0 && policy[key] >= task.limits[key])
    .map((key) => (key === "nanoCpus" ? "cpu" : "memory"))
    .map((key) =>
      asWarning(
        "autoscale-limit",
        `the autoscaling target for ${key} is not below the task's limit, so it never adds a replica`,
      ),
    );
  if (policy.min > 0 || endpoint.ports.length === 0) return unreachable;
  return [
    ...unreachable,
    asWarning(
      "autoscale-limit",
      "with min=0, connections to published ports neither start the service nor keep it running",
    ),
  ];
}
