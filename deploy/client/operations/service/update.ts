// Updates a service, or plans that.

import { invalid, preconditionError } from "../../../../proto/base/errors.ts";
import type { PlanServiceRequest, UpdateServiceRequest } from "../../../../proto/gen/control.ts";
import { CronSchedule_Concurrency } from "../../../../proto/gen/specs.ts";
import type { RegistryLogins } from "../../../../proto/gen/stacks.ts";
import { withMounts } from "../../../../proto/model/image/mounted-images.ts";
import { tagOfImage } from "../../../../proto/model/image/reference.ts";
import { imageWithDigest, pinnedImageOf } from "../../../../proto/model/image/service-image.ts";
import type { NormalizedService, NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { isJob, scheduleOf, withReplicas } from "../../../../proto/model/service/mode.ts";
import { isPaused } from "../../../../proto/model/service/update-plan.ts";
import { isTerminal, wantsToRun } from "../../../../proto/model/task/state.ts";
import type { ValueOptions } from "../../../../proto/model/service/hidden-values.ts";
import { withoutStaleEdits } from "../../../docker/json/swarm/api-spec.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import { type ChangeRequest, type ServiceProgress, changeService, currentService, followChange } from "./change.ts";
import { type ImageKept, type Pinned, UNPINNED, lookUpImage } from "./images.ts";
import { type RunOptions, followRun, jobTasks } from "./job-run.ts";
import { type TaskPlan, planService } from "./plan.ts";
import { type ImageOptions, needsLookup, prepareSpecs } from "./prepare.ts";

export interface UpdateRequest
  extends ChangeRequest, RunOptions, ImageOptions, Pick<UpdateServiceRequest, "canary" | "trafficCanary"> {
  /** Is resolved again even if the service already has this name. */
  readonly image?: string | undefined;
  readonly replicas?: number | undefined;
  /** Replaces the tasks even if nothing changes, or runs a job now. */
  readonly force?: boolean | undefined;
  /** Returns the spec with any other changes. It is called again if another client updates the service first. */
  readonly edit?: ((spec: NormalizedServiceSpec) => NormalizedServiceSpec) | undefined;
}

/** What is looked up only once, because a slow lookup would make every attempt conflict. */
interface Lookups {
  readonly before: NormalizedService;
  readonly pinned: Pinned | "unchanged";
  readonly logins: RegistryLogins | undefined;
}

export async function updateService(
  client: OperationClient,
  request: UpdateRequest,
  onProgress: OnProgress<ServiceProgress>,
): Promise<NormalizedService> {
  let first: Lookups | undefined;
  const response = await changeService(client, request, async (before) => {
    const { change, lookups } = await prepare(client, { ...request, before, first }, onProgress);
    first ??= lookups;
    return { ...change, imageResolved: true, logins: first.logins };
  });
  const { before, service } = response;
  const { detach, force, onRunEnded } = request;
  if (force === true && isJob(service.spec)) return followRun(client, { ...response, detach, onRunEnded }, onProgress);
  // Repeating the request that was paused must fail again.
  const isAnother = service.revision !== before?.revision && request.image === undefined;
  const ignoresPause = isAnother && isPaused(service.updateStatus);
  return followChange(client, { ...response, ignoresPause, detach }, onProgress);
}

/** Runs a job now, as it is. Unlike a forced update, it ends a run in progress only if the job's schedule would. */
export async function runJob(
  client: OperationClient,
  { job, ...options }: RunOptions & { readonly job: NormalizedService },
  onProgress: OnProgress<ServiceProgress>,
): Promise<void> {
  const { concurrency = CronSchedule_Concurrency.FORBID } = scheduleOf(job.spec) ?? {};
  const { name } = job.spec;
  const tasks = concurrency === CronSchedule_Concurrency.FORBID ? await jobTasks(client, job) : [];
  if (tasks.some(({ desiredState, status }) => wantsToRun(desiredState) && !isTerminal(status.state)))
    throw preconditionError(
      `job ${name} is already running: wait for it, or replace that run with "tsswarm service update --force ${name}"`,
    );
  await updateService(client, { ...options, ref: job.id, force: true, resolveImage: "never" }, onProgress);
}

export async function planUpdateService(
  client: OperationClient,
  request: UpdateRequest & ValueOptions,
  onProgress: OnProgress<ImageKept>,
): Promise<TaskPlan> {
  const before = await currentService(client, request.ref);
  const { change } = await prepare(client, { ...request, before, withRegistryAuth: false }, onProgress);
  return planService(client, change, request);
}

export function editedSpec(
  before: NormalizedServiceSpec,
  { edit, force, image, replicas }: Omit<UpdateRequest, "ref">,
): NormalizedServiceSpec {
  if (image === "") throw invalid("--image must not be empty");
  // `edit` may work in place. The mounts keep their identity, by which `prepareSpecs` finds added and removed ones.
  const copy = withMounts(structuredClone(before), [...before.task.container.mounts]);
  const spec = edit?.(copy) ?? copy;
  const container = { ...spec.task.container, image: image ?? spec.task.container.image };
  const task = { ...spec.task, container, forceUpdate: spec.task.forceUpdate + Number(force === true) };
  return { ...spec, task, mode: replicas === undefined ? spec.mode : withReplicas(spec.mode, replicas) };
}

type Attempt = UpdateRequest & { readonly before: NormalizedService; readonly first?: Lookups | undefined };

async function prepare(
  client: OperationClient,
  attempt: Attempt,
  onProgress: OnProgress<ImageKept>,
): Promise<{ readonly change: PlanServiceRequest; readonly lookups: Lookups }> {
  const { before, canary, first, trafficCanary } = attempt;
  const edited = editedSpec(before.spec, attempt);
  const { image: name } = edited.task.container;
  const image = name === before.spec.task.container.image ? attempt.image : name;
  const pinned = await pinnedImage(client, { ...attempt, image }, onProgress);
  const withRegistryAuth = first === undefined && attempt.withRegistryAuth;
  const request = { ...attempt, withRegistryAuth, services: [{ spec: edited, before, pinned }] };
  const { logins, services } = await prepareSpecs(client, request, onProgress);
  const { imageVolumes, spec = edited } = services[0] ?? {};
  return {
    change: { id: before.id, spec: withoutStaleEdits(spec), imageVolumes, canary, trafficCanary },
    lookups: { before, pinned, logins },
  };
}

async function pinnedImage(
  client: OperationClient,
  attempt: Attempt,
  onProgress: OnProgress<ImageKept>,
): Promise<Lookups["pinned"]> {
  const { before, credentialEnv, first, force, image, ref, resolveImage } = attempt;
  if (first !== undefined && first.pinned !== "unchanged") {
    const isStale = imageWithDigest(before.spec.task.container) !== imageWithDigest(first.before.spec.task.container);
    if (!isStale) return first.pinned;
    if (image === undefined) return "unchanged";
    if (first.pinned.failure !== undefined)
      throw preconditionError(`the image of service ${ref} was changed during the lookup: try again`);
  }
  const current = pinnedImageOf(before);
  if (image !== undefined) {
    const query = { reference: image, current, credentialEnv };
    if (needsLookup(attempt, query)) return lookUpImage(client, query, onProgress);
    return resolveImage === "never" ? UNPINNED : "unchanged";
  }
  const mayBeRebuilt = first === undefined && current.digest !== "" && tagOfImage(current.image) !== undefined;
  if (force !== true || resolveImage === "never" || !mayBeRebuilt) return "unchanged";
  const found = await lookUpImage(client, { reference: current.image, current, onlyIfRebuilt: true }, onProgress);
  return found.local === undefined ? "unchanged" : found;
}
