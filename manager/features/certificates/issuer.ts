// The leader's loop that obtains and renews certificates from ACME and the internal CA. All progress and backoff are
// stored, so the next leader continues where this one stopped. Without certificates, it has no timer.

import { AssertionError } from "../../../proto/base/assert.ts";
import type { UnixMs } from "../../../proto/base/clock.ts";
import { errorText } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import type { Certificate } from "../../../proto/gen/certificates.ts";
import { RouteConfig_Tls as Tls } from "../../../proto/gen/route-specs.ts";
import { isRehearsal } from "../../../proto/model/recovery.ts";
import { dnsFor } from "../../../proto/model/routes/acme-dns.ts";
import { WorkerLoop } from "../../persistence/store/worker-loop.ts";
import { Accounts } from "./account.ts";
import { AcmeError, type ChallengeType, type OpenAcme } from "./acme.ts";
import { DnsJobRuns } from "./dns/job-runs.ts";
import { nextRemoval, removeRecord } from "./dns/remove.ts";
import { issueInternal } from "./internal.ts";
import { AttemptFailed, Job, Superseded } from "./job.ts";
import { type OrderDeps, isFinal, runOrder } from "./order.ts";
import { NO_ORDER, acmeOf, currentOrigin } from "../../mechanisms/routing/certificates/origin.ts";
import { givesUpOrder, nextCheck, nextFailure, withinWindow } from "../../mechanisms/routing/certificates/schedule.ts";
import { FROM_WILDCARD } from "../../mechanisms/routing/certificates/sharing.ts";

export interface IssuerOptions extends Omit<OrderDeps, "accounts" | "dnsJob"> {
  readonly openAcme: OpenAcme;
  readonly logger: Logger;
}

interface Work {
  readonly certificate: Certificate;
  readonly action: "issue" | "check" | "remove";
  readonly lane: ChallengeType | "internal" | "removal";
  readonly atMs: UnixMs;
}

/** Per lane, so that a slow CA or DNS provider does not delay the other work. */
const JOBS_MAX = 4;
/** Notices a jump of the wall clock, and keeps timers from overflowing. */
const IDLE_MAX_MS = 600_000;
/** A rate limit may be the account's, so no other host starts for up to this long. */
const PAUSE_MAX_MS = 60_000;
const STORE_RETRY_MS = 5_000;
/** Lets the change that superseded an attempt commit before the next one starts. */
const SUPERSEDED_MS = 100;
const MESSAGE_LENGTH_MAX = 600;
const ADVICE: Readonly<Record<string, string>> = {
  externalAccountRequired: "run `tsswarm swarm update --acme-eab-kid ID --acme-eab-key-file FILE`",
  caa: "add a CAA record that allows this CA",
  invalidContact: "run `tsswarm swarm update --acme-email ADDRESS`",
  rejectedIdentifier: "for a private name, add tls=internal or tls=none to the route",
};

export class CertificateIssuer {
  readonly #deps: IssuerOptions & OrderDeps;
  /** Its jobs are keyed by certificate ID. */
  readonly #loop: WorkerLoop;
  #pausedUntilMs = 0;

  constructor(options: IssuerOptions) {
    this.#deps = { ...options, accounts: new Accounts(options), dnsJob: new DnsJobRuns(options) };
    this.#loop = new WorkerLoop(options);
  }

  run(signal: AbortSignal): Promise<void> {
    return this.#loop.run(signal, { kinds: ["certificate", "cluster"], step: () => this.#startDue() });
  }

  #startDue(): void {
    const now = this.#deps.clock.now();
    const work = this.#work();
    const due = work.filter(({ atMs }) => atMs <= now).sort((a, b) => a.atMs - b.atMs);
    for (const { action, certificate, lane } of due) {
      if (this.#loop.jobCount(lane) >= JOBS_MAX) continue;
      this.#loop.start(certificate.id, (stop) => this.#attempt(new Job(this.#deps, certificate, stop), action), lane);
    }
    for (const { atMs } of work) if (atMs > now) this.#loop.wakeWithin(Math.min(IDLE_MAX_MS, atMs - now));
  }

  #work(): readonly Work[] {
    const view = this.#deps.store.view();
    if (view.certificates.count() === 0) return [];
    const sources = acmeOf(view) === undefined || isRehearsal(view) ? [Tls.INTERNAL] : [Tls.INTERNAL, Tls.ACME];
    const origins = new Map<Tls, string>(sources.map((source) => [source, currentOrigin(view, source)]));
    return view.certificates.all().flatMap((certificate): readonly Work[] => {
      const { failure, followsWildcard, host, id, order, origin, renewAtMs, renewalCheckAtMs, source } = certificate;
      if (this.#loop.isRunning(id)) return [];
      const record = isRehearsal(view) ? undefined : nextRemoval(certificate);
      const removal: Work[] = record
        ? [{ certificate, action: "remove", lane: "removal", atMs: record.retryAtMs }]
        : [];
      if (!origins.has(source) || certificate.unusedSinceMs > 0 || followsWildcard === true) return removal;
      // A failure without a retry time lasts until the pass removes it.
      if (failure?.retryAtMs === 0) return removal;
      const isCurrent = origin === origins.get(source) || (origin === FROM_WILDCARD && source === Tls.ACME);
      const issueAtMs = failure?.retryAtMs ?? (isCurrent && order === undefined ? renewAtMs : 0);
      const isCheck = isCurrent && renewalCheckAtMs > 0 && renewalCheckAtMs < Math.min(issueAtMs, renewAtMs);
      const atMs = Math.max(isCheck ? renewalCheckAtMs : issueAtMs, source === Tls.ACME ? this.#pausedUntilMs : 0);
      const lane = source === Tls.INTERNAL ? "internal" : dnsFor(acmeOf(view), host) ? "dns-01" : "http-01";
      return [...removal, { certificate, action: isCheck ? "check" : "issue", lane, atMs }];
    });
  }

  async #attempt(job: Job, action: Work["action"]): Promise<void> {
    const { clock, logger } = this.#deps;
    try {
      if (action === "remove") await removeRecord(this.#deps, job);
      else await (action === "check" ? this.#checkRenewal(job) : this.#issue(job));
    } catch (error) {
      if (error instanceof AssertionError || job.signal.aborted) throw error;
      const isSuperseded = error instanceof Superseded;
      if (!isSuperseded)
        logger.warn("failed to work on a certificate; retrying", { host: job.host, error: errorText(error) });
      await clock.sleep(isSuperseded ? SUPERSEDED_MS : STORE_RETRY_MS, job.signal);
    }
  }

  async #issue(job: Job): Promise<void> {
    try {
      await (job.source === Tls.ACME ? runOrder(this.#deps, job) : issueInternal(this.#deps, job));
      this.#deps.logger.info("obtained a certificate", { host: job.host });
    } catch (error) {
      if (error instanceof Superseded || error instanceof AssertionError || job.signal.aborted) throw error;
      const isExpected = error instanceof AcmeError || error instanceof AttemptFailed;
      await this.#recordFailure(job, isExpected ? error : new AttemptFailed(errorText(error), { kind: "transient" }));
    }
  }

  async #recordFailure(job: Job, error: AcmeError | AttemptFailed): Promise<void> {
    const { accounts, clock, logger, random } = this.#deps;
    const { retryAfterMs = 0, status = 0, type = "" } = error instanceof AcmeError ? error : {};
    const isLimited = type === "rateLimited" || status === 429;
    const isForgotten = type === "accountDoesNotExist";
    // RFC 8555 has no error type for a deactivated account, so this matches the CA's text. An account that the CA has
    // revoked does not match, and is not replaced.
    const isDeactivated = type === "unauthorized" && /account .*deactivated/i.test(error.message);
    // Let's Encrypt reports its own overload as a rate limit with status 503.
    const isRejected = (isLimited && status !== 503) || (isFinal(error) && !isForgotten);
    const kind = error instanceof AttemptFailed ? error.kind : isRejected ? "rejected" : "transient";
    const endsOrder = isForgotten || (error instanceof AttemptFailed && error.endsOrder);
    const reason = sanitizeLine(error.message).slice(0, MESSAGE_LENGTH_MAX).toWellFormed();
    const message = Object.hasOwn(ADVICE, type) ? `${reason}; ${ADVICE[type]}` : reason;
    const time = { now: clock.now(), draw: random.float() };
    job.current();
    if (isLimited) this.#pausedUntilMs = time.now + Math.min(PAUSE_MAX_MS, retryAfterMs);
    if (isForgotten) await accounts.forget();
    if (isDeactivated) await accounts.discard(job);
    await job.commit((stored) => ({
      ...(endsOrder || givesUpOrder(stored, time.now) ? NO_ORDER : {}),
      failure: { ...nextFailure(stored, { kind, retryAfterMs }, time), message, settings: job.settings },
    }));
    logger.warn("failed to obtain a certificate", { host: job.host, error: message });
  }

  async #checkRenewal(job: Job): Promise<void> {
    const { accounts, clock, logger, random } = this.#deps;
    try {
      const { session } = await accounts.open(job);
      const window = await session.renewalWindow(job.current().chainPem);
      const time = { now: clock.now(), draw: random.float() };
      await job.commit((stored) => (window ? withinWindow(stored, window, time) : { renewalCheckAtMs: 0 }));
    } catch (error) {
      if (!(error instanceof AcmeError || error instanceof AttemptFailed) || job.signal.aborted) throw error;
      // The certificate is still renewed at its stored time.
      logger.warn("failed to read renewal information", { host: job.host, error: sanitizeLine(error.message) });
      const retryAfterMs = error instanceof AcmeError ? error.retryAfterMs : 0;
      await job.commit(() => ({ renewalCheckAtMs: nextCheck(clock.now(), retryAfterMs) }));
    }
  }
}
