// Creates the image configs of a build, one for each platform. Pure.

import { CROSS_BUILT_FIELD } from "../../image/cross-built.ts";
import { parseJson, record } from "../../image/image-config.ts";
import { runsOn } from "../../image/platform.ts";
import type { BuiltImage } from "../../image/store/build-store.ts";
import { type StepOutcome, keyOf } from "../cache/keys.ts";
import { CACHE_FIELD } from "../cache/remote.ts";
import type { Job } from "../job.ts";
import type { Plan } from "../plan/types.ts";
import type { State } from "./solver.ts";

type JobSettings = Pick<Job, "hostPlatform" | "request">;

export interface Solved {
  readonly plan: Plan;
  readonly state: State;
}

const COMMENT = "tsswarm.dockerfile";
/**
 * Identifies the set of images that an index lists. The store records digests per image ID, not per tag, so an image
 * must not have the ID of one that was built alone or with other platforms: pushing one tag would send the other.
 */
const INDEX_FIELD = "tsswarm.build.index.v1";

export function imagesOf(
  job: JobSettings,
  solved: readonly Solved[],
  outcomes: readonly StepOutcome[],
): readonly BuiltImage[] {
  const documents = solved.map((one) => documentOf(job, one, outcomes));
  const index = solved.length > 1 ? keyOf(documents) : undefined;
  return solved.map(({ plan, state }, at) => ({
    platform: plan.platform,
    layers: state.layers,
    config: Buffer.from(JSON.stringify({ ...documents[at], [INDEX_FIELD]: index })),
  }));
}

/** Uses the timestamps of the step results, so a cached build yields the same image ID. */
function documentOf(
  { hostPlatform, request }: JobSettings,
  { plan, state }: Solved,
  outcomes: readonly StepOutcome[],
): object {
  const { epochS, platform, target } = plan;
  const { image, settings } = target;
  const what = "the base image config";
  const base = image === undefined ? {} : record(parseJson(image.configBytes, what), what);
  const fixed = epochS === undefined ? undefined : new Date(epochS * 1000).toISOString();
  const firstMs = state.history.find(({ result }) => result !== undefined)?.result?.outcome.createdAtMs;
  let created = fixed ?? (firstMs === undefined ? base["created"] : new Date(firstMs).toISOString());
  const lines = state.history.map(({ createdBy, result }) => {
    if (result !== undefined) created = fixed ?? new Date(result.outcome.createdAtMs).toISOString();
    return {
      created,
      created_by: createdBy,
      comment: COMMENT,
      empty_layer: result?.layer === undefined || undefined,
    };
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
  return {
    architecture: platform.architecture,
    variant: platform.variant || (base["architecture"] === platform.architecture ? base["variant"] : undefined),
    os: platform.os,
    created,
    author: settings.author || base["author"],
    config: { ...settings.config, Labels: labels.length > 0 ? Object.fromEntries(labels) : undefined },
    rootfs: { type: "layers", diff_ids: state.layers.map(({ diffId }) => diffId) },
    history: [...before, ...lines],
    [CROSS_BUILT_FIELD]: !runsOn(platform, hostPlatform) || undefined,
    [CACHE_FIELD]: isInline ? outcomes : undefined,
  };
}
