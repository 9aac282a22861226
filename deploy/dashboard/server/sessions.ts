// One-time links and the sessions that they are exchanged for. Both exist only in memory, and only as hashes, so they
// are worthless to a process that listens on the same port later. A user is an Access object.

import { hash, randomBytes } from "node:crypto";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText } from "../../../proto/base/errors.ts";
import type { Access } from "./access.ts";
import type { Account } from "./account.ts";

export const LINK_LIFETIME_MS: number = 5 * 60_000;
export const SESSION_LIFETIME_MS: number = 12 * 3_600_000;
/** Beyond a user's limit, a link or session replaces an older one of that user. Nobody displaces another user. */
export const SESSION_LIMITS = { linksPerUser: 16, sessionsPerUser: 16, pagesPerUser: 64, sessions: 1_024 } as const;

export type AccountCalls = Pick<Account, "prefetch" | "signal" | "stream" | "view">;

export interface Session {
  readonly id: string;
  readonly account: AccountCalls;
  /** The same for all of a user's sessions, also after a restart. */
  readonly user: string;
  readonly proofKey: string;
  /** Each function signs out one open page. */
  readonly pages: Set<(reason: string) => void>;
  readonly onEnd: (() => void) | undefined;
  /** Wall-clock time, because monotonic time stops while a laptop sleeps. */
  expiresAtMs: number;
}

export type SignIn =
  | { readonly type: "welcome"; readonly session: Session; readonly token: string }
  | { readonly type: "signed-out" | "full"; readonly reason: string };

const sha256 = (text: string): string => hash("sha256", text);
const newToken = (): string => randomBytes(32).toString("base64url");

export class Sessions {
  readonly #clock: Clock;
  readonly #accountOf: (access: Access) => AccountCalls;
  readonly #accounts = new WeakMap<Access, AccountCalls>();
  readonly #links = new Map<string, Pick<Session, "account" | "expiresAtMs" | "onEnd" | "user">>();
  readonly #sessions = new Map<string, Session>();

  constructor(clock: Clock, accountOf: (access: Access) => AccountCalls) {
    this.#clock = clock;
    this.#accountOf = accountOf;
  }

  /** Returns the link's token. */
  createLink(access: Access, onEnd?: () => void): string {
    const known = this.#accounts.get(access);
    // An account also ends when the daemon rejects its credential, which the user may have replaced since.
    const account = known === undefined || known.signal.aborted ? this.#addAccount(access) : known;
    for (const [id, link] of this.#links) if (link.expiresAtMs <= this.#clock.now()) this.#links.delete(id);
    const own = [...this.#links].filter(([, link]) => link.account === account);
    for (const [id] of own.slice(0, 1 - SESSION_LIMITS.linksPerUser)) this.#links.delete(id);
    const token = newToken();
    this.#links.set(sha256(token), {
      account,
      onEnd,
      user: access.user ?? access.cluster,
      expiresAtMs: this.#clock.now() + LINK_LIFETIME_MS,
    });
    account.prefetch();
    return token;
  }

  /** Answers a page's challenge, as api/protocol.ts describes. */
  prove({ nonce, sessionId }: Readonly<Record<"nonce" | "sessionId", string>>): string {
    const session = this.#sessions.get(sessionId);
    return session === undefined ? "" : sha256(session.proofKey + nonce);
  }

  /** A valid link decides who the user is. Otherwise the session continues. */
  signIn(hello: { readonly link?: string | undefined; readonly session?: string | undefined }): SignIn {
    const [linkId, storedToken] = [sha256(hello.link ?? ""), hello.session ?? ""];
    const found = this.#links.get(linkId);
    const link = found !== undefined && found.expiresAtMs > this.#clock.now() ? found : undefined;
    for (const session of this.#sessions.values()) this.endIfExpired(session);
    const stored = this.#sessions.get(sha256(storedToken));
    const account = link?.account ?? stored?.account;
    if (account === undefined) return { type: "signed-out", reason: reasonOfUnknown(hello) };
    if (account.signal.aborted) return { type: "signed-out", reason: errorText(account.signal.reason) };
    const own = this.#sessionsOf(account);
    if (own.reduce((sum, { pages }) => sum + pages.size, 0) >= SESSION_LIMITS.pagesPerUser)
      return { type: "full", reason: `you have ${SESSION_LIMITS.pagesPerUser} pages open: close one and try again` };
    const expiresAtMs = this.#clock.now() + SESSION_LIFETIME_MS;
    if (stored?.account === account) {
      // A new link renews the session, which leaves the browser's other tabs undisturbed.
      if (link !== undefined) stored.expiresAtMs = expiresAtMs;
      this.#links.delete(linkId);
      return { type: "welcome", session: stored, token: storedToken };
    }
    const oldest = own.find(({ pages }) => pages.size === 0) ?? own[0];
    if (oldest !== undefined && own.length >= SESSION_LIMITS.sessionsPerUser)
      this.end(oldest, `you signed in from more than ${SESSION_LIMITS.sessionsPerUser} browsers`);
    if (this.#sessions.size >= SESSION_LIMITS.sessions)
      return { type: "full", reason: `the dashboard has ${SESSION_LIMITS.sessions} sessions: try again later` };
    this.#links.delete(linkId);
    const token = newToken();
    const session: Session = {
      id: sha256(token),
      account,
      user: link?.user ?? "",
      proofKey: sha256(`proof:${token}`),
      pages: new Set(),
      onEnd: link?.onEnd,
      expiresAtMs,
    };
    this.#sessions.set(session.id, session);
    return { type: "welcome", session, token };
  }

  end(session: Session, reason: string): void {
    this.#sessions.delete(session.id);
    for (const signOut of session.pages) signOut(reason);
    session.onEnd?.();
  }

  endIfExpired(session: Session): void {
    if (session.expiresAtMs <= this.#clock.now())
      this.end(session, `the session expired after ${SESSION_LIFETIME_MS / 3_600_000} hours`);
  }

  close(): void {
    this.#links.clear();
    for (const session of this.#sessions.values()) this.end(session, "the dashboard was stopped");
  }

  #addAccount(access: Access): AccountCalls {
    const account = this.#accountOf(access);
    this.#accounts.set(access, account);
    const endAll = (): void => {
      for (const session of this.#sessionsOf(account)) this.end(session, errorText(account.signal.reason));
    };
    account.signal.addEventListener("abort", endAll, { once: true });
    return account;
  }

  #sessionsOf(account: AccountCalls): readonly Session[] {
    return [...this.#sessions.values()].filter((session) => session.account === account);
  }
}

function reasonOfUnknown({ link, session }: Parameters<Sessions["signIn"]>[0]): string {
  if (link !== undefined) return `the link was already used, or is older than ${LINK_LIFETIME_MS / 60_000} minutes`;
  return session === undefined ? "" : "the session has ended";
}
