// `tsswarm service update`.

import { SwarmError } from "../../../proto/base/errors.ts";
import { CONTAINER } from "../../../proto/fields/container.ts";
import type { PlanServiceRequest } from "../../../proto/gen/control.ts";
import { registryOfImage } from "../../../proto/model/image/reference.ts";
import { type NormalizedService, type NormalizedServiceSpec, normalizeService } from "../../../proto/model/objects.ts";
import { imageWithDigest, withPinnedImage } from "../../../proto/model/image/service-image.ts";
import { splitWords } from "../../../proto/parse/words.ts";
import { withoutStaleEdits } from "../../docker/json/swarm/api-spec.ts";
import { type Context, print, warn } from "../context.ts";
import { credentialsToSend } from "../registry/cluster-credentials.ts";
import { storedCredentials } from "../registry/stored-credentials.ts";
import { untilServiceServed } from "../route/wait.ts";
import { requestedCanary } from "./canary.ts";
import { changeService } from "../../client/operations/service/change.ts";
import type { FlagValues } from "./flags/types.ts";
import { withSupportedLogs } from "./flags/container.ts";
import { withNetworkIds } from "./flags/network.ts";
import { applyFlags } from "./flags/flags.ts";
import { applyListFlags, missingRemovals } from "./flags/list-flags.ts";
import {
  type Pinned,
  requestImageVolumes,
  imageVolumesOf,
  newlyPinned,
} from "../../client/operations/service/images.ts";
import { pinnedMounts } from "../../client/operations/service/prepare.ts";
import { showPlan } from "./plan.ts";
import { converge } from "./progress.ts";
import { rollbackService, convergeTarget } from "./rollback.ts";

/** The flags that may be combined with --rollback, because they do not change the spec. */
const WITH_ROLLBACK: readonly string[] = ["rollback", "detach", "quiet"];

/** Applies the flags to the spec. Pure. Throws InvalidArgument. */
export function updatedSpec(
  spec: NormalizedServiceSpec,
  given: FlagValues,
  shell: Context["env"],
): NormalizedServiceSpec {
  let changed = applyListFlags(applyFlags(spec, given), given, shell);
  const { image, args } = given;
  if (typeof image === "string") changed = CONTAINER.set(changed, { image });
  if (typeof args === "string") changed = CONTAINER.set(changed, { args: splitWords(args) });
  if (given["force"] !== true) return changed;
  return { ...changed, task: { ...changed.task, forceUpdate: changed.task.forceUpdate + 1 } };
}

export async function updateService(context: Context, ref: string, requested: FlagValues): Promise<void> {
  const given = await withNetworkIds(context, requested);
  if (given["rollback"] === true) return updateWithRollback(context, ref, given);
  const { onVolumeUnavailable: policy } = given;
  if (typeof policy === "string") if (given["plan"] === true) return planUpdate(context, ref, given);
  const canary = await requestedCanary(context, given);
  const logins =
    given["withRegistryAuth"] === true
      ? await credentialsToSend(context, [await specAfter(context, ref, given)])
      : undefined;
  const lookup = await lookUp(context, ref, given);
  let missing: readonly string[] = [];
  const { service, warnings } = await changeService(context, ref, async (current) => {
    missing = missingRemovals(current.spec, given);
    const pinned = lookup(current.spec);
    return { ...(await requestFor(context, current, { given, pinned })), imageResolved: true, logins, ...canary };
  });
  for (const warning of [...missing, ...warnings]) warn(context, warning);
  print(context, ref);
  if (given["detach"] === true) return;
  await converge(context, { ...convergeTarget(service), quiet: given["quiet"] === true });
  await untilServiceServed(context, service, given["quiet"] === true);
}

/**
 * Looks the image up once. The returned function gives the image to pin, for the spec that is current when the update
 * is written.
 */
async function lookUp(
  context: Context,
  ref: string,
  given: FlagValues,
): Promise<(spec: NormalizedServiceSpec) => Pinned | undefined> {
  if (given["image"] === undefined && given["force"] !== true) return () => undefined;
  const seen = await currentService(context, ref);
  const pinned = await newlyPinned(context, seen, given);
  const followsService = given["image"] === undefined || pinned?.failure !== undefined;
  return ({ task }) => {
    if (!followsService || imageWithDigest(task.container) === imageWithDigest(seen.spec.task.container)) return pinned;
    // Another update changed the image during the lookup, so the result is stale.
    if (given["image"] === undefined) return undefined;
    throw new SwarmError("FailedPrecondition", `the image of service ${ref} was changed during the lookup: try again`);
  };
}

async function currentService(context: Context, ref: string): Promise<NormalizedService> {
  const control = await context.control();
  return normalizeService(await control.getService({ ref }, { signal: context.signal }));
}

async function requestFor(
  context: Context,
  service: NormalizedService,
  { given, pinned }: { readonly given: FlagValues; readonly pinned: Pinned | undefined },
): Promise<Pick<PlanServiceRequest, "spec" | "imageVolumes">> {
  const { spec: before } = service;
  const { spec: updated, warnings } = withSupportedLogs(updatedSpec(before, given, context.env), given);
  for (const warning of warnings) warn(context, warning);
  const mode = given["mountAdd"] === undefined || given["resolveImage"] === false ? "never" : "always";
  const mounted = await pinnedMounts(context, updated, { before: service, mode });
  const spec = withoutStaleEdits(pinned === undefined ? mounted : withPinnedImage(mounted, pinned));
  const { container } = before.task;
  const domain = registryOfImage(container.image);
  // Removing a mount can expose a VOLUME of the image, so query the registry even though the image is unchanged.
  if (pinned !== undefined || given["mountRm"] === undefined || given["resolveImage"] === false || domain === undefined)
    return { spec, imageVolumes: await imageVolumesOf(context, spec, pinned) };
  const registry = { login: await storedCredentials(context, domain) };
  return { spec, imageVolumes: await requestImageVolumes(context, { container, registry }) };
}

async function specAfter(context: Context, ref: string, given: FlagValues): Promise<NormalizedServiceSpec> {
  return updatedSpec((await currentService(context, ref)).spec, given, context.env);
}

async function planUpdate(context: Context, ref: string, given: FlagValues): Promise<void> {
  const canary = await requestedCanary(context, given);
  const service = await currentService(context, ref);
  const pinned = await newlyPinned(context, service, given);
  await showPlan(context, { id: service.id, ...(await requestFor(context, service, { given, pinned })), ...canary });
  if (canary.trafficCanary !== undefined)
    print(context, "These are the tasks during the canary. If it is promoted, the others are replaced too.");
}

function updateWithRollback(context: Context, ref: string, given: FlagValues): Promise<void> {
  const others = Object.keys(given).filter((name) => !WITH_ROLLBACK.includes(name));
  if (others.length > 0) throw new SwarmError("InvalidArgument", "other flags may not be combined with --rollback");
  return rollbackService(context, ref, { to: 0, detach: given["detach"] === true, quiet: given["quiet"] === true });
}
