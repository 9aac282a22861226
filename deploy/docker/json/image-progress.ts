// Formats the progress of image transfers, for the terminal and for the Engine API, as Docker does. Pure.

import { printDecimalBytes } from "../../../proto/base/units.ts";
import type { ImageProgress } from "../../../proto/gen/local.ts";
import type { ProgressMessage } from "./responses.ts";
import { type Json, compact } from "./value.ts";

const BAR_LENGTH = 50;

/** For example "[=> ] 1.2MB/40MB". Empty for a step without byte counts. */
export function progressText(
  { doneBytes, totalBytes }: ImageProgress,
  { withBar }: { readonly withBar: boolean },
): string {
  const bytes = bytesText(doneBytes, totalBytes);
  return withBar && totalBytes > 0 ? `${barOf(doneBytes / totalBytes)} ${bytes}` : bytes;
}

/** The messages for one step of a pull, push or import. Clients read the pushed digest from `aux`. */
export function progressJson(step: ImageProgress): readonly (ProgressMessage & Readonly<Record<string, Json>>)[] {
  const { doneBytes, layer, status, totalBytes } = step;
  if (layer !== "") {
    const progress = progressText(step, { withBar: true });
    const progressDetail = compact({ current: doneBytes, total: totalBytes });
    return [{ status, progressDetail, ...(progress === "" ? {} : { progress }), id: layer }];
  }
  const [, id = "", pulling] = /^(\S+): (Pulling from .*)$/.exec(status) ?? [];
  if (pulling !== undefined) return [{ status: pulling, id }];
  const [, Tag = "", Digest, size] = /^(\S+): digest: (\S+) size: (\d+)$/.exec(status) ?? [];
  return Digest === undefined
    ? [{ status }]
    : [{ status }, { progressDetail: {}, aux: { Tag, Digest, Size: Number(size) } }];
}

function bytesText(doneBytes: number, totalBytes: number): string {
  if (doneBytes <= 0 && totalBytes <= 0) return "";
  const done = printDecimalBytes(doneBytes, 4).padStart(8);
  return totalBytes <= 0 || doneBytes > totalBytes ? done : `${done}/${printDecimalBytes(totalBytes, 4)}`;
}

function barOf(part: number): string {
  const done = Math.min(BAR_LENGTH, Math.floor(part * BAR_LENGTH));
  return `[${"=".repeat(done)}>${" ".repeat(BAR_LENGTH - done)}]`;
}
