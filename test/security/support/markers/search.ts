// Marker values, and the one search that looks for them in every place.

import { randomBytes } from "node:crypto";
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { constants, inflateRawSync } from "node:zlib";

const KINDS = ["exec", "registry", "route", "secret", "traffic", "variable"] as const;
type Kind = (typeof KINDS)[number];

export const MARKERS = Object.fromEntries(
  KINDS.map((kind) => [kind, `m${randomBytes(9).toString("hex")}`]),
) as Readonly<Record<Kind, string>>;

const GZIP = Buffer.of(0x1f, 0x8b, 0x08);

/** The base64 of a text depends on its offset, and its first and last groups also on its neighbors. */
function formsOf(marker: string): readonly string[] {
  const hex = Buffer.from(marker).toString("hex");
  return [marker, hex, hex.toUpperCase(), ...[0, 1, 2].map((skip) => btoa(marker.slice(skip, skip + 15)))];
}

function* gunzipped(bytes: Buffer): Generator<Buffer> {
  for (let at = bytes.indexOf(GZIP); at >= 0; at = bytes.indexOf(GZIP, at + 1))
    try {
      // Without its header the stream is raw, so whatever follows it is ignored.
      yield inflateRawSync(bytes.subarray(at + 10), { finishFlush: constants.Z_SYNC_FLUSH });
    } catch {
      // These three bytes were there by chance.
      continue;
    }
}

/** The kinds of the markers that are in the data: plain, in base64 or in hex, and each also gzipped. */
export function markersIn(data: string | Uint8Array): readonly Kind[] {
  const bytes = Buffer.from(data);
  const layers = [bytes, ...gunzipped(bytes)];
  return KINDS.filter((kind) => formsOf(MARKERS[kind]).some((form) => layers.some((layer) => layer.includes(form))));
}

/** Returns "PLACE: KIND" for each find. */
export function findsIn(places: Iterable<readonly [string, string | Uint8Array]>): readonly string[] {
  return [...new Set([...places].flatMap(([place, data]) => markersIn(data).map((kind) => `${place}: ${kind}`)))];
}

export function filesBelow(dir: string): readonly (readonly [string, Buffer])[] {
  return readdirSync(dir, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ name, parentPath }) => [join(parentPath, name), readFileSync(join(parentPath, name))]);
}
