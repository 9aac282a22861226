// Creates the image configs of a build, one for each platform. Pure.

import { BUILDER_COMMENT } from "../../image/cross-built.ts";
import { parseJson, record } from "../../image/image-config.ts";
import type { BuiltImage } from "../../image/store/build-store.ts";
import { type StepOutcome, keyOf } from "../cache/keys.ts";
import { CACHE_FIELD } from "../cache/remote.ts";
import type { Plan } from "../plan/types.ts";
import type { BuildRequest } from "../types.ts";
import type { State } from "./solver.ts";

export interface Solved {
  readonly plan: Plan;
  readonly state: State;
}

/**
 * Identifies the set of images that an index lists. The store records digests per image ID, not per tag, so an image
 * must not have the ID of one that was built alone or with other platforms: pushing one tag would send the other.
 */
const INDEX_FIELD = "tsswarm.build.index.v1";

export function imagesOf(
  request: BuildRequest,
  solved: readonly Solved[],
  outcomes: readonly StepOutcome[],
): readonly BuiltImage[] {
  const documents = solved.map((one) => documentOf(request, one, outcomes));
  const index = solved.length > 1 ? keyOf(documents) : undefined;
  return solved.map(({ plan, state }, at) => ({
    platform: plan.platform,
    layers: state.layers,
    config: Buffer.from(JSON.stringify({ ...documents[at], [INDEX_FIELD]: index })),
  }));
}

/** Uses the timestamps of the step results, so a cached build yields the same image ID. */
function documentOf(request: BuildRequest, { plan, state }: Solved, outcomes: readonly StepOutcome[]): object {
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
      comment: BUILDER_COMMENT,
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
    [CACHE_FIELD]: isInline ? outcomes : undefined,
  };
}
