// Parses and validates an image config (OCI image-spec, or Docker's equivalent) and computes the IDs derived from it.
// Does no I/O.

import { createHash } from "node:crypto";
import { SwarmError, invalid } from "../../proto/base/errors.ts";
import { isObject } from "../../proto/base/json.ts";
import { sha256Hex } from "../../proto/base/sha256.ts";
import { VALUES_MAX, hasTooManyValues } from "../../proto/base/value-limit.ts";

/** An image's runtime defaults. Builders write null for absent fields. */
export interface ImageRunConfig {
  readonly User?: string | null;
  /** "80/tcp": {} */
  readonly ExposedPorts?: Readonly<Record<string, object>> | null;
  /** KEY=VALUE entries. */
  readonly Env?: readonly string[] | null;
  readonly Entrypoint?: readonly string[] | null;
  readonly Cmd?: readonly string[] | null;
  readonly Volumes?: Readonly<Record<string, object>> | null;
  readonly WorkingDir?: string | null;
  readonly Labels?: Readonly<Record<string, string>> | null;
  readonly StopSignal?: string | null;
  readonly Healthcheck?: ImageHealthcheck | null;
  readonly Shell?: readonly string[] | null;
  readonly OnBuild?: readonly string[] | null;
}

export interface ImageHealthcheck {
  /** ["NONE"], ["CMD", ...] or ["CMD-SHELL", command]. */
  readonly Test?: readonly string[] | null;
  /** Durations are in nanoseconds, as in Docker. 0 means the default. */
  readonly Interval?: number;
  readonly Timeout?: number;
  readonly StartPeriod?: number;
  readonly StartInterval?: number;
  readonly Retries?: number;
}

export interface ImageDocument {
  readonly architecture: string;
  readonly os: string;
  /** RFC 3339, or "" if the config has none. */
  readonly created: string;
  readonly config: ImageRunConfig;
  /** "sha256:<hex>" of each layer's uncompressed tar, lowest first. */
  readonly diffIds: readonly string[];
}

/** Size limit for a config or manifest. */
export const DOCUMENT_BYTES_MAX: number = 4 * 1024 * 1024;
/** Docker's limit. The container runtime's overlay supports 500. */
export const LAYERS_MAX = 125;

const SHA256 = /^sha256:[0-9a-f]{64}$/;

export function isSha256(text: unknown): text is string {
  return typeof text === "string" && SHA256.test(text);
}

export function sha256(bytes: Uint8Array | string): string {
  return `sha256:${sha256Hex(bytes)}`;
}

export async function sha256Of(stream: AsyncIterable<Uint8Array>): Promise<string> {
  const hash = createHash("sha256");
  for await (const piece of stream) hash.update(piece);
  return `sha256:${hash.digest("hex")}`;
}

/** The hex digits of "sha256:<hex>". */
export function digestHex(digest: string): string {
  return digest.slice("sha256:".length);
}

/** Returns the OCI ChainID of each layer, lowest first. A layer's unpacked form depends on nothing else. */
export function chainIds(diffIds: readonly string[]): readonly string[] {
  const chain: string[] = [];
  for (const diffId of diffIds) {
    const below = chain.at(-1);
    chain.push(below === undefined ? diffId : sha256(`${below} ${diffId}`));
  }
  return chain;
}

/** Parses and validates a config. Throws InvalidArgument with the reason. */
export function parseImageDocument(bytes: Uint8Array): ImageDocument {
  const document = record(parseJson(bytes, "the image config"), "the image config");
  const rootfs = record(document["rootfs"], '"rootfs" in the image config');
  const diffIds = strings(rootfs["diff_ids"] ?? [], '"rootfs.diff_ids"');
  if (!diffIds.every(isSha256))
    throw invalidImage('"rootfs.diff_ids" in the image config contains an invalid sha256 digest');
  if (diffIds.length > LAYERS_MAX)
    throw invalidImage(`it has ${diffIds.length} layers, but the limit is ${LAYERS_MAX}`);
  const os = text(document["os"] ?? "linux", '"os"');
  if (os !== "linux") throw invalidImage(`it was built for ${JSON.stringify(os)}, but only linux images are supported`);
  return {
    architecture: text(document["architecture"] ?? "", '"architecture"'),
    os,
    created: text(document["created"] ?? "", '"created"'),
    config: runConfig(document["config"] ?? {}),
    diffIds,
  };
}

function runConfig(value: unknown): ImageRunConfig {
  const config = record(value, '"config" in the image config');
  for (const key of ["Env", "Entrypoint", "Cmd"]) if (isSet(config[key])) strings(config[key], `"config.${key}"`);
  for (const key of ["User", "WorkingDir", "StopSignal"]) if (isSet(config[key])) text(config[key], `"config.${key}"`);
  for (const key of ["ExposedPorts", "Volumes"]) {
    if (isSet(config[key])) record(config[key], `"config.${key}"`);
  }
  if (isSet(config["Healthcheck"])) checkHealthcheck(record(config["Healthcheck"], '"config.Healthcheck"'));
  if (isSet(config["Labels"])) {
    for (const label of Object.values(record(config["Labels"], '"config.Labels"'))) text(label, '"config.Labels"');
  }
  return config;
}

function checkHealthcheck(check: Readonly<Record<string, unknown>>): void {
  if (isSet(check["Test"])) strings(check["Test"], '"config.Healthcheck.Test"');
  for (const key of ["Interval", "Timeout", "StartPeriod", "StartInterval", "Retries"]) {
    const value = check[key] ?? 0;
    if (!Number.isFinite(value) || Number(value) < 0)
      throw invalidImage(`"config.Healthcheck.${key}" is not a non-negative number`);
  }
}

function isSet(value: unknown): boolean {
  return value !== undefined && value !== null;
}

/** Parses untrusted JSON. Throws InvalidArgument if it is malformed. */
export function parseJson(bytes: Uint8Array, what: string): unknown {
  const json = Buffer.from(bytes).toString("utf8");
  if (hasTooManyValues(json)) throw invalidImage(`${what} has more than ${VALUES_MAX} values`);
  try {
    return JSON.parse(json) as unknown;
  } catch (error) {
    throw new SwarmError("InvalidArgument", `invalid image: ${what} is not valid JSON`, { cause: error });
  }
}

export function record(value: unknown, what: string): Readonly<Record<string, unknown>> {
  if (!isObject(value)) throw invalidImage(`${what} is not an object`);
  return value;
}

export function strings(value: unknown, what: string): readonly string[] {
  if (!Array.isArray(value) || !value.every((item) => typeof item === "string")) {
    throw invalidImage(`${what} is not a list of strings`);
  }
  return value;
}

export function text(value: unknown, what: string): string {
  if (typeof value !== "string" || value.includes("\0")) throw invalidImage(`${what} is not a string`);
  return value;
}

/** Returns the error for an image with invalid content. */
export function invalidImage(what: string): SwarmError {
  return invalid(`invalid image: ${what}`);
}
