// Applies the rule that a route's protection ends only when a user confirms it to updates, deploys and rollbacks.

import { equalValues } from "../../../proto/base/equal.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import type { NormalizedServiceSpec as Spec } from "../../../proto/model/objects.ts";
import { hasSameSettings } from "../../../proto/model/service/docker-form.ts";
import { type NormalizedDeployment, STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { endedRouteProtection } from "../../mechanisms/routing/protection/ended.ts";
import { withProtection } from "../../mechanisms/routing/protection/kept.ts";
import { rollbackText } from "../../mechanisms/routing/protection/rollback.ts";
import { sitesIn } from "../../mechanisms/routing/protection/successions.ts";
import { deployedServices } from "../../persistence/store/lookups.ts";
import { revisionsOf } from "../../persistence/store/revisions.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { successorOf } from "./ended-protection.ts";

/** Returns one line for each loss. */
export function routeLossesOfUpdate(
  view: ReadTx,
  { before, spec }: Readonly<Record<"before" | "spec", Spec>>,
): readonly string[] {
  return endedRouteProtection(view, { before: sitesIn(before), after: sitesIn(spec) }, { namesRemovals: true });
}

/** The same for a deploy. `planned` has the services as they are after it. */
export function routeLossesOfDeploy(
  { planned, view }: Readonly<Record<"planned" | "view", ReadTx>>,
  stack: string,
): readonly string[] {
  const specsIn = (state: ReadTx): readonly Spec[] =>
    deployedServices(state).flatMap(({ spec }) => (spec.labels[STACK_LABEL] === stack ? spec : []));
  const specs = { before: specsIn(view), after: specsIn(planned) };
  const before = specs.before
    .filter(({ routes }) => routes !== undefined)
    .flatMap((spec) => sitesIn({ ...spec, name: (successorOf(spec, specs) ?? spec).name }));
  return endedRouteProtection(view, { before, after: specs.after.flatMap(sitesIn) }, { namesRemovals: false });
}

/**
 * Another command may have protected a route after the deploy was planned. The deploy's user has not confirmed the end
 * of that protection, so it is added to the planned spec.
 */
export function withLateProtection(
  view: ReadTx,
  { meta }: NormalizedDeployment,
  { id, spec }: { readonly id: string; readonly spec: Spec },
): Spec {
  const revisions = spec.routes === undefined ? [] : revisionsOf(view, id);
  const [current] = revisions;
  const planned = revisions.find((each) => each.meta.createdAtMs <= meta.createdAtMs);
  if (current === undefined || current === planned) return spec;
  const seen = new Map(sitesIn(planned?.spec ?? spec).map(({ name, route }) => [name, { ...route, hosts: [] }]));
  const sites = sitesIn(current.spec);
  const isSeen = sites.every(({ name, route }) => {
    // Hosts and certificates are not compared, because the deploy itself may have taken them from this service for one
    // that it wrote earlier.
    const { allow, options } = seen.get(name) ?? {};
    return equalValues([allow, options], [route.allow, route.options]);
  });
  return isSeen ? spec : (withProtection(view, [spec], { sites })[0] ?? spec);
}

/**
 * `spec` is `earlier` with the protection of `before`. Throws FailedPrecondition if the rollback is left with nothing
 * to change.
 */
export function checkKeptProtection({
  before,
  earlier,
  spec,
}: Readonly<Record<"before" | "earlier" | "spec", Spec>>): readonly WarningText[] {
  const text = rollbackText({ earlier: [earlier], kept: [spec] });
  if (text === undefined) return [];
  const fix = `to change that, use "tsswarm service update --route-add ROUTE ${spec.name}"`;
  if (hasSameSettings(spec, before))
    throw preconditionError(`there is nothing to roll back in service ${spec.name}, because ${text}: ${fix}`);
  return [asWarning("route-protection-kept", `${text}: ${fix}`)];
}
