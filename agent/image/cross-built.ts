// Recognizes images that were built for another architecture, which a task must not run by accident. Pure.

import { parseJson, record } from "./image-config.ts";
import { type Platform, runsOn } from "./platform.ts";
import type { StoredImage } from "./store/image-index.ts";

/** Set to true in the config of an image that the building node cannot run itself. */
export const CROSS_BUILT_FIELD = "tsswarm.build.cross.v1";

export function isCrossBuilt({ configBytes, document }: StoredImage, host: Platform): boolean {
  if (runsOn({ ...document, variant: "" }, host)) return false;
  return record(parseJson(configBytes, "the image config"), "the image config")[CROSS_BUILT_FIELD] === true;
}
