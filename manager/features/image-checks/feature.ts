// Registers the daily check for newer images, its call and its alert.

import { type DailyCheckDeps, checkImagesDaily } from "./daily.ts";
import type { Worker, FeatureHandlers } from "../../mechanisms/registration/feature.ts";
import { type CompareDeps, checkImages } from "./compare.ts";
import type { AlertCheck } from "../../mechanisms/registration/alert-check.ts";
import { imageOutdated, imageUnchecked } from "./findings.ts";

export function workers(deps: DailyCheckDeps): readonly Worker[] {
  return [(signal) => checkImagesDaily(deps, signal)];
}

export function handlers(deps: CompareDeps): FeatureHandlers {
  return { checkImages: (request, context) => checkImages(deps, request, context) };
}

export const alerts: readonly AlertCheck[] = [
  {
    event: "image-outdated",
    objectType: "service",
    find: imageOutdated,
    unknown: imageUnchecked,
    affectedBy: ({ kind, object, old }) =>
      kind === "imageCheck" ? [...object.images, ...(old?.images ?? [])].map(({ serviceId }) => serviceId) : [],
  },
];
