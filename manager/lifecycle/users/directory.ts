// Finds users by their credentials in this manager's copy of the state, and provides the certificate that the
// manager presents to them.

import type { Clock } from "../../../proto/base/clock.ts";
import { unauthenticated } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";
import { isId } from "../../../proto/model/ids.ts";
import { endpointHosts } from "../../../proto/model/users/endpoints.ts";
import type { NormalizedSsoProvider } from "../../../proto/model/users/sso.ts";
import { type NormalizedUser, USER_SERVER_NAME } from "../../../proto/model/users/user.ts";
import type { TlsIdentity } from "../../../proto/rpc/tls.ts";
import { UserAuthority } from "../../mechanisms/ca/user-authority.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { signedInUser } from "./identities.ts";
import { type Scope, scopeOf } from "./scope/scope.ts";

/** Some browsers reject certificates that are valid for years, whatever their CA. */
const BROWSER_CERTIFICATE_MS = 90 * 86_400_000;

/** Throws Unauthenticated unless the key, or the sign-in with this ID, is a valid credential of an active user. */
export function findUser(view: ReadTx, keyHash: string, nowMs: number): NormalizedUser {
  if (isId(keyHash)) return signedInUser(view, keyHash, nowMs);
  for (const user of view.users.all()) {
    const credential = user.credentials.find((each) => each.keyHash === keyHash);
    if (credential === undefined) continue;
    const { name } = user.spec;
    if (credential.expiresAtMs <= nowMs)
      throw unauthenticated(
        `the credential of user ${name} has expired; an admin can replace it with \`tsswarm user rotate ${name}\``,
      );
    if (user.suspended)
      throw unauthenticated(`user ${name} is suspended; an admin can run \`tsswarm user update --resume ${name}\``);
    return user;
  }
  throw unauthenticated("this credential was rotated or its user was removed; ask an admin for a new context");
}

export interface UserDirectoryOptions {
  readonly store: Pick<Store, "view">;
  readonly clock: Clock;
  readonly random: Random;
  /** Resolves when the store holds every committed change. */
  readonly catchUp: (signal: AbortSignal) => Promise<void>;
}

export class UserDirectory {
  readonly #options: UserDirectoryOptions;
  #identity: { readonly key: string; readonly issued: Promise<TlsIdentity> } | undefined;
  #browserIdentity: { readonly key: string; readonly issued: Promise<TlsIdentity> } | undefined;

  constructor(options: UserDirectoryOptions) {
    this.#options = options;
  }

  /** Like `find`, but never uses stale state. Throws Unavailable without a quorum. */
  async authenticate(keyHash: string, signal: AbortSignal): Promise<NormalizedUser> {
    await this.#options.catchUp(signal);
    return this.find(keyHash);
  }

  /** Throws Unauthenticated unless the key is a valid credential of an active user. */
  find(keyHash: string): NormalizedUser {
    const { clock, store } = this.#options;
    return findUser(store.view(), keyHash, clock.now());
  }

  /** Includes the client secret. Undefined while single sign-on is off. */
  ssoProvider(): NormalizedSsoProvider | undefined {
    return this.#options.store.view().ssoProviders.all()[0];
  }

  /** Undefined for a caller who may know of every object. */
  scopeOf(user: NormalizedUser): Scope | undefined {
    return scopeOf(this.#options.store.view(), user);
  }

  has(name: string): boolean {
    return this.#options.store.view().users.byName(name).length > 0;
  }

  exist(): boolean {
    return this.#options.store.view().users.count() > 0;
  }

  /**
   * The certificate for users' connections, valid for USER_SERVER_NAME, `hosts` (without ports) and all users'
   * endpoints. Undefined while there are no users. Returns the same object until the names or the CA change. It lasts
   * as long as the CA, so it needs no renewal.
   */
  async serverIdentity(hosts: readonly string[]): Promise<TlsIdentity | undefined> {
    const view = this.#options.store.view();
    const [ca] = view.userCas.all();
    if (ca === undefined) return undefined;
    const endpoints = endpointHosts(view.users.all().map(({ spec }) => spec));
    const names = [...new Set([USER_SERVER_NAME, ...hosts, ...endpoints])].sort();
    const key = JSON.stringify([ca.id, names]);
    if (this.#identity?.key !== key)
      this.#identity = { key, issued: new UserAuthority(this.#options).issueServer(ca, names) };
    return await this.#identity.issued;
  }

  /**
   * The certificate for the dashboard, valid only for `hosts`. Undefined while there are no users. Returns the same
   * object for at most a third of its lifetime.
   */
  async browserIdentity(hosts: readonly string[]): Promise<TlsIdentity | undefined> {
    const { clock, store } = this.#options;
    const [ca] = store.view().userCas.all();
    if (ca === undefined) return undefined;
    const key = JSON.stringify([ca.id, hosts, Math.floor(clock.now() / (BROWSER_CERTIFICATE_MS / 3))]);
    if (this.#browserIdentity?.key !== key) {
      const issued = new UserAuthority(this.#options).issueServer(ca, hosts, BROWSER_CERTIFICATE_MS);
      this.#browserIdentity = { key, issued };
    }
    return await this.#browserIdentity.issued;
  }
}
