// Keeps the dashboard's process running while this node is a manager, supplies its certificate, and issues sign-in links.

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
import { hostsOf, settingsOf } from "./settings.ts";
import { Tickets } from "./tickets.ts";

/** The interval for checking credentials and the process. Neither an expiry nor a Raft snapshot is an event. */
const CHECK_MS = 500;
const CERTIFICATE_CHECK_MS = 30_000;
const RESTART = { firstMs: 500, maxMs: 30_000 } as const;
/** A process that ran for this long resets the delay. */
const STABLE_MS = 60_000;
const LINK_WAIT_MS = 15_000;

export interface TeamDashboardOptions {
  readonly flags: DashboardOptions;
  readonly ownHosts: readonly string[];
  readonly directory: Pick<GroupManager["users"], "browserIdentity" | "find">;
  readonly users: Pick<UserAdmission, "accept" | "authenticate">;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

/** Tickets end with the process, as its sessions do. */
interface Run {
  readonly server: ServerProcess;
  readonly tickets: Tickets;
  certificate: Certificate;
}

export class TeamDashboard {
  readonly #options: TeamDashboardOptions;
  readonly #settings: Settings;
  #ready = Promise.withResolvers<Run>();
  #problem = "it is starting";
  #certificateProblem = "";

  constructor(options: TeamDashboardOptions) {
    this.#options = options;
    this.#settings = settingsOf(options.flags, options.ownHosts);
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
    const { clock, flags } = this.#options;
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
    const url = await run.server.request({ type: "link", ticket: run.tickets.issue(caller) });
    if (!url.startsWith(`${this.#settings.origins[0]}/`))
      throw new SwarmError("Internal", "the dashboard returned a link to another site");
    return { url, usesUserCa: flags.files === undefined };
  }

  /** Runs one process until it fails. */
  async #serve(parent: AbortSignal): Promise<void> {
    const { clock, directory, logger, users } = this.#options;
    let certificate: Certificate | undefined;
    // There is no user CA before the first user, and then nobody can sign in either.
    while ((certificate = await this.#certificate()) === undefined) await clock.sleep(CHECK_MS, parent);
    parent.throwIfAborted();
    const tickets = new Tickets({ clock, find: (keyHash) => directory.find(keyHash) });
    const connector = new Connector(users, tickets);
    const server: ServerProcess = new ServerProcess({
      clock,
      logger,
      onConnect: (request) => void connector.answer(server, request),
    });
    const stop = (): void => server.kill("the dashboard was stopped");
    parent.addEventListener("abort", stop, { once: true });
    try {
      await server.start({ type: "start", settings: this.#settings, tls: certificate });
      logger.info("serving the dashboard", { url: this.#settings.origins[0] ?? "" });
      await this.#watch({ server, tickets, certificate });
      server.signal.throwIfAborted();
    } finally {
      parent.removeEventListener("abort", stop);
      stop();
    }
  }

  async #watch(run: Run): Promise<void> {
    const { server, tickets } = run;
    const group = new Group(server.signal);
    const every = (ms: number, action: () => unknown): void =>
      group.spawn(async (signal) => {
        for (;;) {
          await this.#options.clock.sleep(ms, signal);
          await action();
        }
      });
    every(CHECK_MS, () => tickets.sweep().forEach((ended) => server.send({ type: "revoke", ...ended })));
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
      if (tls === undefined || tls.cert === run.certificate.cert) return;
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
    const { directory, flags } = this.#options;
    if (flags.files !== undefined) return readCertificate(flags.files);
    const identity = await directory.browserIdentity(hostsOf(this.#settings));
    return identity && { cert: identity.certPem, key: identity.keyPem };
  }
}
