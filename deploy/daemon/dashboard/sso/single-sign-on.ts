// Answers the single sign-on requests of one dashboard process. The process only relays them: it never sees the client
// secret or a token, and gets a ticket only for someone whom the provider has identified.

import type { GroupManager } from "../../../../manager/index.ts";
import { withDeadline } from "../../../../proto/base/abort.ts";
import type { Clock } from "../../../../proto/base/clock.ts";
import {
  errorText,
  exhausted,
  invalid,
  isSwarmError,
  preconditionError,
  rewrap,
} from "../../../../proto/base/errors.ts";
import { isStringRecord, tryParseJson } from "../../../../proto/base/json.ts";
import type { Logger } from "../../../../proto/base/log.ts";
import type { SignInResponse } from "../../../../proto/gen/sso.ts";
import { type CliLogin, cliCallbackUrl, parseCliLogin } from "../../../../proto/model/users/cli-login.ts";
import type { NormalizedSsoProvider } from "../../../../proto/model/users/sso.ts";
import type { SsoAnswers } from "../../../dashboard/api/sso.ts";
import type { Settings } from "../../../dashboard/team/messages.ts";
import type { SignIns } from "../../access/sign-ins.ts";
import type { HttpsRequester } from "../../outbound/https-request.ts";
import type { Tickets } from "../tickets.ts";
import { providerName } from "./dialects.ts";
import { Flows } from "./flows.ts";
import type { Login, Provider } from "./provider.ts";
import { keepRenewing } from "./renewal.ts";

/** Several times what the process lets one address send. */
export const PENDING_MAX = 512;
/** Below the idle timeout of the browser's connection. */
const ANSWER_MS = 25_000;

export interface SingleSignOnOptions {
  readonly settings: Pick<Settings, "origins" | "routeOrigins" | "managerPath">;
  readonly directory: Pick<GroupManager["users"], "authenticate" | "ssoProvider">;
  readonly signIns: (signal: AbortSignal) => Promise<Pick<SignIns, "start" | "certify" | "end">>;
  readonly https: HttpsRequester;
  readonly tickets: Tickets;
  readonly link: (ticket: string) => Promise<string>;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Aborts when the process exits. */
  readonly signal: AbortSignal;
}

type Request = Readonly<Record<"origin" | "body", string>>;
type Answer = SsoAnswers[keyof SsoAnswers];

interface Verified extends Login {
  readonly stored: NormalizedSsoProvider;
}

export class SingleSignOn {
  readonly #options: SingleSignOnOptions;
  readonly #flows: Flows;
  /** By ticket. */
  readonly #renewals = new Map<string, AbortController>();
  #client: { readonly id: string; readonly provider: Provider } | undefined;
  #pending = 0;

  constructor(options: SingleSignOnOptions) {
    this.#options = options;
    this.#flows = new Flows(options.clock);
  }

  /** Its errors are for the visitor to read. */
  async answer(request: Request): Promise<Answer> {
    const { clock, signal: parent } = this.#options;
    if (this.#pending >= PENDING_MAX) throw exhausted("too many sign-ins are in progress: try again in a minute");
    this.#pending++;
    const deadline = { clock, ms: ANSWER_MS, what: "signing in", parent };
    return withDeadline(deadline, (signal) => this.#answer(request, signal)).finally(() => this.#pending--);
  }

  /** Ends the ticket's sign-in, and forgets the provider's tokens. Does nothing for the ticket of a link. */
  signOut(ticket: string): void {
    this.#renewals.get(ticket)?.abort();
  }

  async #answer({ body, origin }: Request, signal: AbortSignal): Promise<Answer> {
    const { directory, settings } = this.#options;
    const fields = tryParseJson(body);
    const { cliLogin = "", query, secret = "", step } = isStringRecord(fields) ? fields : {};
    const cli = cliLogin === "" ? undefined : parseCliLogin(cliLogin);
    const stored = directory.ssoProvider();
    if (step === "describe")
      return {
        provider: stored === undefined ? "" : providerName(stored.spec.issuer),
        lifetimeMs: stored?.spec.lifetimeMs ?? 0,
        cancelUrl: cli === undefined ? "" : cliCallbackUrl(cli, undefined),
      };
    if (step !== "start" && step !== "finish") throw invalid("invalid sign-in request: reload the page");
    if (stored === undefined) throw preconditionError("single sign-on is off: an admin can run `tsswarm sso set`");
    const origins = [...settings.routeOrigins, ...settings.origins];
    if (!origins.includes(origin)) throw invalid(`single sign-on does not work at this address: open ${origins[0]}`);
    const purpose = { providerId: stored.id, origin, cliLogin };
    const provider = await this.#providerOf(stored);
    if (step === "start") {
      const started = this.#flows.start(purpose);
      const managerPath = settings.routeOrigins.includes(origin) ? settings.managerPath : "";
      return { url: await provider.authorizationUrl(started.flow), secret: started.secret, managerPath };
    }
    const response = new URLSearchParams(query);
    const login = { ...(await provider.redeem(this.#flows.resume(purpose, secret, response), response)), stored };
    const signIn = await this.#signIn(login, "", signal);
    if (cli !== undefined) return { url: await this.#certify(cli, signIn, signal) };
    // A follower would revoke the ticket of a sign-in that it has not received yet.
    await directory.authenticate(signIn.id, signal);
    return { url: await this.#openSession(login, signIn) };
  }

  async #providerOf(stored: NormalizedSsoProvider): Promise<Provider> {
    const loaded = await import("./provider.ts");
    if (this.#client?.id !== stored.id)
      this.#client = { id: stored.id, provider: new loaded.Provider({ ...this.#options, stored }) };
    return this.#client.provider;
  }

  async #signIn({ person, stored }: Verified, renewId: string, signal: AbortSignal): Promise<SignInResponse> {
    const { notes, ...identity } = person;
    const signIns = await this.#options.signIns(signal);
    return signIns.start({ providerId: stored.id, identity, renewId }, signal).catch((error: unknown) => {
      if (!isSwarmError(error, "PermissionDenied") || notes.length === 0) throw error;
      throw rewrap(error, `${error.message} (${notes.join("; ")})`);
    });
  }

  async #certify(cli: CliLogin, { id }: SignInResponse, signal: AbortSignal): Promise<string> {
    const signIns = await this.#options.signIns(signal);
    try {
      return cliCallbackUrl(cli, await signIns.certify({ id, publicKey: cli.publicKey }, signal));
    } finally {
      await this.#end(id);
    }
  }

  async #openSession(login: Verified, { id, name }: SignInResponse): Promise<string> {
    const { clock, link, logger, signal: parent, tickets } = this.#options;
    const ticket = tickets.issue({ kind: "user", name, keyHash: id, addr: "" });
    const stop = new AbortController();
    this.#renewals.set(ticket, stop);
    const renew = async (signal: AbortSignal): Promise<unknown> =>
      this.#signIn({ ...login, person: await login.recheck() }, id, signal);
    const renewal = { user: name, lifetimeMs: login.stored.spec.lifetimeMs, renew, clock, logger };
    void keepRenewing(renewal, AbortSignal.any([parent, stop.signal])).then((reason) => {
      this.#renewals.delete(ticket);
      tickets.end(ticket, reason);
      return this.#end(id);
    });
    return link(ticket);
  }

  /** Never rejects, because the sign-in also expires by itself. */
  async #end(id: string): Promise<void> {
    const { clock, logger, signIns, signal: parent } = this.#options;
    if (parent.aborted) return;
    await withDeadline({ clock, ms: ANSWER_MS, what: "signing out", parent }, async (signal) =>
      (await signIns(signal)).end(id, signal),
    ).catch((error: unknown) => logger.warn("failed to end a sign-in", { error: errorText(error) }));
  }
}
