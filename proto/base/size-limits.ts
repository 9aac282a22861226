// Size limits on content that users supply in files. Clients check them before the daemon does, because only they know
// the file's name.

import { sum } from "./arrays.ts";
import { invalid } from "./errors.ts";
import { printBytes } from "./units.ts";

export interface SizeLimit {
  /** What the limit applies to, with its article. */
  readonly what: string;
  readonly max: number;
}

export const SERVICE_SPEC: SizeLimit = { what: "a service's specification", max: 131_072 };
export const SERVICE_VARIABLE: SizeLimit = { what: "a service's variable", max: 65_536 };
export const CA_BUNDLE: SizeLimit = { what: "CA certificates", max: 65_536 };
export const SSH_KEY: SizeLimit = { what: "an SSH key", max: 16_384 };
export const BACKUP_CREDENTIAL: SizeLimit = { what: "a backup destination's key or passphrase", max: 1_024 };
export const DOCKERFILE: SizeLimit = { what: "a Dockerfile", max: 2_097_152 };
export const IGNORE_FILE: SizeLimit = { what: "an ignore file", max: 1_048_576 };

/** Returns the content, or throws InvalidArgument. `source` names the file, or the part of it. */
export function withinLimit<T extends { readonly length: number }>(
  content: T,
  { max, what }: SizeLimit,
  source: string,
): T {
  if (content.length <= max) return content;
  throw invalid(`${source} is too large: the limit for ${what} is ${printBytes(max)}`);
}

/** Checks the KEY=VALUE entries that a service gets from a file. The last one with a key wins. */
export function checkServiceEntries(entries: readonly string[], file: string): void {
  const byKey = new Map(entries.map((entry) => [entry.split("=", 1).join().slice(0, 256), entry]));
  for (const [key, entry] of byKey) withinLimit(entry, SERVICE_VARIABLE, `${key} in ${file}`);
  withinLimit({ length: sum(byKey.values().map((entry) => Buffer.byteLength(entry))) }, SERVICE_SPEC, file);
}
