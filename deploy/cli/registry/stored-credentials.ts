// Looks up the user's stored credentials for commands that contact registries.

import { errorText, isSwarmError } from "../../../proto/base/errors.ts";
import type { RegistryLogin } from "../../../proto/gen/specs.ts";
import { type CredentialContext, readCredentials } from "../../docker/credentials/credentials.ts";
import { type Context, warn } from "../context.ts";

/** A credential helper may prompt for a password. */
const HELPER_MS = 120_000;

export function credentialStoreOptions({ env, signal }: Context): CredentialContext {
  return { env, signal, helperMs: HELPER_MS };
}

/**
 * Returns undefined for anonymous access. Unreadable credentials only cause a warning, because many images are public.
 */
export async function storedCredentials(context: Context, registry: string): Promise<RegistryLogin | undefined> {
  const env = context.page === undefined ? context.env : context.page.credentialEnv;
  if (env === undefined) return undefined;
  try {
    return await readCredentials(registry, { ...credentialStoreOptions(context), env });
  } catch (error) {
    if (!isSwarmError(error, "FailedPrecondition")) throw error;
    warn(context, `WARNING: continuing without credentials for ${registry}: ${errorText(error)}`);
    return undefined;
  }
}

/** GitLab sets the variable for every job, so it gets no warning. */
export function warnOfEnvironment(context: Context): void {
  if ((context.env["DOCKER_AUTH_CONFIG"] ?? "") !== "" && context.env["GITLAB_CI"] !== "true")
    warn(context, "WARNING: DOCKER_AUTH_CONFIG is set and takes precedence. Unset it to use the stored credentials.");
}
