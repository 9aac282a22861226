// Creates users and rotates their credentials. A certificate is signed after its key's hash is committed, and is valid
// only while that hash is stored.

import { SwarmError, exhausted, preconditionError } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";
import {
  type CreateUserRequest,
  CredentialRequest,
  IssuedCredential,
  type RotateUserRequest,
  User,
  type UserCa,
  type UserCredential,
} from "../../../proto/gen/users.ts";
import { newId } from "../../../proto/model/ids.ts";
import { withMeta } from "../../../proto/model/service/stack.ts";
import { DEFAULT_LIFETIME_DAYS, type NormalizedUser, normalizeUser } from "../../../proto/model/users/user.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";
import type { MemberInfo } from "../nodes/members.ts";
import { fieldError } from "../../mechanisms/validation/fields.ts";
import { checkNeedsNoSafeguards } from "./old-clients.ts";
import { keepDottedNames } from "./shared-names.ts";
import { resolveUser } from "./users.ts";
import { checkEndpointTotal, checkMatchersUnique, requireViewerLimit, validUserSpec } from "./validate.ts";

type Root = Pick<UserCa, "certPem" | "keyPem">;

/** See manager/mechanisms/ca/user-authority.ts. */
interface Signer {
  createRoot(): Promise<Root>;
  keyHash(publicKey: Uint8Array): string;
  issueClient(
    root: Root,
    user: { readonly name: string; readonly publicKey: Uint8Array; readonly expiresAtMs: number },
  ): Promise<string>;
}

export interface CredentialDeps {
  readonly store: Store;
  readonly random: Random;
  readonly members: () => readonly MemberInfo[];
  /** Absent if this manager issues no credentials. */
  readonly userAuthority?: Signer | undefined;
}

const DAY_MS = 86_400_000;
const USERS_MAX = 500;
const LIFETIME_DAYS_MAX = 730;
const GRACE_DAYS_MAX = 30;
const CREDENTIALS_MAX = 4;

export async function createUser(deps: CredentialDeps, request: CreateUserRequest): Promise<IssuedCredential> {
  const spec = validUserSpec(request.spec);
  const key = request.credential && requestedKey(deps, request.credential);
  // The transaction cannot wait, so a CA is prepared in case it finds none.
  const root = await signerOf(deps).createRoot();
  const id = newId(deps.random);
  await deps.store.update((tx) => {
    if (tx.users.byName(spec.name).length > 0)
      throw new SwarmError(
        "AlreadyExists",
        `user ${spec.name} already exists; \`tsswarm user rotate ${spec.name}\` prints a new context file for it`,
      );
    if (tx.users.count() >= USERS_MAX) throw exhausted(`the cluster already has ${USERS_MAX} users; remove one first`);
    if (request.hasSafeguards !== true) checkNeedsNoSafeguards(tx, { spec });
    requireViewerLimit(tx, spec);
    const usersBefore = [...tx.users.all()];
    tx.users.create(normalizeUser({ ...User.create({ id }), spec, credentials: key ? [newCredential(tx, key)] : [] }));
    if (tx.userCas.count() === 0) tx.userCas.create(withMeta({ ...root, id: newId(deps.random), meta: undefined }));
    keepDottedNames(tx, usersBefore);
    checkEndpointTotal(tx);
    checkMatchersUnique(tx, spec);
  });
  return key ? issue(deps, id, key) : IssuedCredential.create({ user: resolveUser(deps.store.view(), id) });
}

export async function rotateUser(
  deps: CredentialDeps,
  request: RotateUserRequest,
  context: CallContext,
): Promise<IssuedCredential> {
  const key = requestedKey(deps, request.credential);
  const { graceMs } = request;
  if (!(graceMs >= 0 && graceMs <= GRACE_DAYS_MAX * DAY_MS))
    throw fieldError("graceMs", `invalid grace period: it must be from 0 to ${GRACE_DAYS_MAX}d`);
  const id = await deps.store.update((tx) => {
    const user = resolveUser(tx, request.ref);
    if (user.id === context.user?.id && context.user.person === "" && graceMs < 60_000)
      throw preconditionError(
        "rotating your own credential needs --grace 1m or more, or a lost response would lock you out",
      );
    const earlier = user.credentials
      .map((each) => ({ ...each, expiresAtMs: Math.min(each.expiresAtMs, Math.floor(tx.atMs + graceMs)) }))
      .filter(({ expiresAtMs }) => expiresAtMs > tx.atMs);
    if (earlier.length >= CREDENTIALS_MAX)
      throw preconditionError(
        `user ${user.spec.name} already has ${CREDENTIALS_MAX} valid credentials; rotate without --grace to revoke them`,
      );
    tx.users.update({ ...user, credentials: [newCredential(tx, key, user.credentials[0]), ...earlier] });
    return user.id;
  });
  return issue(deps, id, key);
}

type RequestedKey = CredentialRequest & { readonly keyHash: string };

function requestedKey(deps: CredentialDeps, request: CredentialRequest = CredentialRequest.create()): RequestedKey {
  const { lifetimeMs, publicKey } = request;
  if (lifetimeMs !== 0 && !(lifetimeMs >= 1_000 && lifetimeMs <= LIFETIME_DAYS_MAX * DAY_MS))
    throw fieldError("lifetimeMs", `invalid credential lifetime: it must be from 1s to ${LIFETIME_DAYS_MAX}d`);
  return { ...request, keyHash: signerOf(deps).keyHash(publicKey) };
}

function newCredential(tx: WriteTx, key: RequestedKey, previous?: UserCredential): UserCredential {
  const { keyHash } = key;
  if (tx.users.all().some(({ credentials }) => credentials.some((each) => each.keyHash === keyHash)))
    throw new SwarmError("AlreadyExists", "this public key is already in use: generate a new key pair");
  const lifetimeMs = key.lifetimeMs || (previous?.lifetimeMs ?? 0) || DEFAULT_LIFETIME_DAYS * DAY_MS;
  return { keyHash, lifetimeMs, expiresAtMs: Math.floor(tx.atMs + lifetimeMs) };
}

async function issue(
  deps: CredentialDeps,
  id: string,
  { keyHash, publicKey }: RequestedKey,
): Promise<IssuedCredential> {
  const view = deps.store.view();
  const user = resolveUser(view, id);
  const { name } = user.spec;
  const credential = user.credentials.find((each) => each.keyHash === keyHash);
  if (credential === undefined)
    throw new SwarmError("OutOfSequence", `a concurrent rotation replaced the new credential of user ${name}`);
  const [ca] = view.userCas.all();
  if (ca === undefined) throw preconditionError("the user CA is missing: create a user first");
  return {
    user,
    certPem: await signerOf(deps).issueClient(ca, { name, publicKey, expiresAtMs: credential.expiresAtMs }),
    caPem: ca.certPem,
    endpoints: endpointsOf(deps, user),
  };
}

export function endpointsOf({ members }: CredentialDeps, { spec }: NormalizedUser): readonly string[] {
  return spec.endpoints.length > 0 ? spec.endpoints : members().map(({ addr }) => addr);
}

export function signerOf({ userAuthority }: CredentialDeps): Signer {
  if (userAuthority === undefined) throw preconditionError("this manager issues no credentials");
  return userAuthority;
}
