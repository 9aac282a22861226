// The cluster's registry credentials: one per registry, shared by all nodes and never displayed. A registry that has
// none is listed with those that its services shared under 0.4.0 instead.

import type { Random } from "../../../proto/base/random.ts";
import type {
  ListRegistryLoginsResponse,
  ListRequest,
  RemoveResponse,
  SetRegistryLoginRequest,
} from "../../../proto/gen/control.ts";
import { RegistryCredential } from "../../../proto/gen/objects.ts";
import { RegistryLogin } from "../../../proto/gen/specs.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { type FilterTable, compileFilters } from "../../../proto/model/filters.ts";
import { newId } from "../../../proto/model/ids.ts";
import { isRegistry } from "../../../proto/model/image/reference.ts";
import {
  CredentialState,
  fallbackCredential,
  isClusterCredential,
} from "../../../proto/model/image/registry-credentials.ts";
import { type NormalizedRegistryCredential, normalizeRegistryCredential } from "../../../proto/model/objects.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { paginate } from "../../../proto/rpc/pages.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { resolve } from "../../mechanisms/calls/resolve.ts";
import { redactFor } from "../../mechanisms/calls/redact.ts";
import { compareText } from "../../../proto/base/text.ts";
import { checkText, invalidField, fieldError } from "../../mechanisms/validation/fields.ts";

export interface RegistryLoginDeps {
  readonly store: Store;
  readonly random: Random;
}

const USERNAME_MAX = 1_024;
/** Maximum length of a password or token. */
const SECRET_MAX = 65_536;
export const REGISTRIES_MAX = 100;

/** Replaces the registry's credentials. Throws InvalidArgument if they are invalid or there are too many registries. */
export async function setRegistryLogin(
  { random, store }: RegistryLoginDeps,
  { login }: SetRegistryLoginRequest,
  context: CallContext,
): Promise<RegistryCredential> {
  const spec = login ?? RegistryLogin.create();
  checkCredentials(spec);
  await store.update((tx) => {
    const before = tx.registryCredentials.byRegistry(spec.registry).find(isClusterCredential);
    if (before !== undefined) {
      tx.registryCredentials.update({ ...before, spec });
      return;
    }
    if (tx.registryCredentials.all().filter(isClusterCredential).length >= REGISTRIES_MAX)
      throw fieldError(
        "login",
        `the cluster stores credentials for at most ${REGISTRIES_MAX} registries; log out of one first`,
      );
    tx.registryCredentials.create(
      normalizeRegistryCredential({ ...RegistryCredential.create({ id: newId(random) }), spec }),
    );
  });
  return redactFor(context, "registryCredential", findLogin(store.view(), spec.registry));
}

export function* listRegistryLogins(
  view: ReadTx,
  { filters }: ListRequest,
  context: CallContext,
): Generator<ListRegistryLoginsResponse> {
  const found = sharedLogins(view).filter(compileFilters(filters, FILTERS));
  const shown = found
    .sort((a, b) => compareText(a.spec.registry, b.spec.registry))
    .map((credential) => redactFor(context, "registryCredential", credential));
  for (const page of paginate(shown, RegistryCredential)) yield { credentials: [...page] };
}

/** Also removes what services shared under 0.4.0. Services keep their own credentials. */
export async function removeRegistryLogin({ store }: RegistryLoginDeps, ref: string): Promise<RemoveResponse> {
  const { id, spec } = await store.update((tx) => findLogin(tx, ref));
  const step = (tx: WriteTx): boolean => {
    for (const login of tx.registryCredentials.byRegistry(spec.registry)) {
      const isRemoved = isClusterCredential(login) || login.inherited;
      if (!isRemoved && login.state !== CredentialState.SUCCEEDED) continue;
      if (tx.changeCount > 0 && !tx.fits(DEFAULTS.transactionChangesMax, [login])) return false;
      if (isRemoved) tx.registryCredentials.remove(login.id);
      else tx.registryCredentials.update({ ...login, state: CredentialState.WITHDRAWN });
    }
    return true;
  };
  for (;;) if (await store.update(step)) return { id };
}

const FILTERS: FilterTable<NormalizedRegistryCredential> = {
  id: (value) => (credential) => credential.id.startsWith(value),
  registry: (value) => (credential) => credential.spec.registry === value,
};

/** Returns each registry's preferred credentials among those that are not one service's own. */
function sharedLogins(view: ReadTx): NormalizedRegistryCredential[] {
  const byRegistry = Map.groupBy(view.registryCredentials.all(), ({ spec }) => spec.registry);
  return [...byRegistry.values()].flatMap(
    (logins) =>
      logins.find(isClusterCredential) ?? fallbackCredential(logins) ?? logins.find(({ inherited }) => inherited) ?? [],
  );
}

function findLogin(view: ReadTx, ref: string): NormalizedRegistryCredential {
  const logins = sharedLogins(view);
  return resolve(ref, {
    noun: "registry login",
    byId: (id) => logins.find((login) => login.id === id),
    byName: (registry) => logins.filter(({ spec }) => spec.registry === registry),
    all: () => logins,
  });
}

/** Error messages never include a password or token. */
export function checkCredentials({ identityToken, password, registry, registryToken, username }: RegistryLogin): void {
  if (!isRegistry(registry))
    throw invalidField(
      { path: "login.registry", value: registry },
      'it must be a registry host as in image names, such as "docker.io" or "registry.example:5000"',
    );
  checkText({ path: "login.username", value: username }, USERNAME_MAX);
  for (const [name, secret] of Object.entries({ identityToken, password, registryToken })) {
    if (secret.length > SECRET_MAX)
      throw fieldError(`login.${name}`, `login.${name} is too long: the maximum is ${SECRET_MAX} characters`);
  }
  if (identityToken === "" && registryToken === "" && (username === "" || password === ""))
    throw fieldError("login", `credentials for ${registry} need a username and password, or a token`);
}
