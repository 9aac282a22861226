// Keeps the dashboard's process running with one set of settings, supplies its certificate, and issues sign-in links.

import type { Socket } from "node:net";
import type { GroupManager } from "../../../manager/index.ts";
import { abortable, withDeadline } from "../../../proto/base/abort.ts";
import { AssertionError } from "../../../proto/base/assert.ts";
import { Backoff } from "../../../proto/base/backoff.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, errorText, isSwarmError } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { Random } from "../../../proto/base/random.ts";
import { Group } from "../../../proto/base/task-group.ts";
import type { CreateDashboardLinkResponse } from "../../../proto/gen/local.ts";
import type { Certificate, Settings } from "../../dashboard/team/messages.ts";
import type { UserCaller } from "../remote/api.ts";
import type { UserAdmission } from "../remote/user-admission.ts";
import { readCertificate } from "./checks.ts";
import { Connector } from "./connector.ts";
import type { DashboardOptions } from "./options.ts";
import { ServerProcess } from "./server-process.ts";
import { hostsOf } from "./settings.ts";
import { SingleSignOn, type SingleSignOnOptions } from "./sso/single-sign-on.ts";
import { Tickets } from "./tickets.ts";

/** The interval for checking credentials and the process. Neither an expiry nor a Raft snapshot is an event. */
const CHECK_MS = 500;
const CERTIFICATE_CHECK_MS = 30_000;
const RESTART = { firstMs: 500, maxMs: 30_000 } as const;
/** A process that ran for this long resets the delay. */
const STABLE_MS = 60_000;
const LINK_WAIT_MS = 15_000;

export interface TeamDashboardOptions extends Pick<SingleSignOnOptions, "https" | "signIns"> {
  readonly settings: Settings;
  readonly files: DashboardOptions["files"];
  readonly route: Pick<GroupManager["dashboardRoute"], "identity">;
  readonly directory: Pick<GroupManager["users"], "authenticate" | "browserIdentity" | "find" | "ssoProvider">;
  readonly users: Pick<UserAdmission, "accept" | "authenticate">;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

/** Tickets end with the process, as its sessions do. */
interface Run {
  readonly server: ServerProcess;
  readonly tickets: Tickets;
  readonly sso: SingleSignOn;
  certificate: Certificate | undefined;
}

export class TeamDashboard {
  readonly #options: TeamDashboardOptions;
  readonly #settings: Settings;
  #ready = Promise.withResolvers<Run>();
  #server: ServerProcess | undefined;
  #problem = "it is starting";
  #certificateProblem = "";

  constructor(options: TeamDashboardOptions) {
    this.#options = options;
    this.#settings = options.settings;
  }

  /** Rejects only when the signal aborts, or for a bug. */
  async run(signal: AbortSignal): Promise<never> {
    const { clock, logger, random } = this.#options;
    const backoff = new Backoff({ ...RESTART, random });
    for (;;) {
      const startedMs = clock.monotonicMs();
      await this.#serve(signal).catch((error: unknown) => {
        if (signal.aborted || error instanceof AssertionError) throw error;
        this.#problem = errorText(error);
        logger.error("the dashboard failed and will be restarted", { error: this.#problem });
      });
      if (clock.monotonicMs() - startedMs >= STABLE_MS) backoff.reset();
      await clock.sleep(backoff.nextMs(), signal);
    }
  }

  /** `caller` must have been authenticated. Waits for a process that is starting. Throws Unavailable. */
  async link(caller: UserCaller, parent: AbortSignal): Promise<CreateDashboardLinkResponse> {
    const { clock, files } = this.#options;
    const deadline = { clock, ms: LINK_WAIT_MS, what: "starting the dashboard", parent };
    const run = await withDeadline(deadline, (signal) => abortable(this.#ready.promise, signal)).catch(
      (cause: unknown) => {
        throw new SwarmError(
          "Unavailable",
          `the dashboard on ${this.#settings.cluster} is not running: ${this.#problem}`,
          { cause },
        );
      },
    );
    await this.#renew(run);
    const url = await run.server.request({ type: "link", ticket: run.tickets.issue(caller), user: caller.name });
    const { entry, origins } = this.#settings;
    if (!url.startsWith(`${entry}#`)) throw new SwarmError("Internal", "the dashboard returned a link to another site");
    return { url, usesUserCa: files === undefined && origins.includes(new URL(entry).origin) };
  }

  /** Passes on a router's connection, whose TLS handshake has not been answered. */
  acceptRouter(socket: Socket): void {
    const hello = (socket.read(socket.readableLength) as Buffer | null)?.toString("base64") ?? "";
    if (this.#server === undefined) socket.destroy();
    else this.#server.acceptRouter(socket, hello);
  }

  /** Runs one process until it fails. */
  async #serve(parent: AbortSignal): Promise<void> {
    const { clock, directory, logger, route, users } = this.#options;
    const settings = this.#settings;
    let certificate: Certificate | undefined;
    // There is no user CA before the first user, and then nobody can sign in either.
    while (settings.listen !== undefined && (certificate = await this.#certificate()) === undefined)
      await clock.sleep(CHECK_MS, parent);
    const own = settings.routeOrigins.length === 0 ? undefined : await route.identity();
    const routerTls = own && { cert: own.certPem, key: own.keyPem, ca: own.caPem };
    parent.throwIfAborted();
    const tickets = new Tickets({ clock, find: (keyHash) => directory.find(keyHash) });
    const connector = new Connector(users, tickets);
    const server: ServerProcess = new ServerProcess({
      clock,
      logger,
      onConnect: (request) => void connector.answer(server, request),
      onSso: (request) => sso.answer(request),
      onSignOut: (ticket) => sso.signOut(ticket),
    });
    const link = (ticket: string): Promise<string> =>
      server.request({ type: "link", ticket, user: tickets.callerOf(ticket).name });
    const sso = new SingleSignOn({ ...this.#options, tickets, link, signal: server.signal });
    const stop = (): void => server.kill("the dashboard was stopped");
    parent.addEventListener("abort", stop, { once: true });
    try {
      await server.start({ type: "start", settings, tls: certificate, routerTls });
      this.#server = server;
      logger.info("serving the dashboard", { url: new URL(settings.entry).origin });
      await this.#watch({ server, tickets, sso, certificate });
      server.signal.throwIfAborted();
    } finally {
      this.#server = undefined;
      parent.removeEventListener("abort", stop);
      stop();
    }
  }

  async #watch(run: Run): Promise<void> {
    const { server, sso, tickets } = run;
    const group = new Group(server.signal);
    const every = (ms: number, action: () => unknown): void =>
      group.spawn(async (signal) => {
        for (;;) {
          await this.#options.clock.sleep(ms, signal);
          await action();
        }
      });
    every(CHECK_MS, () => {
      for (const ended of tickets.sweep()) {
        server.send({ type: "revoke", ...ended });
        sso.signOut(ended.ticket);
      }
    });
    every(10 * CHECK_MS, () => server.request({ type: "ping" }));
    every(CERTIFICATE_CHECK_MS, () => this.#renew(run));
    this.#ready.resolve(run);
    await group.join().finally(() => (this.#ready = Promise.withResolvers()));
  }

  /** The process keeps its certificate while there is no valid new one, as between the writes of the two files. */
  async #renew(run: Run): Promise<void> {
    const { logger } = this.#options;
    try {
      const tls = await this.#certificate();
      this.#certificateProblem = "";
      if (tls === undefined || tls.cert === run.certificate?.cert) return;
      run.certificate = tls;
      run.server.send({ type: "certificate", tls });
      logger.info("replaced the dashboard's certificate");
    } catch (error) {
      if (!isSwarmError(error)) throw error;
      if (error.message !== this.#certificateProblem)
        logger.warn("failed to reload the dashboard's certificate", { error: error.message });
      this.#certificateProblem = error.message;
    }
  }

  async #certificate(): Promise<Certificate | undefined> {
    const { directory, files } = this.#options;
    if (this.#settings.listen === undefined) return undefined;
    if (files !== undefined) return readCertificate(files);
    const identity = await directory.browserIdentity(hostsOf(this.#settings));
    return identity && { cert: identity.certPem, key: identity.keyPem };
  }
}
