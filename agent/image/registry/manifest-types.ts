// The manifest media types that the client accepts, and how a manifest's type is determined.

import { RegistryError } from "./registry-error.ts";

export const MANIFEST_TYPES: readonly string[] = [
  "application/vnd.oci.image.index.v1+json",
  "application/vnd.oci.image.manifest.v1+json",
  "application/vnd.docker.distribution.manifest.list.v2+json",
  "application/vnd.docker.distribution.manifest.v2+json",
];

/** Non-distributable layers, which a registry need not have. Their `urls` say where to get them. */
export function isForeign(mediaType: string): boolean {
  return /\.foreign\.|\.nondistributable\./.test(mediaType);
}

/**
 * Determines a manifest's type from the response header and its own mediaType. Throws RegistryError if they differ or
 * the type is unsupported.
 */
export function manifestType(header: string | undefined, bytes: Uint8Array): string {
  const sent = (header ?? "").split(";")[0]?.trim().toLowerCase() ?? "";
  const parsed = parse(bytes);
  const own = typeof parsed["mediaType"] === "string" ? parsed["mediaType"] : "";
  const refused = (why: string): RegistryError =>
    new RegistryError(why, { status: 0, code: "TYPE", isTransient: false });
  if (parsed["schemaVersion"] === 1) {
    throw refused(
      "Docker Image manifest version 2, schema 1 support has been removed: push the image again with a Docker from 2016 or later",
    );
  }
  if (own === "" && !MANIFEST_TYPES.includes(sent)) {
    if (Array.isArray(parsed["manifests"])) return "application/vnd.oci.image.index.v1+json";
    if (Array.isArray(parsed["layers"])) return "application/vnd.oci.image.manifest.v1+json";
    throw refused(`unsupported media type ${sent || "of a manifest"}`);
  }
  if (own !== "" && MANIFEST_TYPES.includes(sent) && own !== sent) {
    throw refused(`a manifest was served as ${sent}, but its mediaType is ${own}`);
  }
  if (own !== "" && !MANIFEST_TYPES.includes(own)) throw refused(`unsupported media type ${own}`);
  return own || sent;
}

function parse(bytes: Uint8Array): Readonly<Record<string, unknown>> {
  const refused = (cause?: unknown): RegistryError =>
    new RegistryError("the manifest is not a JSON object", {
      status: 0,
      code: "TYPE",
      isTransient: false,
      cause,
    });
  let value: unknown;
  try {
    value = JSON.parse(Buffer.from(bytes).toString());
  } catch (error) {
    throw refused(error);
  }
  if (typeof value !== "object" || value === null) throw refused();
  return value as Readonly<Record<string, unknown>>;
}
