// Matches and ranks an image's platforms for a host, using OCI platform names and containerd's order of preference.
// Pure.

import { invalid } from "../../proto/base/errors.ts";
import { HOST_ARCHITECTURE } from "../../proto/base/host-architecture.ts";
import { normalizeArchitecture } from "../../proto/model/image/architecture.ts";
import { parseJson, record } from "./image-config.ts";

export interface Platform {
  readonly os: string;
  /** "amd64", "arm64", "arm", "386", ... */
  readonly architecture: string;
  /** For example "v7" for arm or "v3" for amd64. "" means the default variant. */
  readonly variant: string;
}

export interface TargetPlatform extends Platform {
  /** The user specified the platform, so other compatible platforms are not accepted. */
  readonly isExact: boolean;
}

const ARCHITECTURE =
  /^(?:386|amd64|arm|arm64|loong64|mips(?:64)?(?:le)?|ppc(?:64(?:le)?)?|riscv64|s390x?|sparc64|wasm)$/;
const OS = /^(?:aix|darwin|freebsd|illumos|linux|netbsd|openbsd|solaris|windows)$/;

/** Parses "linux", "arm64", "linux/arm64" or "linux/arm/v7". Throws InvalidArgument. */
export function parsePlatform(text: string): TargetPlatform {
  const parts = text.toLowerCase().split("/");
  const [os, architecture, variant = ""] = parts.length === 1 ? completed(text.toLowerCase()) : parts;
  if (
    parts.length > 3 ||
    parts.some((part) => !/^[a-z0-9_.-]{1,64}$/.test(part)) ||
    os === undefined ||
    !architecture
  ) {
    throw invalid(
      `invalid platform ${JSON.stringify(text.slice(0, 80))}: expected a form such as linux/amd64 or linux/arm/v7`,
    );
  }
  return { os, architecture: normalizeArchitecture(architecture), variant, isExact: true };
}

/** A single word must be a known operating system or architecture. */
function completed(word: string): readonly string[] {
  if (OS.test(word)) return [word, HOST_ARCHITECTURE];
  if (ARCHITECTURE.test(normalizeArchitecture(word))) return ["linux", word];
  throw invalid(
    `${JSON.stringify(word.slice(0, 80))}: unknown operating system or architecture: expected a form such as linux/amd64`,
  );
}

/** Reads the platform of a validated image config. Its architecture may be empty. */
export function configPlatform(configBytes: Uint8Array): Platform {
  const { architecture, variant } = record(parseJson(configBytes, "the image config"), "the image config");
  return {
    os: "linux",
    architecture: typeof architecture === "string" ? normalizeArchitecture(architecture) : "",
    variant: typeof variant === "string" ? variant : "",
  };
}

/** "linux/arm/v7" */
export function platformText({ os, architecture, variant }: Platform): string {
  return [os, architecture, variant].filter((part) => part !== "").join("/");
}

/** Returns the compatible entries, best first. Entries without a platform match too, but come last. */
export function matchingPlatforms<T extends { readonly platform: Platform | undefined }>(
  entries: readonly T[],
  wanted: TargetPlatform,
): readonly T[] {
  return entries
    .map((entry) => ({ entry, rank: entry.platform === undefined ? LAST : rankOf(entry.platform, wanted) }))
    .filter(({ rank }) => rank !== undefined)
    .sort((one, other) => (one.rank ?? LAST) - (other.rank ?? LAST))
    .map(({ entry }) => entry);
}

/**
 * Whether a CPU of the `host` platform runs this image without emulation. An image without an architecture runs
 * anywhere, and a host without a variant is assumed to support all.
 */
export function runsOn(image: Platform, host: Platform): boolean {
  if (image.architecture === "") return true;
  const rank = rankOf(image, { ...host, isExact: false });
  return rank !== undefined && (host.variant === "" || rank < ABOVE_BASELINE || rank >= FOREIGN);
}

const LAST = 1_000;
/** The rank of a variant that needs more than the host is known to have. */
const ABOVE_BASELINE = 10;
/** The rank of a different architecture that the host can also run. */
const FOREIGN = 100;

/** Lower is better. Undefined means incompatible. */
function rankOf(platform: Platform, wanted: TargetPlatform): number | undefined {
  const architecture = normalizeArchitecture(platform.architecture);
  if ((platform.os || "linux") !== wanted.os) return undefined;
  const level = levelOf(architecture, platform.variant);
  const best = levelOf(wanted.architecture, wanted.variant);
  if (architecture === wanted.architecture) {
    if (wanted.isExact && wanted.variant !== "") return level === best ? 0 : undefined;
    // A variant above the baseline may still run on this CPU, and is better than nothing.
    return level <= best ? best - level : ABOVE_BASELINE + level;
  }
  if (wanted.isExact) return undefined;
  if (wanted.architecture === "amd64" && architecture === "386") return FOREIGN;
  if (wanted.architecture === "arm64" && architecture === "arm") return FOREIGN + 10 - level;
  return undefined;
}

/** Converts a variant to a number, applying the architecture's default if it is empty. */
function levelOf(architecture: string, variant: string): number {
  const number = /^v?([0-9]{1,2})(?:\.[0-9]+)?$/.exec(variant)?.[1];
  if (number !== undefined) return Number(number);
  return architecture === "arm64" ? 8 : architecture === "arm" ? 7 : 1;
}
