// Decides which stored registry credentials a pull tries, and in which order. Managers and nodes share this rule.

import { RegistryCredential_State } from "../../gen/objects.ts";
import type { RegistryLogin } from "../../gen/specs.ts";
import type { NormalizedRegistryCredential } from "../objects.ts";

export const CredentialState: typeof RegistryCredential_State = RegistryCredential_State;

/** Stored by `login --cluster`, as opposed to `--with-registry-auth`. */
export function isClusterCredential({ deploymentId, serviceId }: NormalizedRegistryCredential): boolean {
  return serviceId === "" && deploymentId === "";
}

export function hasSucceeded({ state }: NormalizedRegistryCredential): boolean {
  return state === CredentialState.SUCCEEDED || state === CredentialState.WITHDRAWN;
}

/**
 * Of one registry's credentials, returns those that 0.4.0 shares among services. Once an upgrade has finished there are
 * none, because no credentials are in the state SUCCEEDED (manager/lifecycle/migrations/shared-credentials.ts).
 */
export function fallbackCredential(
  credentials: readonly NormalizedRegistryCredential[],
): NormalizedRegistryCredential | undefined {
  let latest: NormalizedRegistryCredential | undefined;
  for (const each of credentials)
    if (
      each.state === CredentialState.SUCCEEDED &&
      !each.fromDeployer &&
      (latest === undefined || isLater(each, latest))
    )
      latest = each;
  return latest;
}

/**
 * Returns the fallback and the previous distinct one, because a deploy can succeed with credentials that do not work.
 */
export function fallbackCredentials(
  credentials: readonly NormalizedRegistryCredential[],
): readonly NormalizedRegistryCredential[] {
  const latest = fallbackCredential(credentials);
  if (latest === undefined) return [];
  const earlier = fallbackCredential(credentials.filter(({ spec }) => !isSameCredential(spec, latest.spec)));
  return earlier === undefined ? [latest] : [latest, earlier];
}

export function newestFirst(
  credentials: readonly NormalizedRegistryCredential[],
): readonly NormalizedRegistryCredential[] {
  return credentials.toSorted((a, b) => (isLater(a, b) ? -1 : 1));
}

/** Orders one registry's credentials: the service's own (newest first), the cluster's, then those from 0.4.0. */
export function credentialsInOrder(
  credentials: readonly NormalizedRegistryCredential[],
  serviceId: string,
): readonly NormalizedRegistryCredential[] {
  const own = newestFirst(credentials.filter((each) => serviceId !== "" && each.serviceId === serviceId));
  const all = [
    ...own.filter(({ inherited }) => !inherited),
    ...credentials.filter(isClusterCredential),
    ...own.filter(({ inherited }) => inherited),
    ...fallbackCredentials(credentials),
  ];
  return all.filter(({ spec }, at) => all.findIndex((other) => isSameCredential(spec, other.spec)) === at);
}

/** The credentials to try for a pull from the registry. */
export function credentialsForPull(
  credentials: Iterable<NormalizedRegistryCredential>,
  { registry, serviceId = "" }: { readonly registry: string; readonly serviceId?: string | undefined },
): readonly RegistryLogin[] {
  const name = registry.toLowerCase();
  const all = [...credentials].filter(({ spec }) => spec.registry === name);
  return credentialsInOrder(all, serviceId).map(({ spec }) => ({ ...spec, registry }));
}

/** Used to try the same credentials only once, because registries lock accounts after repeated failures. */
export function isSameCredential(a: RegistryLogin, b: RegistryLogin): boolean {
  return (["username", "password", "identityToken", "registryToken"] as const).every((key) => a[key] === b[key]);
}

function isLater(a: NormalizedRegistryCredential, b: NormalizedRegistryCredential): boolean {
  return a.meta.createdAtMs === b.meta.createdAtMs ? a.id > b.id : a.meta.createdAtMs > b.meta.createdAtMs;
}
