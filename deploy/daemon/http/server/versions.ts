// The API versions that the daemon serves, as their minor numbers.

import { HttpError } from "./errors.ts";
import type { ApiRequest } from "./request.ts";

const OLDEST = 24;
const NEWEST = 52;
/** Scripts that name no version read the fields that 1.52 removes. */
const UNVERSIONED = 51;
export const API_VERSIONS: { readonly oldest: string; readonly newest: string } = {
  oldest: `1.${OLDEST}`,
  newest: `1.${NEWEST}`,
};

/** Throws HttpError. */
export function parseVersion(requested: string | undefined): number {
  if (requested === undefined) return UNVERSIONED;
  const [major = 0, minor = 0] = requested.split(".").map(Number);
  if (major === 1 && minor >= OLDEST && minor <= NEWEST) return minor;
  throw new HttpError(
    400,
    major > 1 || (major === 1 && minor > NEWEST)
      ? `client version ${requested} is too new. Maximum supported API version is ${API_VERSIONS.newest}`
      : `client version ${requested} is too old. Minimum supported API version is ${API_VERSIONS.oldest}, please upgrade your client to a newer version`,
  );
}

/**
 * Whether the client was written for API 1.52, and so needs none of the fields that it removes. Docker's Python SDK and
 * Ansible request the newest version that a daemon offers, however old they are.
 */
export function knowsApi52(request: ApiRequest): boolean {
  return request.version >= 52 && !/^(docker-sdk-python|ansible)/.test(request.header("User-Agent"));
}
