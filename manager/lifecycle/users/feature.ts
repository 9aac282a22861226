// Registers the calls for users and single sign-on.

import { type CredentialDeps, createUser, rotateUser } from "./credentials.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import type { FeatureHandlers } from "../../mechanisms/registration/feature.ts";
import { paged, asHandler } from "../../mechanisms/calls/handlers.ts";
import { listUsers, resolveUser, currentUser, updateUser, removeUser } from "./users.ts";
import { rotateUserCa } from "./user-ca.ts";
import { setSso, ssoStatus } from "./sso.ts";
import { signIn, certifySignIn, signOut } from "./sign-ins.ts";

export function handlers(deps: CredentialDeps & { readonly clock: Clock }): FeatureHandlers {
  const { clock, store } = deps;
  return {
    createUser: (request) => createUser(deps, request),
    listUsers: paged(clock, () => listUsers(store.view())),
    getUser: asHandler(({ ref }) => resolveUser(store.view(), ref)),
    getCurrentUser: asHandler((_request, context) => currentUser(context)),
    updateUser: (request) => updateUser(store, request),
    rotateUser: (request, context) => rotateUser(deps, request, context),
    rotateUserCa: (_request, context) => rotateUserCa(deps, context),
    removeUser: ({ ref }) => removeUser(store, ref),
    setSso: (request) => setSso(deps, request),
    getSso: asHandler(() => ssoStatus(store.view())),
    signIn: (request, context) => signIn(deps, request, context),
    certifySignIn: (request, context) => certifySignIn(deps, request, context),
    signOut: (request, context) => signOut(deps, request, context),
  };
}
