// The matchers that map a provider's identities to users, and the stored forms of single sign-on.

import { invalid } from "../../base/errors.ts";
import { Meta } from "../../gen/objects.ts";
import { type SignIn, SsoIdentity, type SsoProvider, SsoSpec } from "../../gen/sso.ts";

export type NormalizedSsoProvider = SsoProvider & { readonly meta: Meta; readonly spec: SsoSpec };
export type NormalizedSignIn = SignIn & { readonly meta: Meta; readonly identity: SsoIdentity };

export const SSO_DEFAULTS = {
  scopes: ["email", "profile"],
  groupsClaim: "groups",
  lifetimeMs: 3_600_000,
} as const;

const EMAIL = /^[\w.!#$%&'+/=?^`{|}~-]{1,64}@[A-Za-z0-9.-]{1,189}$/;
const GROUP = /^(?!\s)\P{C}{1,256}(?<!\s)$/u;

/** Undefined unless the address is ASCII, because Unicode maps other letters, such as the Kelvin sign, to ASCII ones. */
export function normalizeEmail(text: string): string | undefined {
  return EMAIL.test(text) ? text.toLowerCase() : undefined;
}

/** Groups are compared exactly, and addresses without case. Throws InvalidArgument. */
export function normalizeMatcher(text: string): string {
  const value = text.slice(text.indexOf("=") + 1);
  if (text.startsWith("group=") && GROUP.test(value)) return text;
  const email = text.startsWith("email=") ? normalizeEmail(value) : undefined;
  if (email !== undefined) return `email=${email}`;
  throw invalid(
    `invalid single sign-on matcher ${JSON.stringify(text.slice(0, 300))}: use group=NAME, or email=ADDRESS with one ASCII address`,
  );
}

export function normalizeSsoProvider(provider: SsoProvider): NormalizedSsoProvider {
  return { ...provider, meta: provider.meta ?? Meta.create(), spec: provider.spec ?? SsoSpec.create() };
}

export function normalizeSignIn(signIn: SignIn): NormalizedSignIn {
  return { ...signIn, meta: signIn.meta ?? Meta.create(), identity: signIn.identity ?? SsoIdentity.create() };
}
