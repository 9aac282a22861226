// Plans or deploys a stack: loads and prepares it, and sends it to the managers, which run the deployment.

import { systemRandom } from "../../../../proto/base/random.ts";
import type { DeployOptions, PlannedStep, StackSpec } from "../../../../proto/gen/stacks.ts";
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
import { allowedStack } from "./allow.ts";
import { consentedBuilds } from "./build-consent.ts";
import { deployedSchedules, deployedServices } from "./deployed.ts";
import { type StackSource, loadStack } from "./load.ts";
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

/** Returns the steps of a deploy in order, and changes nothing. */
export async function planStack(
  client: OperationClient,
  request: StackDeployRequest,
  onProgress: OnProgress<ImageKept>,
): Promise<{ readonly steps: readonly PlannedStep[] }> {
  const { spec } = await prepare(client, { ...request, plan: true, withRegistryAuth: false }, onProgress);
  return { steps: await send(client, spec, { prune: request.prune === true, dryRun: true }, onProgress) };
}

/** Resolves when the services run and their routes are served. Throws with the reason "deployment-failed". */
export async function deployStack(
  client: OperationClient,
  request: StackDeployRequest,
  onProgress: OnProgress<StackEvent | ImageKept>,
): Promise<StackResult> {
  const { name, detach = false, prune = false, rollback = true, timeoutMs = 0 } = request;
  const { logins, spec, unchecked } = await prepare(client, { ...request, plan: false }, onProgress);
  const specs = spec.services.map((service) => normalizeServiceSpec(service.spec));
  // A detached caller is gone by the time that a rollback ends a schedule.
  const before = detach ? specs.flatMap(backupSchedulesOf) : [];
  const after = before.length === 0 ? [] : await deployedSchedules(client, name);
  const requestId = newId(systemRandom);
  await send(client, spec, { requestId, prune, timeoutMs, logins, noRollback: !rollback }, onProgress);
  onProgress({ kind: "accepted" });
  for (const warning of new Set(scheduleWarnings({ before, after })))
    onProgress({ kind: "warning", message: `if this deploy is rolled back, ${warning}` });
  const routed = specs.filter((each) => routesOf(each).length > 0).map((each) => each.name);
  return followDeployment(client, { name, requestId, detach, routed, unchecked }, onProgress);
}

async function prepare(
  client: OperationClient,
  request: StackDeployRequest & { readonly plan: boolean },
  onProgress: OnProgress<ImageKept>,
): Promise<Pick<DeployOptions, "logins"> & { readonly spec: StackSpec; readonly unchecked: readonly string[] }> {
  const loaded = loadStack({ ...request, build: request.build !== undefined }, onProgress);
  const allowed = await allowedStack(client, { ...loaded, allowed: request.allow ?? [] }, onProgress);
  const stack = await withStorableOptions(client, allowed, onProgress);
  if (loaded.builds.length > 0) await checkRequests(client, "deployStack", [{ part: stack }]);
  const builds = consentedBuilds(loaded.builds, request, onProgress);
  const built = builds.length === 0 ? undefined : await request.build?.(builds);
  // Without a digest, the services of a skipped build keep their current image.
  const pinned = new Map(loaded.builds.map(({ image }) => [image, built?.get(image) ?? UNPINNED]));
  const deployed = request.resolveImage === "never" ? [] : await deployedServices(client, stack.name);
  const changes = stack.services.map((service) => {
    const spec = normalizeServiceSpec(service.spec);
    const before = deployed.find((each) => each.spec.name === spec.name);
    return { spec, before, pinned: pinned.get(spec.task.container.image) };
  });
  const prepared = await prepareSpecs(client, { ...request, services: changes }, onProgress);
  const services = stack.services.map((service, index) => ({ ...service, ...prepared.services[index] }));
  return { ...prepared, spec: { ...stack, services } };
}

async function send(
  client: OperationClient,
  stack: StackSpec,
  options: Partial<DeployOptions>,
  onProgress: OnProgress,
): Promise<readonly PlannedStep[]> {
  const control = await client.control();
  const { steps, warnings } = await retry(
    client,
    () => collectPages(control.deployStack(stackMessages(stack, options), { signal: client.signal })),
    { isFirstCall: true },
  );
  reportWarnings(onProgress, warnings);
  return steps;
}
