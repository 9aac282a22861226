// Starts, renews and ends sign-ins. The caller is a manager's daemon, which has validated the provider's token.

import { defined } from "../../../proto/base/assert.ts";
import { SwarmError, exhausted, invalid, unauthenticated } from "../../../proto/base/errors.ts";
import type { RefRequest, RemoveResponse } from "../../../proto/gen/control.ts";
import {
  type CertifySignInRequest,
  type SignIn,
  type SignInCertificate,
  type SignInRequest,
  type SignInResponse,
  SsoIdentity,
} from "../../../proto/gen/sso.ts";
import { newId } from "../../../proto/model/ids.ts";
import { SIGN_IN_PREFIX, credentialOf } from "../../../proto/model/users/certificate.ts";
import { normalizeEmail, normalizeSignIn } from "../../../proto/model/users/sso.ts";
import { callerName } from "../../../proto/model/users/user.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { matchUser, personOf, pruneSignIns, signedInUser } from "./identities.ts";
import { type CredentialDeps, endpointsOf, signerOf } from "./credentials.ts";

export const SIGN_INS_MAX = 2_000;
export const SIGN_INS_PER_PERSON_MAX = 16;
/** The limit of OpenID Connect. */
const SUBJECT_LENGTH_MAX = 255;

/** Throws PermissionDenied unless the identity matches an active user, and Unauthenticated if it must sign in again. */
export async function signIn(
  { random, store }: CredentialDeps,
  { identity: claims = SsoIdentity.create(), providerId, renewId }: SignInRequest,
  context: CallContext,
): Promise<SignInResponse> {
  requireDaemon(context);
  const id = renewId || newId(random);
  // Throwing would roll the transaction back, so an error that comes with the removal of a sign-in is returned instead.
  const result = await store.update((tx): SignInResponse | SwarmError => {
    const provider = tx.ssoProviders.get(providerId);
    if (provider === undefined) throw unauthenticated("the cluster's sign-in settings changed; sign in again");
    const identity = storedIdentity(tx, claims);
    const person = personOf(identity);
    const user = matchUser(tx, identity);
    if (renewId !== "") signedInUser(tx, id, tx.atMs);
    const earlier = tx.signIns.get(id);
    if (earlier !== undefined && (earlier.userId !== user?.id || earlier.identity.subject !== identity.subject)) {
      tx.signIns.remove(id);
      return unauthenticated(`the access of ${person} has changed; sign in again`);
    }
    if (user === undefined || user.suspended) {
      const reason = user ? `user ${user.spec.name} is suspended` : "no user matches their verified address or groups";
      throw new SwarmError("PermissionDenied", `${person} has no access to this cluster: ${reason}; ask an admin`);
    }
    const expiresAtMs = Math.floor(tx.atMs + provider.spec.lifetimeMs);
    const userCaId = defined(tx.userCas.all()[0], "the user CA").id;
    if (earlier === undefined) add(tx, { id, userId: user.id, providerId, userCaId, identity, expiresAtMs });
    else tx.signIns.update({ ...earlier, identity, expiresAtMs });
    return { id, name: callerName({ ...user, person }), expiresAtMs };
  });
  if (result instanceof SwarmError) throw result;
  return result;
}

export async function certifySignIn(
  deps: CredentialDeps,
  { id: approverId, publicKey }: CertifySignInRequest,
  context: CallContext,
): Promise<SignInCertificate> {
  requireDaemon(context);
  const signer = signerOf(deps);
  const name = SIGN_IN_PREFIX + newId(deps.random);
  const id = credentialOf({ name, keyHash: signer.keyHash(publicKey) });
  const { ca, expiresAtMs, user } = await deps.store.update((tx) => {
    const found = signedInUser(tx, approverId, tx.atMs);
    const approver = defined(tx.signIns.get(approverId), "the sign-in");
    add(tx, { ...approver, id });
    return { ...approver, user: found, ca: defined(tx.userCas.get(approver.userCaId), "the user CA") };
  });
  const certPem = await signer.issueClient(ca, { name, publicKey, expiresAtMs });
  return { name: callerName(user), expiresAtMs, certPem, caPem: ca.certPem, endpoints: endpointsOf(deps, user) };
}

export async function signOut(
  { store }: CredentialDeps,
  { ref: id }: RefRequest,
  context: CallContext,
): Promise<RemoveResponse> {
  requireDaemon(context);
  await store.update((tx) => {
    if (tx.signIns.get(id) !== undefined) tx.signIns.remove(id);
  });
  return { id };
}

function add(tx: WriteTx, added: Omit<SignIn, "meta">): void {
  pruneSignIns(tx);
  const own = tx.signIns.all().filter(({ identity }) => identity.subject === added.identity?.subject);
  own.sort((a, b) => b.meta.version - a.meta.version);
  for (const { id } of own.slice(SIGN_INS_PER_PERSON_MAX - 1)) tx.signIns.remove(id);
  if (tx.signIns.count() >= SIGN_INS_MAX) throw exhausted(`the cluster has ${SIGN_INS_MAX} sign-ins; try again later`);
  tx.signIns.create(normalizeSignIn({ ...added, meta: undefined }));
}

function storedIdentity({ users }: ReadTx, { email, groups, subject, username }: SsoIdentity): SsoIdentity {
  if (subject === "" || subject.length > SUBJECT_LENGTH_MAX)
    throw invalid(`invalid identity: its subject must have 1 to ${SUBJECT_LENGTH_MAX} characters`);
  return {
    subject,
    email: normalizeEmail(email) ?? "",
    groups: [...new Set(groups)].filter((group) => users.byMatcher(`group=${group}`).length > 0),
    username: username.slice(0, SUBJECT_LENGTH_MAX).toWellFormed(),
  };
}

/**
 * Only a manager's daemon has validated the identity in a request. If users could make these calls, an admin could
 * renew their own sign-in, or act under another's name.
 */
function requireDaemon({ caller }: CallContext): void {
  if (caller.kind === "user")
    throw new SwarmError("FailedPrecondition", "only a manager signs users in: run `tsswarm context login URL`");
}
