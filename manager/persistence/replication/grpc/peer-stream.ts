// The outgoing stream to one peer. It reconnects until it is closed, starts with a hello, and sends a frame at least
// every second. If acknowledgements stop, it redials, because a broken connection can take much longer to detect.

import type { Message } from "raft-ts";
import { childSignal } from "../../../../proto/base/abort.ts";
import { Backoff } from "../../../../proto/base/backoff.ts";
import type { Clock } from "../../../../proto/base/clock.ts";
import { SwarmError, errorText, hasReason, isSwarmError, unavailable } from "../../../../proto/base/errors.ts";
import type { Logger } from "../../../../proto/base/log.ts";
import { Notifier } from "../../../../proto/base/notifier.ts";
import type { Random } from "../../../../proto/base/random.ts";
import { type RaftFrame, RaftService } from "../../../../proto/gen/raft.ts";
import { checkSupported } from "../../../../proto/model/supported.ts";
import { createClient } from "../../../../proto/rpc/client.ts";
import type { RpcChannel } from "../../../../proto/rpc/channel.ts";
import { type ReleaseInfo, THIS_RELEASE, releaseInfoOrFirst } from "../../../../proto/model/levels.ts";
import type { Member } from "../membership.ts";
import { Outbox } from "./outbox.ts";
import { messageToWire } from "./raft-wire.ts";

const RETRY_FIRST_MS = 100;
const RETRY_MAX_MS = 2_000;
/** Keepalive interval. */
const IDLE_FRAME_MS = 1_000;
/** How long to delay a frame that would only carry the commit index. */
const BARE_MS = 20;
/** Timeout for the peer's next acknowledgement. */
const ACK_TIMEOUT_MS = 4_000;
const CAUSES_LOGGED_MAX = 16;

export interface PeerStreamOptions {
  readonly peer: Member;
  readonly self: Member & { readonly clusterId: string };
  readonly dial: (addr: string) => RpcChannel;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Called when messages to the peer were lost. */
  readonly onLost: () => void;
  /** Called when the peer reports that this member was removed. */
  readonly onRemoved: () => void;
  /** Called with the version in the peer's first response, before anything else is sent to it. */
  readonly onProgram: (reported: ReleaseInfo | undefined) => void;
}

export class PeerStream {
  readonly peer: Member;
  readonly #options: PeerStreamOptions;
  readonly #outbox: Outbox = new Outbox();
  readonly #queued: Notifier = new Notifier();
  readonly #closing: AbortController = new AbortController();
  /** Carries the messages until the first attempt to connect has succeeded or failed. */
  #previous: PeerStream | undefined;
  #isOpen = false;
  #isDiskFull = false;
  /** The errors that were logged since the stream was last open. */
  readonly #causes: Set<string> = new Set<string>();

  constructor({ previous, ...options }: PeerStreamOptions & { readonly previous: PeerStream | undefined }) {
    this.#previous = previous;
    this.#options = options;
    this.peer = options.peer;
    void this.#run();
  }

  get isDiskFull(): boolean {
    return this.#isOpen && this.#isDiskFull;
  }

  /** Returns false if the message was dropped. */
  send(message: Message): boolean {
    if (this.#previous !== undefined) return this.#previous.send(message);
    if (!this.#isOpen || !this.#outbox.add(message)) return false;
    this.#queued.raise();
    return true;
  }

  close(): void {
    this.#closing.abort(new SwarmError("Cancelled", "the stream was closed"));
  }

  #closePrevious(): void {
    this.#previous?.close();
    this.#previous = undefined;
  }

  async #run(): Promise<void> {
    const { clock, random } = this.#options;
    const backoff = new Backoff({ firstMs: RETRY_FIRST_MS, maxMs: RETRY_MAX_MS, random });
    const { signal } = this.#closing;
    while (!signal.aborted) {
      const [ended] = await Promise.allSettled([this.#open(signal, () => backoff.reset())]);
      this.#closePrevious();
      this.#isOpen = false;
      this.#outbox.clear();
      const error: unknown = ended.status === "rejected" ? ended.reason : undefined;
      if (error === signal.reason) return;
      this.#options.onLost();
      if (isSwarmError(error, "PermissionDenied") && hasReason(error, "manager-removed")) this.#options.onRemoved();
      this.#logOnce(errorText(error));
      await Promise.allSettled([clock.sleep(backoff.nextMs(), signal)]);
    }
  }

  /**
   * The first error is usually a dropped connection. A later one says why the peer stays away, as when it is locked.
   */
  #logOnce(error: string): void {
    if (this.#causes.has(error) || this.#causes.size === CAUSES_LOGGED_MAX) return;
    this.#causes.add(error);
    this.#options.logger.warn("no connection to a manager", { peer: this.peer.addr, error });
  }

  async #open(signal: AbortSignal, onOpen: () => void): Promise<void> {
    const { clock, dial, logger } = this.#options;
    const exchange = childSignal(signal);
    let channel: RpcChannel | undefined;
    let disarm = (): void => undefined;
    const expectAck = (): void => {
      disarm();
      const silent = unavailable(`${this.peer.addr} has not responded for ${ACK_TIMEOUT_MS / 1_000} s`);
      disarm = clock.after(ACK_TIMEOUT_MS, () => exchange.abort(silent));
    };
    try {
      channel = dial(this.peer.addr);
      expectAck();
      const acks = createClient(RaftService, channel).messages(this.#frames(exchange.signal), {
        signal: exchange.signal,
      });
      for await (const { isDiskFull, program } of acks) {
        expectAck();
        this.#isDiskFull = isDiskFull;
        if (this.#isOpen) continue;
        this.#options.onProgram(program);
        checkSupported(`the manager at ${this.peer.addr}`, releaseInfoOrFirst(program));
        this.#closePrevious();
        this.#isOpen = true;
        if (this.#causes.size > 0) logger.info("connected to a manager", { peer: this.peer.addr });
        this.#causes.clear();
        onOpen();
      }
      throw unavailable(`${this.peer.addr} ended the stream`);
    } catch (error) {
      throw exchange.signal.aborted ? exchange.signal.reason : error;
    } finally {
      disarm();
      exchange.abort();
      exchange.release();
      channel?.close();
    }
  }

  async *#frames(signal: AbortSignal): AsyncGenerator<RaftFrame, void, undefined> {
    const { raftId, addr, clusterId } = this.#options.self;
    yield { part: { $case: "hello", value: { raftId, addr, clusterId, to: this.peer.raftId, program: THIS_RELEASE } } };
    for (;;) {
      if (this.#outbox.isEmpty) await this.#untilQueued(IDLE_FRAME_MS, signal);
      if (this.#outbox.canWait) await this.#untilQueued(BARE_MS, signal);
      const messages = this.#outbox.take().flatMap((each) => messageToWire(each) ?? []);
      yield { part: { $case: "messages", value: { messages } } };
    }
  }

  /** Resolves when a message is queued or after `ms`. */
  async #untilQueued(ms: number, signal: AbortSignal): Promise<void> {
    const cancel = this.#options.clock.after(ms, () => this.#queued.raise());
    try {
      await this.#queued.wait(signal);
    } finally {
      cancel();
    }
  }
}
