// Filters image lists by Docker's filter keys. Pure.

import { SwarmError } from "../../base/errors.ts";
import type { Filter } from "../../gen/control.ts";
import type { Image } from "../../gen/local.ts";
import { type FilterTable, allOf, byBoolean, byLabels, compileFilters, filterValues } from "../filters.ts";
import { familiarReference, familiarRepository, parseImageReference } from "./reference.ts";
import { noSuchImage } from "./no-such-image.ts";
import { parseUntil } from "../prune-filters.ts";

/**
 * With a `reference` filter, the returned images keep only their matching names. Throws InvalidArgument for an unknown
 * key or a bad value, and NotFound if `before` or `since` names an unknown image.
 */
export function selectImages(
  images: readonly Image[],
  { filters, nowMs }: { readonly filters: readonly Filter[]; readonly nowMs: number },
): readonly Image[] {
  const patterns = filterValues(filters, "reference");
  const fits = compileFilters(filters, tableFor(images, nowMs));
  const named = patterns.length === 0 ? images : images.flatMap((image) => withNames(image, patterns.map(matcher)));
  return named.filter(fits);
}

function tableFor(images: readonly Image[], nowMs: number): FilterTable<Image> {
  return {
    before: allOf((ref) => {
      const { createdAtMs } = imageNamed(images, ref);
      return (image) => image.createdAtMs < createdAtMs;
    }),
    dangling: byBoolean(({ tags }) => tags.length === 0),
    label: byLabels(({ labels }) => labels),
    reference: () => () => true,
    since: allOf((ref) => {
      const { createdAtMs } = imageNamed(images, ref);
      return (image) => image.createdAtMs > createdAtMs;
    }),
    until: allOf((text) => {
      const untilMs = parseUntil([text], { key: "until", nowMs });
      return (image) => image.createdAtMs < untilMs;
    }),
  };
}

function imageNamed(images: readonly Image[], ref: string): Image {
  const id = ref.replace(/^sha256:/, "");
  const found =
    images.find(
      ({ tags }) => !ref.startsWith("sha256:") && tags.includes(familiarReference(parseImageReference(ref))),
    ) ?? images.find((image) => /^[0-9a-f]+$/.test(id) && image.id.startsWith(`sha256:${id}`));
  if (found === undefined) throw noSuchImage(ref);
  return found;
}

/** Returns the image with only its matching names and their digests, or nothing if no name matches. */
function withNames(image: Image, patterns: readonly RegExp[]): readonly Image[] {
  const repositoryOf = (name: string): string => familiarRepository(parseImageReference(name));
  const fits = (name: string): boolean =>
    patterns.some((pattern) => pattern.test(name) || pattern.test(repositoryOf(name)));
  const tags = image.tags.filter(fits);
  const repositories = new Set(tags.map(repositoryOf));
  const repoDigests = image.repoDigests.filter((name) => fits(name) || repositories.has(repositoryOf(name)));
  return tags.length + repoDigests.length === 0 ? [] : [{ ...image, tags, repoDigests }];
}

/** Compiles a glob: `*` and `?` match anything but a slash, and [a-c] is a character class. Throws InvalidArgument. */
function matcher(pattern: string): RegExp {
  const parts = pattern.match(/\[\^?[^\]]+\]|\\.|[^]/g) ?? [];
  const source = parts.map((part) => {
    if (part === "*") return "[^/]*";
    if (part === "?") return "[^/]";
    if (part.length > 2 && part.startsWith("[")) return part.replaceAll("\\", "\\\\");
    const plain = part.length === 2 && part.startsWith("\\") ? part.slice(1) : part;
    return RegExp.escape(plain);
  });
  try {
    return new RegExp(`^${source.join("")}$`);
  } catch (error) {
    throw new SwarmError("InvalidArgument", `invalid filter 'reference=${pattern}': bad pattern syntax`, {
      cause: error,
    });
  }
}
