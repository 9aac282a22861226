// Recognizes images that were built for another architecture, which a task must not run by accident. Pure.

import { parseJson, record } from "./image-config.ts";
import { type Platform, runsOn } from "./platform.ts";
import type { StoredImage } from "./store/image-index.ts";

/** The comment of each history entry that the builder writes. */
export const BUILDER_COMMENT = "tsswarm.dockerfile";

export function isCrossBuilt({ configBytes, document }: StoredImage, host: Platform): boolean {
  if (runsOn({ ...document, variant: "" }, host)) return false;
  const { history } = record(parseJson(configBytes, "the image config"), "the image config");
  return (
    Array.isArray(history) &&
    history.some((entry: { readonly comment?: unknown } | null) => entry?.comment === BUILDER_COMMENT)
  );
}
