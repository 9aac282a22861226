// Gives the running services of a stack changed variables, without its project and without a build.

import { equalValues } from "../../../../proto/base/equal.ts";
import { type SwarmError, errorText, isSwarmError, preconditionError, rewrap } from "../../../../proto/base/errors.ts";
import type { Rendering, StoredSource } from "../../../../proto/gen/stack-versions.ts";
import type { StackSpec } from "../../../../proto/gen/stacks.ts";
import { withPinnedImage } from "../../../../proto/model/image/service-image.ts";
import { normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { type VariableValues, pickVariables } from "../../../../proto/model/service/stack-variables.ts";
import { own } from "../../../docker/compose/location.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import { type ImageKept, UNPINNED } from "../service/images.ts";
import { type ImageOptions, prepareSpecs } from "../service/prepare.ts";
import { deployedServices } from "../stack/deployed.ts";
import type { PreparedStack } from "../stack/prepare.ts";
import { checkOrphans } from "./orphans.ts";
import { mergeStack } from "./merge.ts";
import { assumedRendering, sourceOf, withRendering } from "./recorded.ts";
import { type Rendered, changedInputs, render } from "./render.ts";

interface Change {
  /** The stored variables before and after the change. */
  readonly before: VariableValues;
  readonly after: VariableValues;
  /** The variables that the user named. Any other keeps the value that it was deployed with. */
  readonly names: readonly string[];
  /** Those of them that take effect even if the release has their value, as a rollback or manual change may hide it. */
  readonly enforced: readonly string[];
}

/** `unused` are the named variables that no service gets. Throws FailedPrecondition if the change needs the project. */
export function withVariables(
  running: PreparedStack,
  { after, before, enforced, names }: Change,
): { readonly prepared: PreparedStack; readonly unused: readonly string[] } {
  const { name: stack } = running.spec;
  const source = sourceOf(running);
  const recorded = source?.rendering ?? (source && assumedRendering(source, before));
  if (source === undefined || recorded === undefined)
    throw needsProject(stack, "its release does not record its files and all of their variables");
  let from: Rendered;
  try {
    from = render(stack, source, recorded);
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    throw needsProject(stack, `its files cannot be read without the project (${errorText(error)})`);
  }
  if (source.rendering === undefined && !hasEnvironments(running.spec, from.spec))
    throw needsProject(stack, "its services were deployed with other values than the stored ones");
  const changed = (values: VariableValues): VariableValues => ({
    ...pickVariables(values, (name) => !names.includes(name)),
    ...pickVariables(after, (name) => names.includes(name)),
  });
  // A changed variable may make the files look up others.
  const others = pickVariables(after, (name) => !from.used.has(name));
  const rendering: Rendering = {
    ...recorded,
    values: changed({ ...others, ...recorded.values }),
    dotEnv: recorded.dotEnv && { values: recorded.stored === undefined ? after : changed(recorded.dotEnv.values) },
    stored: { values: after },
  };
  let to: Rendered;
  try {
    to = render(stack, source, rendering);
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    throw rewrap(
      error,
      `${error.message}\n${needsProject(stack, "its files are not valid with these variables").message}`,
    );
  }
  const needs = [...changedInputs("builds", [from, to]), ...changedInputs("local", [from, to])];
  if (needs.length > 0) throw needsProject(stack, `the change affects ${needs.join(" and ")}`);
  const deployed = { ...before, ...recorded.dotEnv?.values, ...recorded.values };
  const replaced = pickVariables(deployed, (name) => names.includes(name) && own(after, name) !== own(deployed, name));
  checkOrphans(running.spec, { rendered: to.spec, replaced });
  const values = pickVariables(rendering.values, (name) => to.used.has(name));
  const repeated = enforced.filter((name) => own(after, name) === own(recorded.values, name) || !to.used.has(name));
  const bases = [from, ...repeated.flatMap((name) => withOtherValue(name, { rendering, source, to }) ?? [])];
  const spec = bases.reduce(
    (current, base) => mergeStack({ before: base.spec, after: to.spec, current }),
    running.spec,
  );
  const isUsed = (name: string): boolean => to.used.has(name) || recorded.dotEnv !== undefined;
  return {
    prepared: { ...running, spec, source: withRendering(source, { ...rendering, values }) },
    unused: names.filter((name) => own(after, name) !== undefined && !isUsed(name)),
  };
}

/** Differs from `to` wherever the variable has an effect. Undefined if the value is invalid, or needs the project. */
function withOtherValue(
  name: string,
  { rendering, source, to }: { readonly rendering: Rendering; readonly source: StoredSource; readonly to: Rendered },
): Rendered | undefined {
  // Another last digit keeps numbers, names and tags valid.
  const altered = (values: VariableValues): VariableValues => {
    const value = own(values, name);
    return value === undefined ? values : { ...values, [name]: value.slice(0, -1) + (value.endsWith("1") ? "2" : "1") };
  };
  const { dotEnv, values } = rendering;
  try {
    const changed = { ...rendering, values: altered(values), dotEnv: dotEnv && { values: altered(dotEnv.values) } };
    const other = render(to.spec.name, source, changed);
    const needs = [...changedInputs("builds", [other, to]), ...changedInputs("local", [other, to])];
    // A replaced mount would lose what its deploy added to it.
    return needs.length === 0 && equalValues(mountsOf(other), mountsOf(to)) ? other : undefined;
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    return undefined;
  }
}

function mountsOf({ spec }: Rendered): readonly unknown[] {
  return spec.services.map((service) => service.spec?.task?.container?.mounts);
}

/** Looks up the images whose names have changed. */
export async function withNewImages(
  client: OperationClient,
  { credentialEnv, prepared }: Pick<ImageOptions, "credentialEnv"> & { readonly prepared: PreparedStack },
  onProgress: OnProgress<ImageKept>,
): Promise<PreparedStack> {
  const deployed = await deployedServices(client, prepared.spec.name);
  const changes = prepared.spec.services.flatMap((service) => {
    const spec = normalizeServiceSpec(service.spec);
    const before = deployed.find((each) => each.spec.name === spec.name);
    const { image, mounts } = spec.task.container;
    if (image !== before?.spec.task.container.image) return { before, spec: withPinnedImage(spec, UNPINNED) };
    return equalValues(mounts, before.spec.task.container.mounts) ? [] : { before, spec, pinned: "unchanged" as const };
  });
  const resolveImage = sourceOf(prepared)?.resolveImage === "never" ? "never" : "changed";
  const found = await prepareSpecs(client, { credentialEnv, resolveImage, services: changes }, onProgress);
  const services = prepared.spec.services.map((service) => ({
    ...service,
    ...found.services.find(({ spec }) => spec.name === service.spec?.name),
  }));
  return { ...prepared, unchecked: found.unchecked, spec: { ...prepared.spec, services } };
}

/** Whether the running services have all the variables of the rendered ones. */
function hasEnvironments(running: StackSpec, rendered: StackSpec): boolean {
  return rendered.services.every(({ spec }) => {
    const env = running.services.find((each) => each.spec?.name === spec?.name)?.spec?.task?.container?.env;
    return env === undefined || (spec?.task?.container?.env ?? []).every((entry) => env.includes(entry));
  });
}

function needsProject(stack: string, cause: string): SwarmError {
  return preconditionError(
    `cannot redeploy stack ${stack}, because ${cause}, so nothing was changed: add --no-deploy to only store the change, and then run "tsswarm up" in the project`,
  );
}
