// Decides which user an identity from the provider acts as. A sign-in is matched again on every use, so a change of
// users or of the provider needs no write to end it.

import { unauthenticated } from "../../../proto/base/errors.ts";
import { sha256Hex } from "../../../proto/base/sha256.ts";
import type { SsoIdentity } from "../../../proto/gen/sso.ts";
import { type NormalizedSignIn, normalizeEmail } from "../../../proto/model/users/sso.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { compareText } from "../../../proto/base/text.ts";

/** In one transaction. */
const PRUNED_MAX = 50;

/**
 * A user that matches the email address always wins. Among those that match a group, active users come first, then the
 * highest role, then the first by name.
 */
export function matchUser({ users }: ReadTx, { email, groups }: SsoIdentity): NormalizedUser | undefined {
  const byPreference = (a: NormalizedUser, b: NormalizedUser): number =>
    Number(a.suspended) - Number(b.suspended) || b.spec.role - a.spec.role || compareText(a.spec.name, b.spec.name);
  return (
    users.byMatcher(`email=${email}`)[0] ??
    groups.flatMap((group) => users.byMatcher(`group=${group}`)).sort(byPreference)[0]
  );
}

/**
 * Names the person by email address, or else by username. A provider may let people choose any username, so it gets a
 * suffix from the subject, which they cannot choose and which no email address has.
 */
export function personOf({ email, subject, username }: SsoIdentity): string {
  const shown = username.slice(0, 48).replaceAll(/[^\w.@-]/g, "_");
  return normalizeEmail(email) ?? `${shown}#${sha256Hex(subject).slice(0, 12)}`;
}

/** Returns the user with the sign-in as their only credential. Throws Unauthenticated. */
export function signedInUser(view: ReadTx, id: string, nowMs: number): NormalizedUser {
  const ended = (reason: string): Error =>
    unauthenticated(`${reason}; sign in again, or for the CLI run \`tsswarm context login\` again`);
  const signIn = view.signIns.get(id);
  if (signIn === undefined) throw ended("your sign-in has ended");
  const user = userOrReason(view, signIn, nowMs);
  if (typeof user === "string") throw ended(user);
  const { expiresAtMs, identity } = signIn;
  return { ...user, person: personOf(identity), credentials: [{ keyHash: id, expiresAtMs, lifetimeMs: 0 }] };
}

/** Removes some of the sign-ins that have ended, and returns whether there are more. */
export function pruneSignIns(tx: WriteTx): boolean {
  const ended = tx.signIns.all().filter((each) => typeof userOrReason(tx, each, tx.atMs) === "string");
  for (const { id } of ended.slice(0, PRUNED_MAX)) tx.signIns.remove(id);
  return ended.length > PRUNED_MAX;
}

/**
 * For a write that could make ended sign-ins match again, such as resuming their user. `write` runs again in a new
 * transaction while it returns undefined.
 */
export async function updateAfterPruning<T>(store: Store, write: (tx: WriteTx) => T | undefined): Promise<T> {
  for (;;) {
    const done = await store.update((tx) => (pruneSignIns(tx) ? undefined : write(tx)));
    if (done !== undefined) return done;
  }
}

function userOrReason(view: ReadTx, signIn: NormalizedSignIn, nowMs: number): NormalizedUser | string {
  const { expiresAtMs, identity, providerId, userCaId, userId } = signIn;
  if (expiresAtMs <= nowMs) return "your sign-in has expired";
  const user = matchUser(view, identity);
  if (user?.id !== userId || user.suspended) return "an admin changed or suspended your access";
  if (view.ssoProviders.get(providerId) === undefined || view.userCas.get(userCaId) === undefined)
    return "the cluster's sign-in settings changed";
  return user;
}
