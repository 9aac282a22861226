// Sets and reads the single sign-on provider.

import { equalValues } from "../../../proto/base/equal.ts";
import { errorText } from "../../../proto/base/errors.ts";
import type { SetSsoRequest, SsoSpec, SsoStatus } from "../../../proto/gen/sso.ts";
import { newId } from "../../../proto/model/ids.ts";
import { SSO_DEFAULTS, normalizeSsoProvider } from "../../../proto/model/users/sso.ts";
import { rootDigests } from "../../../proto/rpc/roots.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { checkList, fieldError } from "../../mechanisms/validation/fields.ts";
import type { CredentialDeps } from "./credentials.ts";
import { pruneSignIns } from "./identities.ts";

const SCOPES_MAX = 32;
const CA_LENGTH_MAX = 65_536;
const LIFETIME_HOURS_MAX = 12;

export function ssoStatus(view: ReadTx): SsoStatus {
  const [provider] = view.ssoProviders.all();
  return { spec: provider?.spec, hasClientSecret: (provider?.clientSecret ?? "") !== "" };
}

/**
 * Replaces all settings, so that a stored secret is never sent to another issuer. Repeating a request changes nothing.
 */
export async function setSso({ random, store }: CredentialDeps, request: SetSsoRequest): Promise<SsoStatus> {
  const { clientSecret } = request;
  const spec = request.spec && validSpec(request.spec);
  if (!/^[ -~]{0,4096}$/.test(clientSecret))
    throw fieldError("clientSecret", "invalid client secret: it must be one line of up to 4096 ASCII characters");
  await store.update((tx) => {
    const [stored] = tx.ssoProviders.all();
    if (stored?.clientSecret === clientSecret && equalValues(stored.spec, spec)) return;
    if (stored !== undefined) tx.ssoProviders.remove(stored.id);
    if (spec !== undefined)
      tx.ssoProviders.create(normalizeSsoProvider({ id: newId(random), meta: undefined, spec, clientSecret }));
  });
  for (let hasMore = true; hasMore;) hasMore = await store.update(pruneSignIns);
  return ssoStatus(store.view());
}

function validSpec(given: SsoSpec): SsoSpec {
  const { caPem, clientId, issuer, trustEmail } = given;
  const scopes = [...new Set(["openid", ...(given.scopes.length > 0 ? given.scopes : SSO_DEFAULTS.scopes)])];
  const groupsClaim = given.groupsClaim || SSO_DEFAULTS.groupsClaim;
  const lifetimeMs = given.lifetimeMs || SSO_DEFAULTS.lifetimeMs;
  checkIssuer(issuer);
  checkWord({ path: "clientId", what: "client ID" }, clientId);
  checkWord({ path: "groupsClaim", what: "groups claim" }, groupsClaim);
  checkList({ path: "scopes", value: scopes }, SCOPES_MAX, ({ path, value }) =>
    checkWord({ path, what: "scope" }, value),
  );
  if (!(lifetimeMs >= 5_000 && lifetimeMs <= LIFETIME_HOURS_MAX * 3_600_000))
    throw fieldError("lifetimeMs", `invalid sign-in lifetime: it must be from 5s to ${LIFETIME_HOURS_MAX}h`);
  if (caPem !== "") checkCa(caPem);
  return { issuer, clientId, scopes, groupsClaim, lifetimeMs, caPem, trustEmail };
}

function checkIssuer(issuer: string): void {
  checkWord({ path: "issuer", what: "issuer" }, issuer);
  const url = URL.parse(issuer);
  // Given the URL of a discovery document, openid-client would not compare the issuer in it.
  if (url?.protocol !== "https:" || /[?#@]/.test(issuer) || url.pathname.includes("/.well-known/"))
    throw fieldError(
      "issuer",
      "invalid issuer: use an https URL without credentials, a query or /.well-known/, such as https://accounts.google.com",
    );
}

function checkWord({ path, what }: { readonly path: string; readonly what: string }, value: string): void {
  if (!/^[!-~]{1,512}$/.test(value))
    throw fieldError(path, `invalid ${what}: it must have 1 to 512 ASCII characters and no spaces`);
}

function checkCa(caPem: string): void {
  if (caPem.length > CA_LENGTH_MAX || caPem.includes("PRIVATE KEY"))
    throw fieldError("caPem", "invalid CA file: it must hold only certificates, and at most 64 KiB");
  try {
    if (rootDigests(caPem).length > 0) return;
  } catch (error) {
    throw fieldError("caPem", `invalid CA file: ${errorText(error)}`);
  }
  throw fieldError("caPem", "invalid CA file: expected certificates in PEM form");
}
