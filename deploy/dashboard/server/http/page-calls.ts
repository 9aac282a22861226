// Runs the views and streams of one page, with limits on their number, their input and their unacknowledged output.

import type { Clock } from "../../../../proto/base/clock.ts";
import { SwarmError } from "../../../../proto/base/errors.ts";
import { Notifier } from "../../../../proto/base/notifier.ts";
import type { PageMessage, ServerMessage, ViewState } from "../../api/protocol.ts";
import { failureOf } from "../failure.ts";
import type { AccountCalls } from "../sessions.ts";
import { encodePatch } from "./messages.ts";
import { TokenBucket } from "./token-bucket.ts";

export const CALL_LIMITS = {
  calls: 64,
  rate: { burst: 256, perSecond: 32 },
  /** The requests of all open calls, and the input that they have not read. */
  heldBytes: 8_388_608,
  /** Unacknowledged messages of one call. */
  window: { view: 2, stream: 16 },
} as const;
/** Counted for each input, so that many small ones also reach the limit. */
const INPUT_OVERHEAD_BYTES = 256;

export interface Output {
  readonly send: (json: string) => void;
  /** While this holds, all calls pause. Call `resume` when it may have changed. */
  readonly isCongested: () => boolean;
}

type Request = Extract<PageMessage, { readonly name: string }>;

interface Call {
  readonly id: number;
  readonly stop: AbortController;
  readonly input: { readonly value: unknown; readonly sizeBytes: number }[];
  readonly hasInput: Notifier;
  readonly maySend: Notifier;
  heldBytes: number;
  unacknowledged: number;
}

const exhausted = (message: string): SwarmError => new SwarmError("ResourceExhausted", message);

export class PageCalls {
  readonly #account: AccountCalls;
  readonly #output: Output;
  readonly #rate: TokenBucket;
  readonly #calls = new Map<number, Call>();

  constructor(account: AccountCalls, output: Output, clock: Clock) {
    this.#account = account;
    this.#output = output;
    this.#rate = new TokenBucket(clock, CALL_LIMITS.rate);
  }

  /** Returns false if the message violates the protocol. */
  receive(message: Extract<PageMessage, { readonly id: number }>, sizeBytes: number): boolean {
    const call = this.#calls.get(message.id);
    if (message.type === "view" || message.type === "stream") {
      if (call === undefined) this.#open(message, sizeBytes);
      return call === undefined;
    }
    // The call may have ended while the message was on its way.
    if (call === undefined) return true;
    if (message.type === "close") this.#remove(call);
    else if (message.type === "input") this.#queue(call, message.value, sizeBytes + INPUT_OVERHEAD_BYTES);
    else {
      call.maySend.raise();
      return --call.unacknowledged >= 0;
    }
    return true;
  }

  resume(): void {
    for (const call of this.#calls.values()) call.maySend.raise();
  }

  close(): void {
    for (const call of this.#calls.values()) this.#remove(call);
  }

  #open(request: Request, sizeBytes: number): void {
    const call: Call = {
      id: request.id,
      stop: new AbortController(),
      input: [],
      hasInput: new Notifier(),
      maySend: new Notifier(),
      heldBytes: sizeBytes,
      unacknowledged: 0,
    };
    this.#calls.set(call.id, call);
    if (this.#calls.size > CALL_LIMITS.calls)
      this.#end(call, exhausted(`the page has ${CALL_LIMITS.calls} open requests: reload it`));
    else if (!this.#rate.take()) this.#end(call, exhausted("the page sends requests too fast: wait and try again"));
    else if (this.#holdsTooMuch()) this.#end(call, exhausted("the page's open requests are too large: reload it"));
    else
      this.#run(call, request).then(
        () => this.#end(call),
        (error: unknown) => this.#end(call, error),
      );
  }

  async #run(call: Call, request: Request): Promise<void> {
    const { id, stop } = call;
    const { name, params } = request;
    if (request.type === "stream") {
      for await (const value of this.#account.stream({ name, params, input: inputOf(call) }, stop.signal))
        await this.#send(call, JSON.stringify({ type: "item", id, value }), CALL_LIMITS.window.stream);
      return;
    }
    let sent: ViewState<unknown> | undefined;
    for await (const next of this.#account.view({ name, params, atMs: request.atMs }, stop.signal)) {
      const patch = encodePatch({ sent, next });
      sent = next;
      if (patch !== undefined)
        await this.#send(call, `{"type":"patch","id":${id},"patch":${patch}}`, CALL_LIMITS.window.view);
    }
  }

  /** Waits after sending and not before, so that a view resumes with its newest state. */
  async #send(call: Call, json: string, window: number): Promise<void> {
    call.stop.signal.throwIfAborted();
    call.unacknowledged += 1;
    this.#output.send(json);
    while (call.unacknowledged >= window || this.#output.isCongested()) await call.maySend.wait(call.stop.signal);
  }

  #queue(call: Call, value: unknown, sizeBytes: number): void {
    call.heldBytes += sizeBytes;
    if (this.#holdsTooMuch()) this.#end(call, exhausted("input arrives faster than it is read: send less at once"));
    else call.input.push({ value, sizeBytes });
    call.hasInput.raise();
  }

  #holdsTooMuch(): boolean {
    return this.#calls.values().reduce((sum, { heldBytes }) => sum + heldBytes, 0) > CALL_LIMITS.heldBytes;
  }

  #end(call: Call, error?: unknown): void {
    if (call.stop.signal.aborted) return;
    this.#remove(call);
    const end: ServerMessage = { type: "end", id: call.id, error: error === undefined ? undefined : failureOf(error) };
    this.#output.send(JSON.stringify(end));
  }

  #remove(call: Call): void {
    this.#calls.delete(call.id);
    call.stop.abort(new SwarmError("Cancelled", "the page closed the request"));
    call.hasInput.raise();
  }
}

/** It finishes with the call and never throws, so a handler may read it in the background. */
async function* inputOf(call: Call): AsyncGenerator {
  const never = new AbortController().signal;
  while (!call.stop.signal.aborted) {
    const next = call.input.shift();
    if (next === undefined) await call.hasInput.wait(never);
    else {
      call.heldBytes -= next.sizeBytes;
      yield next.value;
    }
  }
}
