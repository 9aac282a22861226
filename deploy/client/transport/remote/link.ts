// The HTTP connections to one daemon. They are reused, because each costs a TLS handshake or an ssh process.

import { Agent } from "node:http";
import type { Duplex } from "node:stream";
import { childSignal } from "../../../../proto/base/abort.ts";
import { SwarmError, hasReason } from "../../../../proto/base/errors.ts";
import { because } from "../../../../proto/base/reason.ts";

/** Opens a connection to a daemon's Docker API, which is closed when `signal` aborts. Throws SwarmError. */
export type Dial = (signal: AbortSignal) => Promise<Duplex>;

export class Link extends Agent {
  /** The daemon's name in messages. */
  readonly peer: string;
  /** Aborts when the link is closed. */
  readonly signal: AbortSignal;
  readonly dial: () => Promise<Duplex>;
  readonly close: () => void;

  constructor(peer: string, dial: Dial, parent: AbortSignal) {
    super({ keepAlive: true });
    const lifetime = childSignal(parent);
    this.peer = peer;
    this.signal = lifetime.signal;
    this.dial = () => dial(lifetime.signal);
    this.close = () => {
      lifetime.abort(new SwarmError("Cancelled", `the connection to ${peer} was closed`));
      lifetime.release();
    };
  }

  // Node rejects a socket with unread bytes, so `dial` must resolve right after the TLS handshake, before session
  // tickets can arrive.
  override createConnection(_options: unknown, done?: (error: Error | null, stream: Duplex) => void): undefined {
    this.dial().then(
      (stream) => done?.(null, stream),
      (error: unknown) => done?.(error as Error, undefined as never),
    );
  }

  // The default works only with sockets.
  override keepSocketAlive(): boolean {
    return true;
  }
}

/** Destroys the stream when the signal aborts. */
export function closeOnAbort(stream: Duplex, signal: AbortSignal): void {
  const close = (): void => void stream.destroy();
  // Whoever uses the stream sees the error.
  stream.on("error", () => undefined);
  stream.once("close", () => signal.removeEventListener("abort", close));
  if (signal.aborted) close();
  else signal.addEventListener("abort", close, { once: true });
}

export function unreachable(url: string, why: string, cause?: unknown): SwarmError {
  // Without a leader, managers reject users' new connections.
  const reason = because(hasReason(cause, "no-leader") ? "no-leader" : "cannot-connect");
  return new SwarmError("Unavailable", `Cannot connect to the tsswarm daemon at ${url}: ${why}`, { cause, reason });
}
