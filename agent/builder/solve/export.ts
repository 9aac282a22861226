// Exports a build's result: an image with its config and history, or the target's files, plus caches for other hosts.

import { viewStopped } from "../../../native/index.ts";
import { fullReference, parseImageReference } from "../../../proto/model/image/reference.ts";
import type { Origin } from "../../image/content.ts";
import { parseJson, record } from "../../image/image-config.ts";
import { registryOrigin } from "../../image/transfer/registry-access.ts";
import type { StepOutcome } from "../cache/keys.ts";
import { CACHE_FIELD, exportCache } from "../cache/remote.ts";
import type { Job } from "../job.ts";
import type { Plan } from "../plan/types.ts";
import type { StepReporter } from "../progress.ts";
import type { BuildOutput } from "../types.ts";
import { buildCredentials } from "./bases.ts";
import type { Results } from "./results.ts";
import type { State } from "./solver.ts";

interface Built {
  readonly plan: Plan;
  readonly state: State;
  readonly results: Results;
  readonly tags: readonly string[];
}

const COMMENT = "tsswarm.dockerfile";

/** Returns the image ID, or "" if the output is not an image. */
export async function exportBuild(job: Job, built: Built): Promise<string> {
  const { cacheTo = [], output } = job.request;
  const imageId =
    output.kind === "image"
      ? await job.progress.internal("exporting to image", (shown) => exportImage(job, built, shown))
      : "";
  if (output.kind === "files")
    await job.progress.internal("exporting to client", () => exportFiles(job, built, output));
  for (const to of cacheTo) {
    if (to.kind !== "registry") continue;
    const layers = to.isAll ? built.results.layers : built.state.history.flatMap(({ result }) => result?.layer ?? []);
    await exportCache(job, to, { outcomes: outcomesOf(built), layers });
  }
  return imageId;
}

async function exportImage(job: Job, built: Built, shown: StepReporter): Promise<string> {
  const { engine, lease, signal } = job;
  const {
    state: { layers },
    tags,
  } = built;
  const registryOf = (name: string): Origin =>
    registryOrigin({ ...job, reference: parseImageReference(name), loginsFor: (host) => buildCredentials(job, host) });
  if (!(await lease.complete(layers, registryOf, signal)))
    shown.warn(
      "other nodes cannot fetch this image from this node, which has some base layers only in unpacked form: load the base image again, or push this image",
    );
  shown.report({ text: "exporting layers", isDone: true });
  const { id, isNew } = await lease.list({ config: documentOf(job, built), layers, tags }, signal);
  if (isNew) engine.events.publish({ type: "image", action: "create", id, attributes: { name: id } });
  shown.report({ text: `exporting manifest ${(await job.images.inspect(id)).digest}`, isDone: true });
  shown.report({ text: `writing image ${id}`, isDone: true });
  for (const name of tags) {
    engine.events.publish({ type: "image", action: "tag", id, attributes: { name } });
    shown.report({ text: `naming to ${fullReference(parseImageReference(name))}`, isDone: true });
  }
  return id;
}

/** Creates the image config. It uses the timestamps of the step results, so a cached build yields the same image ID. */
function documentOf({ hostPlatform, request }: Job, built: Built): Buffer {
  const {
    plan: { epochS, target },
    state,
  } = built;
  const { image, settings } = target;
  const what = "the base image config";
  const base = image === undefined ? {} : record(parseJson(image.configBytes, what), what);
  const fixed = epochS === undefined ? undefined : new Date(epochS * 1000).toISOString();
  const firstMs = state.history.find(({ result }) => result !== undefined)?.result?.outcome.createdAtMs;
  let created = fixed ?? (firstMs === undefined ? base["created"] : new Date(firstMs).toISOString());
  const lines = state.history.map(({ createdBy, result }) => {
    if (result !== undefined) created = fixed ?? new Date(result.outcome.createdAtMs).toISOString();
    return { created, created_by: createdBy, comment: COMMENT, empty_layer: result?.layer === undefined || undefined };
  });
  // History entries are matched to layers by position.
  const before: readonly unknown[] =
    Array.isArray(base["history"]) && base["history"].length > 0
      ? base["history"]
      : (image?.layers ?? []).map(() => ({}));
  const labels = [...new Map([...Object.entries(settings.config.Labels ?? {}), ...(request.labels ?? [])])].sort(
    ([one], [other]) => (one < other ? -1 : 1),
  );
  const isInline =
    request.cacheTo?.some(({ kind }) => kind === "inline") === true ||
    /^(?:1|true)$/i.test(request.args?.get("BUILDKIT_INLINE_CACHE") ?? "");
  const document = {
    architecture: (image?.document.architecture ?? "") || hostPlatform.architecture,
    variant: base["variant"],
    os: hostPlatform.os,
    created,
    author: settings.author || base["author"],
    config: { ...settings.config, Labels: labels.length > 0 ? Object.fromEntries(labels) : undefined },
    rootfs: { type: "layers", diff_ids: state.layers.map(({ diffId }) => diffId) },
    history: [...before, ...lines],
    [CACHE_FIELD]: isInline ? outcomesOf(built) : undefined,
  };
  return Buffer.from(JSON.stringify(document));
}

/** Sorted, so that the order does not depend on which stage finished first. */
function outcomesOf({ plan: { epochS }, results }: Built): readonly StepOutcome[] {
  return [...results.outcomes.values()]
    .map((outcome) => (epochS === undefined ? outcome : { ...outcome, createdAtMs: epochS * 1000 }))
    .sort((one, other) => (one.id < other.id ? -1 : 1));
}

async function exportFiles(
  job: Job,
  { state }: Built,
  { take }: BuildOutput & { readonly kind: "files" },
): Promise<void> {
  const layers = [...job.lease.dirs(state.layers), await job.newDirectory()];
  const view = await viewStopped(
    { dir: await job.newDirectory(), layers, mounts: [], workingDir: "/", isReadOnly: true },
    job.clock,
    job.signal,
  );
  try {
    await using tar = job.workers.run("packRoot", { root: view.bare });
    await take(tar);
  } finally {
    await view.close();
  }
}
