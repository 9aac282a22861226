// `docker history`: combines the history entries in an image config with the sizes of their layers. Pure.

import type { StoredImage } from "./store/image-index.ts";
import { parseJson, record } from "./image-config.ts";
import type { HistoryLine } from "./store/api.ts";

/** More steps than any builder writes. The oldest steps beyond this limit are omitted. */
const LINES_MAX = 10_000;

/** Returns the newest step first. `sizeBytes` returns a layer's size by its chain ID. */
export function historyOf(image: StoredImage, sizeBytes: (chainId: string) => number): readonly HistoryLine[] {
  const entries = record(parseJson(image.configBytes, "the image config"), "the image config")["history"];
  const steps = Array.isArray(entries) ? entries.filter(isStep) : [];
  const lines: HistoryLine[] = [];
  let layer = 0;
  for (const step of steps) {
    const chainId = step["empty_layer"] === true ? undefined : image.layers[layer++];
    lines.push({ ...lineOf(step), sizeBytes: chainId === undefined ? 0 : sizeBytes(chainId) });
  }
  // Some builders write no history for their layers.
  for (const chainId of image.layers.slice(layer)) lines.push({ ...lineOf({}), sizeBytes: sizeBytes(chainId) });
  const newest = lines.reverse().slice(0, LINES_MAX);
  return newest.map((line, index) => (index === 0 ? { ...line, id: image.id } : line));
}

type Step = Readonly<Record<string, unknown>>;

function isStep(value: unknown): value is Step {
  return typeof value === "object" && value !== null;
}

function lineOf(step: Step): HistoryLine {
  const words = (key: string): string => (typeof step[key] === "string" ? step[key] : "");
  const createdAtMs = Date.parse(words("created"));
  return {
    id: "",
    createdAtMs: Number.isFinite(createdAtMs) ? createdAtMs : 0,
    createdBy: words("created_by"),
    comment: words("comment"),
    sizeBytes: 0,
  };
}
