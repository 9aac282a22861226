// Plans or deploys a stack: loads and prepares it, and sends it to the managers, which run the deployment.

import { hasReason, invalid } from "../../../../proto/base/errors.ts";
import { systemRandom } from "../../../../proto/base/random.ts";
import type { DeployOptions, DeployStackResponse, PlannedStep, StackSpec } from "../../../../proto/gen/stacks.ts";
import { newId } from "../../../../proto/model/ids.ts";
import { normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { routesOf } from "../../../../proto/model/routes/routes.ts";
import { backupSchedulesOf } from "../../../../proto/model/volume/backup-schedule.ts";
import { scheduleWarnings } from "../../../../proto/model/volume/schedule-warnings.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { stackMessages } from "../../../../proto/rpc/stack-messages.ts";
import type { ServiceBuild } from "../../../docker/compose/stack/builds.ts";
import { retry } from "../../follow.ts";
import { type OnProgress, type OperationClient, reportWarnings } from "../../operation.ts";
import { type ImageKept, type Pinned, UNPINNED } from "../service/images.ts";
import { type ImageOptions, prepareSpecs } from "../service/prepare.ts";
import { withAnonymousVolumes } from "../up/volumes-from.ts";
import { loadWithBinds } from "../up/binds.ts";
import { withStoredBinds } from "../up/mounts.ts";
import type { FilesStored } from "../up/store-files.ts";
import { type Replacement, replaceVolume, replacementOf, replacementText } from "../up/replace.ts";
import { allowedStack } from "./allow.ts";
import { consentedBuilds } from "./build-consent.ts";
import { deployedSchedules, deployedServices } from "./deployed.ts";
import type { StackSource } from "./load.ts";
import { withStorableOptions } from "./older-managers.ts";
import { type StackEvent, type StackResult, type StackTarget, followDeployment } from "./wait.ts";
import { checkRequests } from "../../compatibility.ts";

export interface StackDeployRequest extends StackTarget, StackSource, ImageOptions {
  /** Removes the services that the files no longer have. */
  readonly prune?: boolean | undefined;
  /** Default: 10 minutes, and longer for rolling updates. */
  readonly timeoutMs?: number | undefined;
  /** False leaves a failed deploy as it is. */
  readonly rollback?: boolean | undefined;
  /** With `up`, the writable directories whose copy in the cluster is replaced with the local one. */
  readonly replace?: readonly string[] | undefined;
  /** Asked before data is replaced or left behind, and throws to refuse. Without it, such a deploy fails. */
  readonly confirm?: ((question: string) => Promise<void>) | undefined;
  /** @internal Runs the builds and returns their images by name. Without it, `build` sections are ignored. */
  readonly build?: ((builds: readonly ServiceBuild[]) => Promise<ReadonlyMap<string, Pinned>>) | undefined;
}

interface PreparedStack extends Pick<DeployOptions, "logins"> {
  readonly spec: StackSpec;
  readonly unchecked: readonly string[];
  readonly replacements: readonly Replacement[];
}

/** Returns the steps of a deploy in order, and changes nothing. */
export async function planStack(
  client: OperationClient,
  request: StackDeployRequest,
  onProgress: OnProgress<ImageKept | FilesStored>,
): Promise<{ readonly steps: readonly PlannedStep[] }> {
  const { replacements, spec } = await prepare(client, { ...request, plan: true, withRegistryAuth: false }, onProgress);
  const { steps } = await send(client, spec, { prune: request.prune === true, dryRun: true }, onProgress);
  reportWarnings(onProgress, replacements.map(replacementText));
  return { steps };
}

/** Resolves when the services run and their routes are served. Throws with the reason "deployment-failed". */
export async function deployStack(
  client: OperationClient,
  request: StackDeployRequest,
  onProgress: OnProgress<StackEvent | ImageKept>,
): Promise<StackResult> {
  const { name, detach = false, prune = false, rollback = true, timeoutMs = 0 } = request;
  const { logins, replacements, spec, unchecked } = await prepare(client, { ...request, plan: false }, onProgress);
  const specs = spec.services.map((service) => normalizeServiceSpec(service.spec));
  // A detached caller is gone by the time that a rollback ends a schedule.
  const before = detach ? specs.flatMap(backupSchedulesOf) : [];
  const after = before.length === 0 ? [] : await deployedSchedules(client, name);
  const requestId = newId(systemRandom);
  const dataChanges =
    replacements.length === 0 ? undefined : await confirmDataChanges(client, spec, request, replacements);
  // This comes first, because the services may not start with the old files.
  for (const replacement of replacements) await replaceVolume(client, replacement, onProgress);
  const options = { requestId, dataChanges, prune, timeoutMs, logins, noRollback: !rollback };
  await send(client, spec, options, onProgress).catch(async (error: unknown) => {
    if (!hasReason(error, "data-changes")) throw error;
    await send(client, spec, { ...options, dataChanges: await confirmDataChanges(client, spec, request) }, onProgress);
  });
  onProgress({ kind: "accepted" });
  for (const warning of new Set(scheduleWarnings({ before, after })))
    onProgress({ kind: "warning", message: `if this deploy is rolled back, ${warning}` });
  const routed = specs.filter((each) => routesOf(each).length > 0).map((each) => each.name);
  return followDeployment(client, { name, requestId, detach, routed, unchecked }, onProgress);
}

async function prepare(
  client: OperationClient,
  request: StackDeployRequest & { readonly plan: boolean },
  onProgress: OnProgress<ImageKept | FilesStored>,
): Promise<PreparedStack> {
  const loaded = await loadWithBinds(client, { ...request, build: request.build !== undefined }, onProgress);
  const allowed = await allowedStack(client, { ...loaded, allowed: request.allow ?? [] }, onProgress);
  const stack = await withStorableOptions(client, allowed, onProgress);
  if (loaded.builds.length > 0) await checkRequests(client, "deployStack", [{ part: stack }]);
  const builds = consentedBuilds(loaded.builds, request, onProgress);
  const built = builds.length === 0 ? undefined : await request.build?.(builds);
  // Without a digest, the services of a skipped build keep their current image.
  const pinned = new Map(loaded.builds.map(({ image }) => [image, built?.get(image) ?? UNPINNED]));
  const deployed =
    request.resolveImage === "never" && request.up !== true ? [] : await deployedServices(client, stack.name);
  const stored = await withStoredBinds(client, { ...request, stack, binds: loaded.binds, deployed }, onProgress);
  const changes = stored.services.map((service) => {
    const spec = normalizeServiceSpec(service.spec);
    const before = deployed.find((each) => each.spec.name === spec.name);
    return { spec, before, pinned: pinned.get(spec.task.container.image) };
  });
  const prepared = await prepareSpecs(client, { ...request, services: changes }, onProgress);
  const resolved = stack.services.map((service, index) => ({ ...service, ...prepared.services[index] }));
  const services =
    request.up === true
      ? withAnonymousVolumes(resolved, { ...loaded, deployed, stack: stack.name }, onProgress)
      : resolved;
  const replacements = loaded.binds?.replaced.map((volume) => replacementOf(stored, volume)) ?? [];
  return { ...prepared, replacements, spec: { ...stack, services } };
}

/** Returns the changes of the data's location that the user has agreed to, if the deploy has any. */
async function confirmDataChanges(
  client: OperationClient,
  stack: StackSpec,
  { confirm, prune = false }: StackDeployRequest,
  replacements: readonly Replacement[] = [],
): Promise<string | undefined> {
  if (confirm === undefined && replacements.length > 0) throw invalid("replacing a directory needs the option confirm");
  if (confirm === undefined) return undefined;
  const { dataChanges } = await send(client, stack, { prune, dryRun: true }, () => undefined);
  if (dataChanges !== undefined) await confirm(`This deploy changes where data is stored:\n${dataChanges}`);
  if (replacements.length > 0) await confirm(replacements.map(replacementText).join("\n"));
  return dataChanges;
}

async function send(
  client: OperationClient,
  stack: StackSpec,
  options: Partial<DeployOptions>,
  onProgress: OnProgress,
): Promise<DeployStackResponse> {
  const control = await client.control();
  const response = await retry(
    client,
    () => collectPages(control.deployStack(stackMessages(stack, options), { signal: client.signal })),
    { isFirstCall: true },
  );
  reportWarnings(onProgress, response.warnings);
  return response;
}
