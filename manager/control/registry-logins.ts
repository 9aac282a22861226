// Logins to registries that the managers keep for all nodes: one for each registry, shown to nobody. Where there is none, the
// registry's fallback is listed in its place.

import type { Random } from "../../proto/base/random.ts";
import type {
  ListRegistryLoginsResponse,
  ListRequest,
  RemoveResponse,
  SetRegistryLoginRequest,
} from "../../proto/gen/control.ts";
import { RegistryCredential } from "../../proto/gen/objects.ts";
import { RegistryLogin } from "../../proto/gen/specs.ts";
import { type FilterTable, compileFilters } from "../../proto/model/filters.ts";
import { newId } from "../../proto/model/ids.ts";
import { isRegistry } from "../../proto/model/image-reference.ts";
import { LoginState, fallbackAmong, isClusterLogin } from "../../proto/model/logins.ts";
import { type WholeRegistryCredential, wholeRegistryCredential } from "../../proto/model/objects.ts";
import type { CallContext, Caller } from "../../proto/rpc/caller.ts";
import { pagesOf } from "../../proto/rpc/pages.ts";
import type { Store } from "../store/store.ts";
import type { ReadTx } from "../store/tx.ts";
import { resolve } from "./resolve.ts";
import { shownTo } from "./shown.ts";
import { compareText } from "./text.ts";
import { checkText, invalid, refused } from "./validate.ts";

export interface RegistryLoginDeps {
  readonly store: Store;
  readonly random: Random;
}

const USERNAME_MAX = 1_024;
/** Of a password or a token. */
const SECRET_MAX = 65_536;
export const REGISTRIES_MAX = 100;

/** Takes the place of the login that there was. Throws InvalidArgument, and ResourceExhausted for one registry too many. */
export async function setRegistryLogin(
  { random, store }: RegistryLoginDeps,
  { login }: SetRegistryLoginRequest,
  { caller }: CallContext,
): Promise<RegistryCredential> {
  const spec = login ?? RegistryLogin.create();
  checkLogin(spec);
  await store.update((tx) => {
    const before = tx.registryCredentials.byRegistry(spec.registry).find(isClusterLogin);
    if (before !== undefined) {
      tx.registryCredentials.update({ ...before, spec });
      return;
    }
    if (tx.registryCredentials.all().filter(isClusterLogin).length >= REGISTRIES_MAX)
      throw refused("login", `the cluster keeps logins for ${REGISTRIES_MAX} registries; log out of one first`);
    tx.registryCredentials.create(
      wholeRegistryCredential({ ...RegistryCredential.create({ id: newId(random) }), spec }),
    );
  });
  return shownTo(caller, "registryCredential", findLogin(store.view(), spec.registry));
}

export function* listRegistryLogins(
  view: ReadTx,
  { filters }: ListRequest,
  caller: Caller,
): Generator<ListRegistryLoginsResponse> {
  const found = sharedLogins(view).filter(compileFilters(filters, FILTERS));
  const shown = found
    .sort((a, b) => compareText(a.spec.registry, b.spec.registry))
    .map((credential) => shownTo(caller, "registryCredential", credential));
  for (const page of pagesOf(shown, RegistryCredential)) yield { credentials: [...page] };
}

/** Nodes that have it forget it, and the registry has no fallback until the next deploy. Services keep their own logins. */
export async function removeRegistryLogin({ store }: RegistryLoginDeps, ref: string): Promise<RemoveResponse> {
  return store.update((tx) => {
    const { id, spec } = findLogin(tx, ref);
    for (const login of tx.registryCredentials.byRegistry(spec.registry)) {
      if (isClusterLogin(login)) tx.registryCredentials.remove(login.id);
      else if (login.state === LoginState.SUCCEEDED)
        tx.registryCredentials.update({ ...login, state: LoginState.WITHDRAWN });
    }
    return { id };
  });
}

const FILTERS: FilterTable<WholeRegistryCredential> = {
  id: (value) => (credential) => credential.id.startsWith(value),
  registry: (value) => (credential) => credential.spec.registry === value,
};

/** For each registry, the login that any service may use first. */
function sharedLogins(view: ReadTx): WholeRegistryCredential[] {
  const byRegistry = Map.groupBy(view.registryCredentials.all(), ({ spec }) => spec.registry);
  return [...byRegistry.values()].flatMap((logins) => logins.find(isClusterLogin) ?? fallbackAmong(logins) ?? []);
}

function findLogin(view: ReadTx, ref: string): WholeRegistryCredential {
  const logins = sharedLogins(view);
  return resolve(ref, {
    noun: "registry login",
    byId: (id) => logins.find((login) => login.id === id),
    byName: (registry) => logins.filter(({ spec }) => spec.registry === registry),
    all: () => logins,
  });
}

/** What is secret is in no message. */
export function checkLogin({ identityToken, password, registry, registryToken, username }: RegistryLogin): void {
  if (!isRegistry(registry))
    throw invalid(
      { path: "login.registry", value: registry },
      'it must be a registry as images name it: "docker.io", "registry.example:5000"',
    );
  checkText({ path: "login.username", value: username }, USERNAME_MAX);
  for (const [name, secret] of Object.entries({ identityToken, password, registryToken })) {
    if (secret.length > SECRET_MAX)
      throw refused(`login.${name}`, `login.${name} is too long: it may have ${SECRET_MAX} characters at most`);
  }
  if (identityToken === "" && registryToken === "" && (username === "" || password === ""))
    throw refused("login", `a login for ${registry} has a username and a password, or a token`);
}
