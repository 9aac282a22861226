// Determines whether a digest belongs to an image, using the manifests on this node. Permission to read an image covers
// this content and nothing else.

import { objectOrEmpty, tryParseJson } from "../../../proto/base/json.ts";
import type { ManifestBytes } from "../content.ts";

export type ContentKind = "manifest" | "blob";

interface Reference {
  readonly digest?: unknown;
}

interface Document {
  readonly manifests?: readonly Reference[];
  readonly config?: Reference;
  readonly layers?: readonly Reference[];
}

/** Real images have at most an index within an index. */
const DEPTH_MAX = 3;
/** Limit on the manifests searched for one image. */
const MANIFESTS_MAX = 200;

/**
 * Returns undefined if the digest is not known to belong to the image. `manifest` returns undefined for a missing one.
 */
export async function contentKindOf(
  image: string,
  digest: string,
  manifest: (digest: string) => Promise<ManifestBytes | undefined>,
): Promise<ContentKind | undefined> {
  let level = [image];
  let looked = 0;
  for (let depth = 0; depth < DEPTH_MAX && level.length > 0; depth += 1) {
    if (level.includes(digest)) return "manifest";
    const below: string[] = [];
    for (const each of level) {
      looked += 1;
      if (looked > MANIFESTS_MAX) return undefined;
      const found = await manifest(each);
      if (found === undefined) continue;
      const { config, layers, manifests } = documentOf(found);
      if (digestsOf([config, ...(layers ?? [])]).includes(digest)) return "blob";
      below.push(...digestsOf(manifests ?? []));
    }
    level = below;
  }
  return undefined;
}

/** The manifest was validated when the image was ingested, so it is only scanned here. */
function documentOf({ bytes }: ManifestBytes): Document {
  return objectOrEmpty(tryParseJson(Buffer.from(bytes).toString("utf8")));
}

function digestsOf(references: readonly (Reference | undefined)[]): readonly string[] {
  return references.flatMap((reference) => (typeof reference?.digest === "string" ? [reference.digest] : []));
}
