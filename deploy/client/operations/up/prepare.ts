// Turns a project into the stack that the managers get. Nothing is built or uploaded until it has no obstacles.

import { asWarning } from "../../../../proto/base/warning.ts";
import { PLANNED_DIGEST } from "../../../../proto/model/image/project-files.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { stackImageOf } from "../../../../proto/model/service/promotion.ts";
import { fullName } from "../../../docker/compose/stack/scope.ts";
import { placeholderImage } from "../../../docker/compose/stack/container.ts";
import { keepsImage } from "../../../docker/compose/up/builds.ts";
import { type OnProgress, type OperationClient, reportWarnings } from "../../operation.ts";
import { type ImageKept, type Pinned, UNPINNED } from "../service/images.ts";
import { type PrepareRequest, type PreparedStack, pinImages } from "../stack/prepare.ts";
import { type LoadedProject, loadForUp } from "./load.ts";
import { replacementsIn, withStoredBinds } from "./mounts.ts";
import { addMissingVolumes, addPlanObstacles } from "./obstacles.ts";
import type { FilesStored } from "./types.ts";
import { withAnonymousVolumes } from "./volumes-from.ts";

type Progress = OnProgress<ImageKept | FilesStored>;
type Project = LoadedProject & { readonly built?: ReadonlyMap<string, Pinned> | undefined };

/** Throws SwarmError with one line for each obstacle. */
export async function prepareUp(
  client: OperationClient,
  request: PrepareRequest,
  onProgress: Progress,
): Promise<PreparedStack> {
  const project = await loadForUp(client, request, onProgress);
  const { binds, builds, doubts, scope } = project;
  try {
    await addMissingVolumes(client, project);
    const draft = await complete(client, { ...request, project, plan: true, resolveImage: "never" }, () => undefined);
    const { expiresMs, forceExpiry, ignore = [], prune = false } = request;
    await addPlanObstacles(client, { ...draft, expiresMs, forceExpiry, ignore, prune }, scope);
  } catch (error) {
    scope.obstacles.addError(error);
  }
  scope.obstacles.check(`cannot deploy ${scope.stack}, so nothing was changed:`);
  if (request.plan)
    reportWarnings(
      onProgress,
      builds.map(({ image, service }) =>
        asWarning(
          "plan-skips-build",
          `Would build ${image} for service ${service}; changes to that image are not shown`,
        ),
      ),
    );
  const built = request.plan || builds.length === 0 ? undefined : await request.build?.(builds);
  const prepared = await complete(client, { ...request, project: { ...project, built } }, onProgress);
  const replacements = replacementsIn(prepared.spec, binds);
  return { ...prepared, doubts, replacements, source: project.source, builtImages: [...(built?.keys() ?? [])] };
}

/** Adds the stored files, the images' digests and their volumes. */
async function complete(
  client: OperationClient,
  { project, ...request }: PrepareRequest & { readonly project: Project },
  onProgress: Progress,
): Promise<PreparedStack> {
  const stack = await withStoredBinds(client, { ...project, stack: project.spec, plan: request.plan }, onProgress);
  const options = { ...request, stack, deployed: project.deployed, keptImages: project.keptImages };
  const prepared = await pinImages(
    client,
    { ...options, pinOf: (spec, before) => pinOf(project, { spec, before }, request.pull) },
    onProgress,
  );
  const named = withAnonymousVolumes(prepared.spec.services, { ...project, stack: stack.name }, onProgress);
  const services = request.renewAnonVolumes === true ? named.map((each) => ({ ...each, renewsVolumes: true })) : named;
  return { ...prepared, spec: { ...stack, services } };
}

/** A service without a digest keeps its current one. */
function pinOf(
  { builds, built, deployed, pinned, scope }: Project,
  { before, spec }: { readonly spec: NormalizedServiceSpec; readonly before: NormalizedServiceSpec | undefined },
  pull: PrepareRequest["pull"],
): Pinned | undefined {
  const { image } = spec.task.container;
  if (pinned.has(spec.name)) {
    const { digest, local, platforms } = stackImageOf(spec, scope.stack);
    return { digest, local, platforms, isReused: local === undefined };
  }
  const current = before?.task.container.image === image ? before.task.container : undefined;
  if (image === placeholderImage(scope.stack) || builds.some((build) => build.image === image))
    return built?.get(image) ?? (current === undefined ? { ...UNPINNED, digest: PLANNED_DIGEST } : UNPINNED);
  const [, service = {}] =
    Object.entries(scope.model.services ?? {}).find(([key]) => fullName(scope, key) === spec.name) ?? [];
  if (pull === "always" || (pull === undefined && !keepsImage(service))) return undefined;
  // As on one host, an edit does not upgrade the application, and a new service gets the version that the others run.
  const { container, placement } =
    [before, ...deployed.map((each) => each.spec)].find((each) => each?.task.container.image === image)?.task ??
    spec.task;
  const { imageDigest: digest = "", localImage } = container;
  return digest === "" || localImage !== undefined
    ? undefined
    : { digest, platforms: placement.imagePlatforms, isReused: true };
}
