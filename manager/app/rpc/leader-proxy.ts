// Makes a leader-only service available on every manager by forwarding calls to the leader on the caller's behalf. A
// call that certainly changed nothing is retried while a new leader is found. Any other failure is reported.

import { childSignal } from "../../../proto/base/abort.ts";
import { SwarmError, errorText, isSwarmError, rewrap } from "../../../proto/base/errors.ts";
import { because } from "../../../proto/base/reason.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { onEachRequest } from "../../../proto/rpc/each-request.ts";
import { LONG_TIMEOUT_MS, UNARY_TIMEOUT_MS } from "../../../proto/rpc/limits.ts";
import type { CallOptions, Client, Handlers, Service } from "../../../proto/rpc/methods.ts";
import type { KnownLeader, LeaderLocator } from "../leader/locator.ts";
import type { LeaderServices } from "../leader/services.ts";
import { leaderLostError } from "../../persistence/replication/no-leader.ts";
import type { ManagerLink, Peers } from "../../mechanisms/peers/peers.ts";
import type { Member } from "../../persistence/replication/membership.ts";
import { isNotApplied, notAppliedError } from "../../persistence/store/not-applied.ts";

export interface LeaderProxyOptions<S extends Service> {
  readonly service: S;
  readonly leadership: LeaderLocator;
  readonly peers: Peers;
  readonly local: (leading: LeaderServices) => Handlers<S>;
  /** Throws if the caller is not authorized. Runs before the leader's handler. */
  readonly admit: (context: CallContext) => void;
  /**
   * Calls the listener when the result of `admit` may have changed, so that streams of callers who lost access end.
   * Returns a function that unsubscribes.
   */
  readonly onRoles: (listener: () => void) => () => void;
  /** Throws if the leader is too old to understand the request. */
  readonly checkPassed?: (call: { readonly name: string; readonly request: unknown }, leader: Member) => void;
  /** Matches the names of the unary calls that may take as long as their caller waits. */
  readonly slow?: RegExp;
  /** Idempotent calls. */
  readonly repeatable: readonly (keyof S)[];
}

/** Timeout for connecting to the leader, after which the leader is looked up again. */
const CONNECT_MS = 1_000;
/** How long to keep waiting for a response after the called manager has lost leadership. */
const LATE_ANSWER_MS = 1_000;
/** The same for a call that cannot be repeated. A former leader that only stalled can still tell its outcome. */
const LATE_OUTCOME_MS = 5_000;

type Call = (input: unknown, options: CallOptions) => unknown;
type Handler = (input: unknown, context: CallContext) => unknown;

export function leaderProxy<S extends Service>(options: LeaderProxyOptions<S>): Handlers<S> {
  const proxy = new LeaderProxy(options);
  const entries = Object.entries(options.service).map(([name, method]) => [
    name,
    method.requestStream || method.responseStream
      ? (input: unknown, context: CallContext) => proxy.stream(name, input, context)
      : (input: unknown, context: CallContext) => proxy.unary(name, input, context),
  ]);
  return Object.fromEntries(entries) as Handlers<S>;
}

class LeaderProxy<S extends Service> {
  readonly #options: LeaderProxyOptions<S>;

  constructor(options: LeaderProxyOptions<S>) {
    this.#options = options;
  }

  async unary(name: string, request: unknown, context: CallContext): Promise<unknown> {
    const leaderWait = this.#options.leadership.leaderWait();
    for (;;) {
      const found = this.#here(context) ?? (await leaderWait.find(context.signal));
      try {
        if (found.kind === "here") return await this.#handler(name, found.leading)(request, context);
        return await this.#forward(name, { request, context, member: found.member });
      } catch (error) {
        await this.#afterFailure(error, { name, context, leaderWait });
      }
    }
  }

  /**
   * Until its first message a stream is retried like a unary call. After that it ends with the serving leader's term.
   */
  async *stream(name: string, sent: unknown, context: CallContext): AsyncGenerator {
    const hasRequests = this.#options.service[name]?.requestStream === true;
    // Another attempt would miss the requests that this one has taken.
    let isRead = false as boolean;
    const read = (): AsyncIterator<unknown> => {
      isRead = true;
      return (sent as AsyncIterable<unknown>)[Symbol.asyncIterator]();
    };
    const input = hasRequests ? { [Symbol.asyncIterator]: read } : sent;
    const leaderWait = this.#options.leadership.leaderWait();
    for (;;) {
      const found = this.#here(context) ?? (await leaderWait.find(context.signal));
      let begun = false;
      try {
        for await (const message of this.#messages(name, { input, context, found })) {
          begun = true;
          yield message;
        }
        return;
      } catch (error) {
        if (begun || (hasRequests && !isNotApplied(error))) throw error;
        if (isRead) throw leaderLostError(`the leader did not accept the call: ${errorText(error)}`, error);
        await this.#afterFailure(error, { name, context, leaderWait });
      }
    }
  }

  /** A call that another manager forwarded is handled locally or rejected, never forwarded again. */
  #here(context: CallContext): KnownLeader | undefined {
    if (context.forwardedBy === undefined) return undefined;
    const { leading } = this.#options.leadership;
    if (leading !== undefined) return { kind: "here", leading };
    throw new SwarmError("NotLeader", "this manager is not the leader");
  }

  /** Resolves when the call may be retried. Otherwise throws the error for the caller. */
  async #afterFailure(
    error: unknown,
    call: {
      readonly name: string;
      readonly context: CallContext;
      readonly leaderWait: ReturnType<LeaderLocator["leaderWait"]>;
    },
  ): Promise<void> {
    const { context, name, leaderWait } = call;
    const safe = isNotApplied(error) || (this.#isRepeatable(name) && isSwarmError(error, "Unavailable"));
    if (context.signal.aborted || !safe) throw error;
    if (context.forwardedBy !== undefined) throw rewrap(error, error.message, "NotLeader");
    await leaderWait.afterFailure(isSwarmError(error, "NotLeader") ? this.#rejection(error) : error, context.signal);
  }

  /** Builds the error for when retries run out, distinguishing a leader that rejects calls from having no leader. */
  #rejection(error: SwarmError): SwarmError {
    const where = this.#options.leadership.where();
    if (where.kind !== "there") return this.#options.leadership.problem();
    return leaderLostError(`the leader at ${where.member.addr} rejected the call: ${errorText(error)}`, error);
  }

  async #forward(
    name: string,
    call: { readonly request: unknown; readonly context: CallContext; readonly member: Member },
  ): Promise<unknown> {
    const { context, member, request } = call;
    this.#options.checkPassed?.({ name, request }, member);
    const link = await this.#connect(member, context.signal);
    const graceMs = this.#isRepeatable(name) ? LATE_ANSWER_MS : LATE_OUTCOME_MS;
    using leads = this.#options.leadership.whileLeads(member, { parent: context.signal, graceMs });
    try {
      const timeoutMs = this.#options.slow?.test(name) === true ? LONG_TIMEOUT_MS : UNARY_TIMEOUT_MS;
      return await this.#client(name, link)(request, { signal: leads.signal, forwardedFor: context.caller, timeoutMs });
    } catch (error) {
      throw leads.signal.aborted || isLostConnection(error) ? this.#lost(name, { context, error }) : error;
    }
  }

  async *#messages(
    name: string,
    call: { readonly input: unknown; readonly context: CallContext; readonly found: KnownLeader },
  ): AsyncGenerator {
    const { context, found, input } = call;
    if (found.kind === "here") {
      const child = childSignal(context.signal);
      const end = (): void => child.abort(found.leading.signal.reason);
      if (found.leading.signal.aborted) end();
      else found.leading.signal.addEventListener("abort", end, { once: true });
      const unsubscribe = this.#options.onRoles(() => {
        try {
          this.#options.admit(context);
        } catch (error) {
          child.abort(error);
        }
      });
      try {
        const handler = this.#handler(name, found.leading);
        yield* handler(input, { ...context, signal: child.signal }) as AsyncIterable<unknown>;
      } finally {
        unsubscribe();
        found.leading.signal.removeEventListener("abort", end);
        child.release();
      }
      return;
    }
    const link = await this.#connect(found.member, context.signal);
    const { leadership } = this.#options;
    using leads = leadership.whileLeads(found.member, { parent: context.signal, graceMs: LATE_ANSWER_MS });
    try {
      const options = { signal: leads.signal, forwardedFor: context.caller };
      yield* this.#client(name, link)(this.#checked(name, input, found.member), options) as AsyncIterable<unknown>;
    } catch (error) {
      throw !context.signal.aborted && (leads.signal.aborted || isLostConnection(error)) ? streamLost(error) : error;
    }
  }

  /** Wraps a request stream so that each message is checked before it is forwarded. */
  #checked(name: string, input: unknown, leader: Member): unknown {
    const { checkPassed, service } = this.#options;
    if (checkPassed === undefined || service[name]?.requestStream !== true) return input;
    return onEachRequest(input as AsyncIterable<unknown>, (request) => checkPassed({ name, request }, leader));
  }

  /** Waits for a ready connection. A failure up to this point cannot have changed anything. */
  async #connect(member: Member, parent: AbortSignal): Promise<ManagerLink> {
    const link = this.#options.peers.to(member.addr);
    using leads = this.#options.leadership.whileLeads(member, { parent, graceMs: 0 });
    try {
      await link.ready({ timeoutMs: CONNECT_MS, signal: leads.signal });
      return link;
    } catch (error) {
      if (parent.aborted) throw error;
      const advice = this.#options.leadership.isLearner
        ? "; this manager has no vote yet: run the command on another one, or `tsswarm swarm init --force-new-cluster` here if all are permanently lost"
        : "";
      const message = `the leader at ${member.addr} cannot be reached: ${errorText(error)}${advice}`;
      throw notAppliedError(message, { cause: error, reason: because("leader-lost") });
    }
  }

  #lost(name: string, failure: { readonly context: CallContext; readonly error: unknown }): unknown {
    const { context, error } = failure;
    if (context.signal.aborted) return error;
    if (this.#isRepeatable(name))
      return leaderLostError(`the connection to the leader was lost: ${errorText(error)}`, error);
    return new SwarmError(
      "Internal",
      "the change may or may not have been made: the connection to the leader was lost; check before retrying",
      { cause: error },
    );
  }

  #isRepeatable(name: string): boolean {
    return this.#options.repeatable.includes(name);
  }

  #handler(name: string, leading: LeaderServices): Handler {
    const { admit, local } = this.#options;
    const handler = local(leading)[name] as unknown as Handler;
    return (input, context) => {
      admit(context);
      return handler(input, context);
    };
  }

  #client(name: string, link: ManagerLink): Call {
    const client: Client<S> = link.client(this.#options.service);
    return client[name] as unknown as Call;
  }
}

/** Whether the peer never responded, so that the outcome is unknown. Errors that the peer sent have no `cause`. */
function isLostConnection(error: unknown): boolean {
  return isSwarmError(error, "Unavailable", "Cancelled", "Internal") && error.cause !== undefined;
}

function streamLost(cause: unknown): SwarmError {
  return leaderLostError("the manager serving this stream is gone or is no longer the leader; try again", cause);
}
