// Reads the registry credentials that the user has stored on this host.

import { errorText, isSwarmError } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import type { RegistryLogin } from "../../../../proto/gen/specs.ts";
import { readCredentials } from "../../../docker/credentials/credentials.ts";
import { type OnProgress, type OperationClient, reportWarnings } from "../../operation.ts";

/** The variables that locate credentials and their helpers, such as HOME, PATH and DOCKER_CONFIG. */
export type CredentialEnv = Readonly<Record<string, string | undefined>>;

/** A credential helper may prompt for a password. */
export const HELPER_MS = 120_000;

/**
 * Returns undefined for anonymous access. Unreadable credentials only cause a warning, because many images are public.
 */
export async function findCredentials(
  { signal }: OperationClient,
  { credentialEnv: env, registry }: { readonly registry: string; readonly credentialEnv: CredentialEnv | undefined },
  onProgress: OnProgress,
): Promise<RegistryLogin | undefined> {
  if (env === undefined) return undefined;
  try {
    return await readCredentials(registry, { env, signal, helperMs: HELPER_MS });
  } catch (error) {
    if (!isSwarmError(error, "FailedPrecondition")) throw error;
    reportWarnings(onProgress, [
      asWarning(
        "credentials-unavailable",
        `WARNING: continuing without credentials for ${registry}: ${errorText(error)}`,
      ),
    ]);
    return undefined;
  }
}
