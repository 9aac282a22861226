// Looks up the user's stored credentials for commands that contact registries.

import { asWarning } from "../../../proto/base/warning.ts";
import type { RegistryLogin } from "../../../proto/gen/specs.ts";
import type { CredentialContext } from "../../docker/credentials/credentials.ts";
import { HELPER_MS, findCredentials } from "../../client/operations/registry/credentials.ts";
import { type Context, warn } from "../context.ts";

export function credentialStoreOptions({ env, signal }: Context): CredentialContext {
  return { env, signal, helperMs: HELPER_MS };
}

export function storedCredentials(context: Context, registry: string): Promise<RegistryLogin | undefined> {
  return findCredentials(context, { registry, credentialEnv: context.env }, ({ message }) => warn(context, message));
}

/** GitLab sets the variable for every job, so it gets no warning. */
export function warnOfEnvironment(context: Context): void {
  if ((context.env["DOCKER_AUTH_CONFIG"] ?? "") !== "" && context.env["GITLAB_CI"] !== "true")
    warn(
      context,
      asWarning(
        "environment-overrides",
        "WARNING: DOCKER_AUTH_CONFIG is set and takes precedence. Unset it to use the stored credentials.",
      ),
    );
}
