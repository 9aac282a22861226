// Exports a build's result: an image, or the target's files, plus caches for other hosts.

import { viewStopped } from "../../../native/index.ts";
import { defined } from "../../../proto/base/assert.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import type { ResolveImageResponse } from "../../../proto/gen/local.ts";
import { PREVIEW_NODE } from "../../../proto/model/image/build-job.ts";
import { fullReference, parseImageReference } from "../../../proto/model/image/reference.ts";
import { declaredVolumes } from "../../../proto/model/image/volumes.ts";
import type { Origin } from "../../image/content.ts";
import { parseImageDocument, parseJson, sha256 } from "../../image/image-config.ts";
import { matchingPlatforms, runsOn } from "../../image/platform.ts";
import type { BuiltImage, Layers } from "../../image/store/build-store.ts";
import { BUILD } from "../../image/store/image-metadata.ts";
import { registryOrigin } from "../../image/transfer/registry-access.ts";
import type { StepOutcome } from "../cache/keys.ts";
import { exportCache } from "../cache/remote.ts";
import type { Job } from "../job.ts";
import { mismatch } from "../plan/platforms.ts";
import type { StepReporter } from "../progress.ts";
import type { BuildOutput, BuildResult } from "../types.ts";
import { buildCredentials, cacheLayers } from "./bases.ts";
import { type Solved, imagesOf } from "./image-config.ts";
import type { Results } from "./results.ts";

interface Built {
  /** One for each platform. */
  readonly solved: readonly Solved[];
  readonly results: Results;
  readonly tags: readonly string[];
}

type Exported = Pick<BuildResult, "imageId" | "preview">;

export async function exportBuild(job: Job, built: Built): Promise<Exported> {
  const { cacheTo = [], output } = job.request;
  const exported =
    output.kind === "image"
      ? await job.progress.internal("exporting to image", (shown) => exportImage(job, built, shown))
      : { imageId: "" };
  if (output.kind === "files")
    await job.progress.internal("exporting to client", () => exportFiles(job, built, output));
  for (const to of cacheTo) {
    if (to.kind !== "registry" || job.preview !== undefined) continue;
    const layers = to.isAll
      ? built.results.layers
      : built.solved.flatMap(({ state }) => state.history).flatMap(({ result }) => result?.layer ?? []);
    await checkLayers(job, layers);
    await exportCache(job, to, { outcomes: outcomesOf(built), layers });
  }
  return exported;
}

async function exportImage(job: Job, built: Built, shown: StepReporter): Promise<Exported> {
  const { engine, hostPlatform, pins, signal } = job;
  const { solved, tags } = built;
  for (const { platform, target } of solved.map(({ plan }) => plan))
    if (target.image !== undefined && !runsOn(target.image.platform, platform))
      shown.warn(
        asWarning(
          "other-platform",
          `${mismatch(target.image, platform)}, so the result contains programs for another platform`,
        ),
      );
  const images = imagesOf(job, solved, outcomesOf(built));
  await completeLayers(job, images, shown);
  for (const { layers } of images) await checkLayers(job, layers);
  shown.report({ text: "exporting layers", isDone: true });
  const own = defined(matchingPlatforms(images, { ...hostPlatform, isExact: false })[0] ?? images[0], "an image");
  const { output, restriction } = job.request;
  const mark = output.kind === "image" && output.isForDeploy === true ? BUILD : undefined;
  const naming = { tags, tagStacks: restriction?.images.claim(tags), mark, isDryRun: job.preview !== undefined };
  const { digest, id, isNew } = await (images.length > 1
    ? pins.listIndex({ images, own }, naming, signal)
    : pins.list(own, naming, signal));
  if (job.preview !== undefined)
    return { imageId: id, preview: { ...keepPreview(job, { images, own, tags }), digest } };
  if (isNew) engine.events.publish({ type: "image", action: "create", id, attributes: { name: id } });
  shown.report({ text: `exporting manifest ${digest}`, isDone: true });
  shown.report({ text: `writing image ${id}`, isDone: true });
  for (const name of tags) {
    engine.events.publish({ type: "image", action: "tag", id, attributes: { name } });
    shown.report({ text: `naming to ${fullReference(parseImageReference(name))}`, isDone: true });
  }
  return { imageId: id };
}

function keepPreview(
  job: Job,
  {
    images,
    own,
    tags,
  }: { readonly images: readonly BuiltImage[]; readonly own: BuiltImage; readonly tags: readonly string[] },
): Omit<ResolveImageResponse, "digest"> {
  const bases = images.map(({ config, ...image }) => ({
    ...image,
    id: sha256(config),
    configBytes: config,
    document: parseImageDocument(config),
  }));
  for (const tag of tags) job.preview?.add(tag, bases);
  for (const { layers } of images) cacheLayers(job, layers, `preview of ${tags.join(", ")}`);
  return {
    warning: "",
    local: { node: PREVIEW_NODE, createdAtMs: job.clock.now() },
    platforms: images.map(({ platform: { architecture, os } }) => ({ architecture, os })),
    volumes: declaredVolumes(parseJson(own.config, "the image config")),
  };
}

/** The blobs that a deployer's base images and caches name would otherwise leave the node with the next push. */
async function checkLayers({ pins, request, signal }: Job, layers: Layers): Promise<void> {
  if (request.restriction !== undefined) await pins.check(layers, signal);
}

async function completeLayers(job: Job, images: readonly BuiltImage[], shown: StepReporter): Promise<void> {
  const registryOf = (name: string): Origin => {
    const reference = parseImageReference(name);
    return registryOrigin({ ...job, reference, loginsFor: () => buildCredentials(job, reference) });
  };
  if (
    await job.pins.complete(
      images.flatMap(({ layers }) => layers),
      registryOf,
      job.signal,
    )
  )
    return;
  if (images.length > 1)
    throw preconditionError("this node has some base layers only in unpacked form: pull or load the base image again");
  shown.warn(
    asWarning(
      "build-not-shareable",
      "other nodes cannot fetch this image from this node, which has some base layers only in unpacked form: load the base image again, or push this image",
    ),
  );
}

/** Sorted, so that the order does not depend on which stage finished first. */
function outcomesOf({ results, solved }: Built): readonly StepOutcome[] {
  const epochS = solved[0]?.plan.epochS;
  return [...results.outcomes.values()]
    .map((outcome) => (epochS === undefined ? outcome : { ...outcome, createdAtMs: epochS * 1000 }))
    .sort((one, other) => (one.id < other.id ? -1 : 1));
}

async function exportFiles(
  job: Job,
  { solved }: Built,
  { take }: BuildOutput & { readonly kind: "files" },
): Promise<void> {
  const { state } = defined(solved[0], "a platform");
  const layers = [...job.pins.dirs(state.layers), await job.newDirectory()];
  const root = { dir: await job.newDirectory(), layers, mounts: [], workingDir: "/", isReadOnly: true };
  // A complete tree can be read without mounting it.
  const view = job.storage?.trees === undefined ? await viewStopped(root, job.clock, job.signal) : undefined;
  try {
    await using tar = job.workers.run("packRoot", { root: view?.bare ?? defined(layers[0], "a layer") });
    await take(tar);
  } finally {
    await view?.close();
  }
}
