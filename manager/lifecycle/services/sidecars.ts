// The rules for a sidecar, which shares the network namespace of another service, and for that service, its target.

import { preconditionError } from "../../../proto/base/errors.ts";
import { equalValues } from "../../../proto/base/equal.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import { HOST_DRIVER } from "../../../proto/model/network/driver.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { routesOf } from "../../../proto/model/routes/routes.ts";
import { completionsOf, isJob, replicasOf } from "../../../proto/model/service/mode.ts";
import { isOneOff } from "../../../proto/model/service/one-off.ts";
import { STACK_LABEL, StepState, hasEnded, isRemoval } from "../../../proto/model/service/stack.ts";
import { liveServiceNamed } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { fieldError } from "../../mechanisms/validation/fields.ts";

type Spec = NormalizedServiceSpec;

const FIELD = "task.network_of";

export function sidecarsOf(view: ReadTx, target: Spec): readonly Spec[] {
  return followersOf(view, target).filter(({ task }) => task.networkOf?.service === target.name);
}

function followersOf(view: ReadTx, target: Spec): readonly Spec[] {
  return view.services
    .byFollowed(target.name)
    .map(({ spec }) => spec)
    .filter((spec) => isSameStack(spec, target) && spec.task.placement.follows.includes(target.name));
}

/** Throws InvalidArgument if the spec is not valid as a sidecar, or as the target of existing ones. */
export function checkSidecars(view: ReadTx, spec: Spec, before: Spec | undefined): void {
  checkReplicas(view, spec);
  for (const sidecar of sidecarsOf(view, before ?? spec)) checkPair(view, { sidecar, target: spec });
  const name = spec.task.networkOf?.service;
  if (name === undefined) return;
  const reject = (rule: string): never => {
    throw fieldError(FIELD, `service ${spec.name} shares the network of ${name}, ${rule}`);
  };
  if (spec.task.networks.length + spec.endpoint.ports.length + routesOf(spec).length > 0)
    reject(`so it cannot have networks, ports or routes: set them on ${name}`);
  if (!spec.task.placement.follows.includes(name)) reject("so task.placement.follows must list that service");
  const target = name === spec.name ? spec : liveServiceNamed(view, name)?.spec;
  if (target !== undefined) checkPair(view, { sidecar: spec, target });
  else if (before?.task.networkOf?.service !== name) reject("which does not exist: create it first");
}

/**
 * For the sidecars that a request does not list, whose author may have fewer rights than the caller. Throws
 * FailedPrecondition if a new service would inherit one through its name. Returns warnings for a changed service.
 */
export function checkUnlistedSidecars(
  view: ReadTx,
  { before, spec }: { readonly before?: Spec | undefined; readonly spec: Spec },
  listed: readonly string[] = [],
): readonly WarningText[] {
  const unlisted = sidecarsOf(view, spec).filter(({ name }) => !listed.includes(name));
  const names = unlisted.map(({ name }) => name);
  if (before === undefined && names.length > 0)
    throw preconditionError(
      `${names.join(", ")} would share the network of the new service ${spec.name}: deploy them together with "tsswarm up", or run "service rm ${names.join(" ")}"`,
    );
  const isChanged = (): boolean => !equalValues([before?.task, before?.endpoint], [spec.task, spec.endpoint]);
  return unlisted.filter(isChanged).map((sidecar) => {
    const effect = isOneOff(sidecar) ? "its one-off command is stopped" : "restarts with it";
    return asWarning("sidecar-follows", `service ${sidecar.name} shares its networks and ports, and ${effect}`);
  });
}

/** This also covers services that share only volumes. */
function checkReplicas(view: ReadTx, spec: Spec): void {
  const { follows } = spec.task.placement;
  const name = isSingle(spec)
    ? follows.find((other) => !isSingle(liveServiceNamed(view, other)?.spec ?? spec))
    : (follows[0] ?? followersOf(view, spec).find((follower) => !isLeaving(view, follower, spec.name))?.name);
  if (name !== undefined)
    throw fieldError(
      "mode",
      `services ${spec.name} and ${name} run together, so each can have only one replica and no autoscaling: first remove the network_mode or volumes_from that links them`,
    );
}

/** Whether a later step of a deployment, which may be only planned, removes the follower or its link. */
function isLeaving(view: ReadTx, follower: Spec, target: string): boolean {
  return view.deploymentSteps.byObject(liveServiceNamed(view, follower.name)?.id ?? follower.name).some((step) => {
    const deployment = view.deployments.get(step.deploymentId);
    if (step.state !== StepState.WAITING || (deployment !== undefined && hasEnded(deployment))) return false;
    return isRemoval(step) || step.service?.task?.placement?.follows.includes(target) === false;
  });
}

function checkPair(view: ReadTx, { sidecar, target }: Readonly<Record<"sidecar" | "target", Spec>>): void {
  const rule = isSameStack(sidecar, target) ? brokenTargetRule(view, target) : "must be in the same stack";
  if (rule === undefined) return;
  const problem = `service ${sidecar.name} shares the network of ${target.name}, which therefore ${rule}`;
  throw fieldError(FIELD, `${problem}: first remove ${sidecar.name} or its network_mode`);
}

function brokenTargetRule(view: ReadTx, target: Spec): string | undefined {
  const { networkOf, networks } = target.task;
  if (isJob(target)) return "cannot be a job";
  const isOnHost = networks.some((each) => view.networks.get(each.target)?.spec.driver === HOST_DRIVER);
  return isOnHost || networkOf !== undefined ? "needs a network namespace of its own" : undefined;
}

function isSingle(spec: Spec): boolean {
  return spec.autoscale === undefined && (replicasOf(spec) ?? completionsOf(spec) ?? Infinity) <= 1;
}

function isSameStack(a: Spec, b: Spec): boolean {
  return a.labels[STACK_LABEL] === b.labels[STACK_LABEL];
}
