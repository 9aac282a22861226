// The user-facing messages for registry errors: Docker's text, the registry's own message and a suggested fix.

import { type ErrorCode, SwarmError } from "../../../proto/base/errors.ts";
import { expiryAdvice } from "../../../proto/model/image/credential-expiry.ts";
import { type ImageReference, familiarReference, familiarRepository } from "../../../proto/model/image/reference.ts";
import { RegistryError } from "./registry-error.ts";

export interface Attempt {
  readonly what: "pull" | "push";
  readonly reference: ImageReference;
  /** Undefined for anonymous access. */
  readonly username: string | undefined;
}

/** Converts a RegistryError to a user-facing error. Other errors are returned unchanged. */
export function toUserError(error: unknown, attempt: Attempt): unknown {
  if (!(error instanceof RegistryError)) return error;
  const { code, text } = messageOf(error, attempt);
  return new SwarmError(code, text, { cause: error });
}

function messageOf(
  { status, code, message }: RegistryError,
  { what, reference, username }: Attempt,
): { readonly code: ErrorCode; readonly text: string } {
  const name = familiarReference(reference);
  const repository = familiarRepository(reference);
  const { domain } = reference;
  const logIn = `tsswarm login${domain === "docker.io" ? "" : ` ${domain}`}`;
  const expiry = username === undefined ? undefined : expiryAdvice({ registry: domain, username });
  if (expiry !== undefined && (status === 401 || status === 403) && /expired|^unauthorized/.test(message)) {
    const text = `${what} access denied for ${repository}: ${message}. Run '${logIn}' again; ${expiry}`;
    return { code: "PermissionDenied", text };
  }
  if (status === 401 && code !== "DENIED" && username !== undefined) {
    const text = `${what} access denied for ${repository}: ${domain} rejected the credentials of ${username || "a token"}: ${message}. Run '${logIn}' again`;
    return { code: "PermissionDenied", text };
  }
  if (status === 401 || status === 403 || code === "DENIED") {
    const why = what === "pull" ? "repository does not exist or may require" : "it may require";
    return {
      code: "PermissionDenied",
      text: `${what} access denied for ${repository}, ${why} '${logIn}': ${message}`,
    };
  }
  if (status === 404 && what === "pull") {
    const isRepository = code === "NAME_UNKNOWN";
    const text = isRepository
      ? `repository ${repository} not found: ${message}`
      : `manifest for ${name} not found: ${message}`;
    return { code: "NotFound", text };
  }
  if (status === 429) {
    const fix = username === undefined ? `. Authenticated users get a higher limit: run '${logIn}'` : "";
    return { code: "Unavailable", text: `rate limit reached at ${domain} for ${name}: ${message}${fix}` };
  }
  const isRejection =
    (status >= 400 && status < 500) || ["TYPE", "DIGEST_INVALID", "SIZE_INVALID", "REALM"].includes(code);
  return { code: isRejection ? "FailedPrecondition" : "Unavailable", text: `cannot ${what} ${name}: ${message}` };
}
