// Reads an image's platforms, from its index or else its config, and the volumes that it declares. Nothing is stored.

import { readAtMost } from "../../proto/base/bytes.ts";
import { invalid } from "../../proto/base/errors.ts";
import type { ImageVolumes, Platform } from "../../proto/gen/specs.ts";
import { declaredVolumes } from "../../proto/model/image/volumes.ts";
import type { Descriptor, Origin } from "./content.ts";
import { DOCUMENT_BYTES_MAX, parseJson, record, sha256 } from "./image-config.ts";
import type { ImageStore } from "./store/image-store.ts";

type Document = Readonly<Record<string, unknown>>;

/** Limit on the index entries read, including attestations. Real images have fewer. */
const ENTRIES_MAX = 200;

/**
 * Returns the image's platforms, ignoring artifacts such as attestations. Empty if it may run anywhere or specifies
 * none. `has` selects which manifests of an index count, by default all. Throws the origin's errors, or
 * InvalidArgument.
 */
export async function platformsOf(
  root: Pick<Descriptor, "digest">,
  origin: Pick<Origin, "manifest" | "blob">,
  signal: AbortSignal,
  has: (digest: string) => Promise<boolean> = () => Promise.resolve(true),
): Promise<readonly Platform[]> {
  const { bytes } = await origin.manifest(root.digest, signal);
  const document = checked(bytes, root.digest);
  if (Array.isArray(document["manifests"])) {
    const entries = document["manifests"].slice(0, ENTRIES_MAX).map((entry) => record(entry, "an entry of an index"));
    const counts = await Promise.all(entries.map(({ digest }) => has(String(digest))));
    const here = entries.filter((_entry, index) => counts[index] === true);
    // An entry without a platform is assumed to run anywhere.
    return here.every(({ platform }) => platform !== undefined) ? distinct(here.map(platformIn)) : [];
  }
  return distinct([platformOf(await configurationOf(document, origin, signal))]);
}

/** For an index, uses its first Linux image. Throws the origin's errors, or InvalidArgument. */
export async function volumesOf(
  root: Pick<Descriptor, "digest">,
  origin: Pick<Origin, "manifest" | "blob">,
  signal: AbortSignal,
): Promise<ImageVolumes | undefined> {
  const read = async (digest: string): Promise<Document> =>
    checked((await origin.manifest(digest, signal)).bytes, digest);
  const document = await read(root.digest);
  if (!Array.isArray(document["manifests"])) return declaredVolumes(await configurationOf(document, origin, signal));
  const entry = document["manifests"]
    .slice(0, ENTRIES_MAX)
    .map((each) => record(each, "an entry of an index"))
    .find((each) => each["platform"] === undefined || platformIn(each)?.os === "linux");
  const digest = entry?.["digest"];
  if (typeof digest !== "string" || !/^sha256:[0-9a-f]{64}$/.test(digest)) return undefined;
  return declaredVolumes(await configurationOf(await read(digest), origin, signal));
}

/** Empty if the manifest references no config. */
async function configurationOf(
  manifest: Document,
  origin: Pick<Origin, "blob">,
  signal: AbortSignal,
): Promise<Document> {
  const { digest, mediaType, size } = record(manifest["config"], '"config" in a manifest');
  if (typeof digest !== "string" || typeof mediaType !== "string" || typeof size !== "number") return {};
  return checked(await wholeBlob({ digest, mediaType, sizeBytes: size }, origin, signal), digest);
}

async function wholeBlob(blob: Descriptor, origin: Pick<Origin, "blob">, signal: AbortSignal): Promise<Uint8Array> {
  const bytes = await readAtMost(origin.blob(blob, { from: 0 }, signal), DOCUMENT_BYTES_MAX);
  if (bytes === undefined) throw invalid(`the image config is larger than ${DOCUMENT_BYTES_MAX} bytes`);
  return bytes;
}

function checked(bytes: Uint8Array, digest: string): Document {
  if (digest.startsWith("sha256:") && sha256(bytes) !== digest)
    throw invalid(`the content of ${digest} does not match its digest`);
  return record(parseJson(bytes, digest), digest);
}

function platformIn(entry: Readonly<Record<string, unknown>>): Platform | undefined {
  return platformOf(record(entry["platform"], '"platform"'));
}

function platformOf({ architecture, os }: Readonly<Record<string, unknown>>): Platform | undefined {
  if (typeof architecture !== "string" || typeof os !== "string") return undefined;
  return architecture === "" || architecture === "unknown" ? undefined : { architecture, os };
}

function distinct(all: readonly (Platform | undefined)[]): readonly Platform[] {
  const known = all.filter((platform) => platform !== undefined);
  return [...new Map(known.map((each) => [`${each.os}/${each.architecture}`, each])).values()];
}

/**
 * Returns the platforms of an image on this node. An archive may have provided several, and other nodes can fetch each
 * of them.
 */
export async function localPlatforms(
  images: Pick<ImageStore, "manifest" | "blob"> & { inspect(ref: string): Promise<Platform> },
  { digest, ref }: { readonly ref: string; readonly digest: string },
  signal: AbortSignal,
): Promise<readonly Platform[]> {
  const { architecture, os } = await images.inspect(ref);
  const own = { architecture, os };
  if (digest === "") return [own];
  const origin: Pick<Origin, "manifest" | "blob"> = {
    manifest: (wanted) => images.manifest(wanted),
    blob: (blob, range, until) => images.blob(blob.digest, range, until),
  };
  const has = (manifest: string): Promise<boolean> =>
    images.manifest(manifest).then(
      () => true,
      () => false,
    );
  try {
    const all = await platformsOf({ digest }, origin, signal, has);
    return all.length === 0 ? [own] : all;
  } catch {
    // Its manifests are gone, but it runs at least on this node's platform.
    signal.throwIfAborted();
    return [own];
  }
}
