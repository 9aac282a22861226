// Takes one host's ACME order from whatever state it is in to a stored certificate.
// Invariant: an order is finalized only with the key that was committed together with its URL, and is dropped only once
// the CA reports an error or it has failed for over an hour. A CA issues one certificate per order, so a new leader
// resumes and never obtains a second one.

import type { CertificateOrder } from "../../../proto/gen/certificates.ts";
import { withCause } from "../../../proto/model/users/hidden.ts";
import { newKeyPem } from "../../mechanisms/ca/route-authority.ts";
import type { RouterReports } from "../../mechanisms/routing/reports.ts";
import type { Accounts, OpenAccount } from "./account.ts";
import { AcmeError, type AcmeChallenge, type AcmeOrder, type AcmeProblem, type AcmeSession } from "./acme.ts";
import { covers, readBundle } from "../../mechanisms/routing/certificates/bundle.ts";
import { type DnsDeps, checkDns, validationAdvice } from "./dns-check.ts";
import { type PublishDeps, publishRecord } from "./dns/publish.ts";
import { AttemptFailed, type Job, Superseded } from "./job.ts";
import { NO_ORDER, currentOrigin } from "../../mechanisms/routing/certificates/origin.ts";

export interface OrderDeps extends DnsDeps, PublishDeps {
  readonly accounts: Accounts;
  readonly routers: Pick<RouterReports, "routerIds" | "untilCertificateServed">;
}

const POLL_MS = { first: 250, max: 10_000, retryAfterMax: 60_000 };
/** After this long, other hosts get their turn, and a later attempt resumes the order. */
const ATTEMPT_MS = 120_000;
/** Attempts that wait for every router. Later ones go ahead if any serves the challenge. */
const PATIENT_ATTEMPTS = 2;

export async function runOrder(deps: OrderDeps, job: Job): Promise<void> {
  const { clock } = deps;
  if (job.current().order === undefined && job.dns === undefined) await checkDns(deps, job, job.current());
  const account = await deps.accounts.open(job);
  const { session } = account;
  const { order: stored, origin, renewAtMs } = job.current();
  // The directory was changed and changed back, so the chain needs no replacement after all.
  if (stored !== undefined && stored.issuerId !== account.issuerId && renewAtMs > clock.now())
    if (origin === currentOrigin(deps.store.view(), job.source))
      return job.commit(() => ({ ...NO_ORDER, failure: undefined }));
  const { keyPem, ...begun } =
    stored?.issuerId === account.issuerId ? await resume(session, stored) : await begin(deps, job, account);
  let { order } = begun;
  let isAnswered = false;
  let untilMs = clock.monotonicMs() + ATTEMPT_MS;
  for (let polls = 0; order.status !== "valid"; polls += 1) {
    job.checkUsed();
    if (!["pending", "ready", "processing"].includes(order.status)) throw await whyInvalid(deps, job, session, order);
    if (order.status === "ready") order = await session.finalize(order, { host: job.host, keyPem });
    else if (order.status === "pending" && !isAnswered) {
      await answerChallenge(deps, job, session, order);
      isAnswered = true;
      untilMs = clock.monotonicMs() + ATTEMPT_MS;
    }
    if (order.status === "valid") break;
    const isLast = clock.monotonicMs() > untilMs || order.retryAfterMs > POLL_MS.retryAfterMax;
    if (order.status === "pending" && (polls > 0 || isLast)) {
      // A CA may record an error and leave the challenge open for hours (RFC 8555, section 8.2).
      const { problem, status } = await challengeOf(job, session, order);
      if (problem !== undefined && status !== "valid") throw await validationFailure(deps, job, problem);
    }
    if (isLast) throw new AcmeError("the CA has not finished the order yet", { retryAfterMs: order.retryAfterMs });
    await clock.sleep(Math.max(order.retryAfterMs, Math.min(POLL_MS.max, POLL_MS.first * 2 ** polls)), job.signal);
    order = await session.getOrder(order.url);
  }
  return storeChain(deps, job, { chain: await session.download(order), key: keyPem });
}

interface Begun {
  readonly order: AcmeOrder;
  readonly keyPem: string;
}

async function begin({ clock, store }: OrderDeps, job: Job, { issuerId, session }: OpenAccount): Promise<Begun> {
  const { chainPem, host, origin } = job.current();
  const replacesPem = origin === currentOrigin(store.view(), job.source) ? chainPem : undefined;
  const order = await session.createOrder({ host, replacesPem }).catch((error: unknown) => {
    // The CA may reject `replaces`: an order that a former leader did not commit may already have claimed the
    // replacement, or the account is new. The order is then created without it.
    if (replacesPem === undefined || !isFinal(error)) throw error;
    return session.createOrder({ host });
  });
  const keyPem = newKeyPem();
  await job.commit(() => ({ ...NO_ORDER, order: { issuerId, url: order.url, keyPem, createdAtMs: clock.now() } }));
  return { order, keyPem };
}

async function resume(session: AcmeSession, { keyPem, url }: CertificateOrder): Promise<Begun> {
  try {
    return { order: await session.getOrder(url), keyPem };
  } catch (error) {
    if (!isFinal(error) || error.type === "accountDoesNotExist") throw error;
    throw new AttemptFailed(error.message, { kind: "transient", endsOrder: true });
  }
}

/** Whether the CA would reject the same request again. */
export function isFinal(error: unknown): error is AcmeError {
  if (!(error instanceof AcmeError) || ["badNonce", "rateLimited", "orderNotReady"].includes(error.type)) return false;
  return error.status >= 400 && error.status < 500 && ![408, 429].includes(error.status);
}

function challengeOf({ dns }: Job, session: AcmeSession, order: AcmeOrder): Promise<AcmeChallenge> {
  return session.getChallenge(order, dns === undefined ? "http-01" : "dns-01");
}

async function answerChallenge(deps: OrderDeps, job: Job, session: AcmeSession, order: AcmeOrder): Promise<void> {
  const challenge = await challengeOf(job, session, order);
  if (challenge.status !== "pending") return;
  if (job.dns === undefined) await serveOnRouters(deps, job, challenge);
  else await publishRecord(deps, job, { dns: job.dns, orderUrl: order.url, value: challenge.response });
  await session.validate(challenge);
}

async function serveOnRouters(deps: OrderDeps, job: Job, challenge: AcmeChallenge): Promise<void> {
  const { response: challengeResponse, token: challengeToken } = challenge;
  if (job.current().challengeToken !== challengeToken) await job.commit(() => ({ challengeToken, challengeResponse }));
  const behind = await deps.routers.untilCertificateServed(job.id, job.signal);
  const { failure, unusedSinceMs } = job.current();
  if (unusedSinceMs > 0) throw new Superseded();
  const isServed = deps.routers.routerIds().some((id) => !behind.includes(id));
  if (!isServed || (behind.length > 0 && (failure?.count ?? 0) < PATIENT_ATTEMPTS)) {
    const who = isServed ? "not every router serves" : "no router serves";
    throw new AttemptFailed(`${who} the CA's challenge: see \`tsswarm route ls\``, { kind: "transient" });
  }
}

async function whyInvalid(deps: OrderDeps, job: Job, session: AcmeSession, order: AcmeOrder): Promise<AttemptFailed> {
  const challenge = await challengeOf(job, session, order).catch((error: unknown) => {
    // The order has ended either way, and this only adds a reason.
    if (!(error instanceof AcmeError)) throw error;
  });
  if (challenge?.problem !== undefined) return validationFailure(deps, job, challenge.problem);
  const message = withCause("the CA ended the order", order.problem?.detail ?? "it has expired or was canceled");
  return new AttemptFailed(message, { kind: "rejected", endsOrder: true });
}

async function validationFailure(deps: OrderDeps, job: Job, problem: AcmeProblem): Promise<AttemptFailed> {
  const message = withCause(`${await validationAdvice(deps, job, problem)}; the CA reports`, problem.detail);
  return new AttemptFailed(message, { kind: "rejected", endsOrder: true });
}

async function storeChain({ clock }: OrderDeps, job: Job, pem: Parameters<typeof readBundle>[0]): Promise<void> {
  const bundle = readBundle(pem);
  const unusable = (reason: string, endsOrder: boolean): AttemptFailed =>
    new AttemptFailed(withCause("the CA's certificate cannot be used", reason), { kind: "rejected", endsOrder });
  if (bundle.kind !== "bundle") throw unusable(bundle.reason, bundle.kind === "mismatch");
  if (!covers(bundle.leaf, job.host)) throw unusable(`it does not cover ${job.host}`, true);
  if (bundle.expiresAtMs <= clock.now()) throw unusable("it has expired; check the leader's clock", true);
  await job.commitChain(bundle, { checksRenewal: true });
}
