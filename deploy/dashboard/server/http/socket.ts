// Serves one page's WebSocket: signs it in, limits what it sends, and notices when it is gone.

import type { Duplex } from "node:stream";
import type { WebSocket } from "ws";
import type { Clock } from "../../../../proto/base/clock.ts";
import { HEARTBEAT_MS, type PageMessage, type ServerMessage } from "../../api/protocol.ts";
import type { Session, Sessions } from "../sessions.ts";
import { parseMessage } from "./messages.ts";
import { PageCalls } from "./page-calls.ts";
import { TokenBucket } from "./token-bucket.ts";

export const SOCKET_LIMITS = {
  helloMs: 10_000,
  bytesBeforeSignIn: 4_096,
  /** Reading pauses above this rate. */
  receivedBytes: { burst: 16_777_216, perSecond: 1_048_576 },
  missedHeartbeats: 2,
  /** With this much unsent output, calls pause. */
  congestedBytes: 1_048_576,
  /** With this much, the connection is closed. */
  unsentBytes: 33_554_432,
} as const;
const POLICY_VIOLATION = 1008;
const CLOSE_TIMEOUT_MS = 2_000;

export interface PageSocketOptions {
  readonly socket: WebSocket;
  /** The connection below the WebSocket. */
  readonly transport: Duplex;
  readonly sessions: Sessions;
  readonly clock: Clock;
  readonly script: string;
  readonly onSignIn: () => void;
}

export class PageSocket {
  readonly #options: PageSocketOptions;
  readonly #received: TokenBucket;
  readonly #timers = new Map<string, () => void>();
  #user: { readonly session: Session; readonly calls: PageCalls } | undefined;
  #anonymousBytes = 0;
  #missedHeartbeats = 0;

  constructor(options: PageSocketOptions) {
    this.#options = options;
    this.#received = new TokenBucket(options.clock, SOCKET_LIMITS.receivedBytes);
  }

  start(): void {
    const { socket, transport } = this.#options;
    // After a protocol error, ws sends the close frame itself.
    socket.on("error", () => this.#close());
    socket.on("close", () => this.#release());
    socket.on("message", (data: Buffer, isBinary) => {
      if (socket.readyState !== socket.OPEN) return;
      const message = isBinary ? undefined : parseMessage(data.toString());
      if (message === undefined || !this.#receive(message, data.length))
        this.#close(POLICY_VIOLATION, "invalid message");
    });
    transport.on("data", (chunk: Buffer) => this.#count(chunk.length));
    this.#after("hello", SOCKET_LIMITS.helloMs, () => this.#close(POLICY_VIOLATION, "no sign-in"));
  }

  /** Counts bytes and not messages, because ws buffers a message until it is complete. */
  #count(sizeBytes: number): void {
    const { socket } = this.#options;
    this.#missedHeartbeats = 0;
    if (this.#user === undefined && (this.#anonymousBytes += sizeBytes) > SOCKET_LIMITS.bytesBeforeSignIn) {
      socket.terminate();
      return;
    }
    const waitMs = this.#received.borrowMs(sizeBytes);
    if (waitMs === 0) return;
    socket.pause();
    this.#after("resume", waitMs, () => socket.resume());
  }

  /** Returns false if the message violates the protocol. */
  #receive(message: PageMessage, sizeBytes: number): boolean {
    const { sessions } = this.#options;
    if (this.#user !== undefined) {
      if ("id" in message) return this.#user.calls.receive(message, sizeBytes);
      if (message.type !== "sign-out") return false;
      sessions.end(this.#user.session, "you signed out");
    } else if (message.type === "challenge") this.#send({ type: "proof", proof: sessions.prove(message) });
    else if (message.type === "hello") this.#signIn(message);
    else return false;
    return true;
  }

  #signIn(hello: Extract<PageMessage, { readonly type: "hello" }>): void {
    const { clock, onSignIn, script, sessions, socket } = this.#options;
    const result = sessions.signIn(hello);
    if (result.type !== "welcome") {
      this.#send(result);
      this.#close();
      return;
    }
    const { session, token } = result;
    const output = {
      send: (json: string) => this.#write(json),
      isCongested: () => socket.bufferedAmount > SOCKET_LIMITS.congestedBytes,
    };
    this.#user = { session, calls: new PageCalls(session.account, output, clock) };
    session.pages.add(this.#signOut);
    this.#timers.get("hello")?.();
    onSignIn();
    this.#send({ type: "welcome", session: token, user: session.user, script });
    this.#after("heartbeat", HEARTBEAT_MS, () => this.#heartbeat(session));
  }

  readonly #signOut = (reason: string): void => {
    this.#send({ type: "signed-out", reason });
    this.#close();
  };

  /** Browsers answer pings without the page's script, so a throttled background tab stays connected. */
  #heartbeat(session: Session): void {
    const { sessions, socket } = this.#options;
    if (this.#missedHeartbeats++ >= SOCKET_LIMITS.missedHeartbeats) {
      socket.terminate();
      return;
    }
    this.#after("heartbeat", HEARTBEAT_MS, () => this.#heartbeat(session));
    socket.ping();
    this.#send({ type: "heartbeat" });
    sessions.endIfExpired(session);
  }

  #send(message: ServerMessage): void {
    this.#write(JSON.stringify(message));
  }

  #write(json: string): void {
    const { socket } = this.#options;
    if (socket.bufferedAmount > SOCKET_LIMITS.unsentBytes) socket.terminate();
    else socket.send(json, () => this.#user?.calls.resume());
  }

  #close(code = 1000, reason = ""): void {
    const { socket } = this.#options;
    this.#release();
    socket.close(code, reason);
    this.#after("close", CLOSE_TIMEOUT_MS, () => socket.terminate());
  }

  #release(): void {
    for (const cancel of this.#timers.values()) cancel();
    this.#user?.session.pages.delete(this.#signOut);
    this.#user?.calls.close();
  }

  #after(name: string, ms: number, action: () => void): void {
    this.#timers.get(name)?.();
    this.#timers.set(name, this.#options.clock.after(ms, action));
  }
}
