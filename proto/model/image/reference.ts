// Parses and formats image references with Docker's grammar (distribution/reference) and defaults (docker.io, library/,
// latest). `web:1` is parsed as docker.io/library/web:1 and printed in the familiar form `web:1`.

import { SwarmError, unlessInvalid } from "../../base/errors.ts";
import { truncate } from "../../base/text.ts";

/** A validated reference with defaults applied. */
export interface ImageReference {
  /** Registry host and optional port: "docker.io", "localhost:5000". */
  readonly domain: string;
  /** Path in the registry: "library/web". */
  readonly path: string;
  /** Absent only when a digest was given without a tag. */
  readonly tag: string | undefined;
  /** "sha256:<hex>", if given. */
  readonly digest: string | undefined;
}

const DEFAULT_DOMAIN = "docker.io";
const DEFAULT_TAG = "latest";
/** Docker's limit on a repository name, including the domain. */
const NAME_LENGTH_MAX = 255;
/** Input limit, with room for a name, a tag and the longest digest. */
const REFERENCE_LENGTH_MAX = 1024;

const DOMAIN_LABEL = "(?:[a-zA-Z0-9]|[a-zA-Z0-9][a-zA-Z0-9-]*[a-zA-Z0-9])";
const DOMAIN = new RegExp(
  String.raw`^(?:${DOMAIN_LABEL}(?:\.${DOMAIN_LABEL})*|\[(?:[a-fA-F0-9:]+)\])(?::[0-9]{1,5})?$`,
);
const PATH_PART = /^[a-z0-9]+(?:(?:\.|_|__|-+)[a-z0-9]+)*$/;
const TAG = /^\w[\w.-]{0,127}$/;
const DIGEST = /^(?:sha256:[0-9a-f]{64}|sha384:[0-9a-f]{96}|sha512:[0-9a-f]{128})$/;

/**
 * Parses `[domain/]path[:tag][@digest]`. The tag defaults to "latest" unless there is a digest. Throws InvalidArgument
 * with Docker's messages, such as "invalid reference format".
 */
export function parseImageReference(text: string): ImageReference {
  if (text.length === 0 || text.length > REFERENCE_LENGTH_MAX) throw invalid(text);
  const at = text.indexOf("@");
  const digest = at < 0 ? undefined : text.slice(at + 1);
  const named = at < 0 ? text : text.slice(0, at);
  if (digest !== undefined && !DIGEST.test(digest)) throw invalid(text, "the digest is not valid");
  // A colon after the last slash starts the tag. An earlier colon starts the registry's port.
  const colon = named.indexOf(":", named.lastIndexOf("/") + 1);
  const tag = colon < 0 ? undefined : named.slice(colon + 1);
  const name = colon < 0 ? named : named.slice(0, colon);
  if (tag !== undefined && !TAG.test(tag)) throw invalid(text, "the tag is not valid");
  if (/^[0-9a-f]{64}$/.test(name)) {
    throw new SwarmError(
      "InvalidArgument",
      `invalid repository name (${name}), cannot specify 64-byte hexadecimal strings`,
    );
  }
  const { domain, path } = splitDomain(name);
  if (!DOMAIN.test(domain)) throw invalid(text);
  if (path !== path.toLowerCase()) throw invalid(text, `repository name (${path}) must be lowercase`);
  if (!path.split("/").every((part) => PATH_PART.test(part))) throw invalid(text);
  if (domain.length + 1 + path.length > NAME_LENGTH_MAX) {
    throw invalid(text, `repository name must not be more than ${NAME_LENGTH_MAX} characters`);
  }
  return { domain, path, tag: tag ?? (digest === undefined ? DEFAULT_TAG : undefined), digest };
}

/** The image's registry in lower case, or undefined for an image ID. */
export function registryOfImage(image: string): string | undefined {
  const [name = ""] = image.split("@");
  return /^sha256:/.test(name) ? undefined : splitDomain(name).domain.toLowerCase();
}

/** Whether the text is a canonical lower-case registry name, such as "docker.io" or "localhost:5000". */
export function isRegistry(text: string): boolean {
  return text.length <= NAME_LENGTH_MAX && text === text.toLowerCase() && parsedDomain(text) === text;
}

function parsedDomain(text: string): string | undefined {
  return DOMAIN.test(text) ? splitDomain(`${text}/a`).domain : undefined;
}

/** The short form of the repository: "web" for docker.io/library/web, "team/web", "localhost:5000/web". */
export function familiarRepository(reference: ImageReference): string {
  if (reference.domain !== DEFAULT_DOMAIN) return `${reference.domain}/${reference.path}`;
  const path = reference.path;
  return path.startsWith("library/") && !path.slice("library/".length).includes("/")
    ? path.slice("library/".length)
    : path;
}

/** The full repository name: "docker.io/library/web". Undefined for an ID or an invalid name. */
export function repositoryOfImage(image: string): string | undefined {
  const reference = referenceOfImage(image);
  return reference === undefined ? undefined : `${reference.domain}/${reference.path}`;
}

/** The tag as nodes list it: "web:latest". Undefined for an ID, a digest or an invalid name. */
export function tagOfImage(image: string): string | undefined {
  const reference = referenceOfImage(image);
  return reference === undefined || reference.digest !== undefined ? undefined : familiarReference(reference);
}

export function referenceOfImage(image: string): ImageReference | undefined {
  if (image.startsWith("sha256:")) return undefined;
  return unlessInvalid(() => parseImageReference(image));
}

/** The short form, "web:1" or "web@sha256:...", which parses back to the same reference. */
export function familiarReference(reference: ImageReference): string {
  return familiarRepository(reference) + suffix(reference);
}

/** The fully qualified form: "docker.io/library/web:1". */
export function fullReference(reference: ImageReference): string {
  return `${reference.domain}/${reference.path}${suffix(reference)}`;
}

function suffix(reference: ImageReference): string {
  const tag = reference.tag === undefined ? "" : `:${reference.tag}`;
  return tag + (reference.digest === undefined ? "" : `@${reference.digest}`);
}

/** The first component is a registry if it is "localhost" or contains a dot, a colon or a capital letter. */
function splitDomain(name: string): { readonly domain: string; readonly path: string } {
  const slash = name.indexOf("/");
  const first = slash < 0 ? "" : name.slice(0, slash);
  const isHost = /[.:]/.test(first) || first === "localhost" || first !== first.toLowerCase();
  const domain = isHost ? first : DEFAULT_DOMAIN;
  const path = isHost ? name.slice(slash + 1) : name;
  if (domain !== DEFAULT_DOMAIN && domain !== "index.docker.io") return { domain, path };
  return { domain: DEFAULT_DOMAIN, path: path.includes("/") ? path : `library/${path}` };
}

function invalid(text: string, why?: string): SwarmError {
  return new SwarmError(
    "InvalidArgument",
    `invalid reference format${why === undefined ? "" : `: ${why}`} (image name ${JSON.stringify(truncate(text, 80))})`,
  );
}
