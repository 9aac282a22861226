// Reads, updates and removes users. credentials.ts creates them.

import { invalid, notFound } from "../../../proto/base/errors.ts";
import type { RemoveResponse } from "../../../proto/gen/control.ts";
import type { ListUsersResponse, UpdateUserRequest } from "../../../proto/gen/users.ts";
import { checkStillLimited } from "../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { resolve } from "../../mechanisms/calls/resolve.ts";
import { compareText } from "../../../proto/base/text.ts";
import { fieldError } from "../../mechanisms/validation/fields.ts";
import { checkVersion } from "../../mechanisms/calls/versions.ts";
import { recordLostStacks } from "./former-deployers.ts";
import { updateAfterPruning } from "./identities.ts";
import { checkNeedsNoSafeguards } from "./old-clients.ts";
import { keepDottedNames } from "./shared-names.ts";
import { checkEndpointTotal, checkMatchersUnique, requireViewerLimit, validUserSpec } from "./validate.ts";

/** A user with the most grants, stacks and matchers takes about 300 kB. */
const PAGE_USERS = 10;

/** By name or full ID. ID prefixes are not accepted, because a short name such as "ci" could select another user. */
export function resolveUser({ users }: ReadTx, ref: string): NormalizedUser {
  if (ref === "") throw invalid("a user name or ID is required");
  return resolve(ref, {
    noun: "user",
    byId: (id) => users.get(id),
    byName: (name) => users.byName(name),
    all: () => [],
  });
}

/** Sorted by name. */
export function* listUsers(view: ReadTx): Generator<ListUsersResponse, void, undefined> {
  const users = view.users.all().toSorted((a, b) => compareText(a.spec.name, b.spec.name));
  for (let from = 0; from === 0 || from < users.length; from += PAGE_USERS)
    yield { users: users.slice(from, from + PAGE_USERS) };
}

export function currentUser({ user }: CallContext): NormalizedUser {
  if (user !== undefined) return user;
  throw notFound("this connection has no user: it has full access, like root on a manager");
}

export async function updateUser(store: Store, request: UpdateUserRequest): Promise<NormalizedUser> {
  const spec = validUserSpec(request.spec);
  const id = await updateAfterPruning(store, (tx) => {
    const user = resolveUser(tx, request.ref);
    checkVersion({ found: user.meta.version, requested: request.version });
    if (spec.name !== user.spec.name) throw fieldError("name", `user ${user.spec.name} cannot be renamed`);
    if (request.allStacks !== true) checkStillLimited(user.spec, spec);
    if (request.hasSafeguards !== true) checkNeedsNoSafeguards(tx, { before: user.spec, spec });
    requireViewerLimit(tx, spec);
    if (!recordLostStacks(tx, user, { ...user, spec })) return undefined;
    const { suspended } = request;
    const usersBefore = [...tx.users.all()];
    tx.users.update({ ...user, spec, ...(suspended !== undefined && { suspended, unconfirmed: false }) });
    keepDottedNames(tx, usersBefore);
    checkEndpointTotal(tx);
    checkMatchersUnique(tx, spec);
    return user.id;
  });
  return resolveUser(store.view(), id);
}

/** The user CA is removed with the last user, so the next user gets a new one. */
export function removeUser(store: Store, ref: string): Promise<RemoveResponse> {
  return updateAfterPruning(store, (tx) => {
    const user = resolveUser(tx, ref);
    if (!recordLostStacks(tx, user)) return undefined;
    tx.users.remove(user.id);
    if (tx.users.count() === 0) for (const ca of tx.userCas.all()) tx.userCas.remove(ca.id);
    return { id: user.id };
  });
}
