// One run of the process that serves the dashboard. It faces the network, so its messages are checked like any input.

import { type ChildProcess, fork } from "node:child_process";
import type { Socket } from "node:net";
import { abortable, withDeadline } from "../../../proto/base/abort.ts";
import { AssertionError } from "../../../proto/base/assert.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText, unavailable } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import type { DaemonMessage } from "../../dashboard/team/messages.ts";

const MAIN = new URL(
  import.meta.url.endsWith(".ts") ? "../../dashboard/team/main.ts" : "dashboard-server.js",
  import.meta.url,
);
const HEAP_MIB_MAX = 1_024;
/** By default, V8 lets short-lived garbage take more memory than a large cluster's state. */
const SEMI_SPACE_MIB_MAX = 8;
/** A process that is silent for this long counts as hung. */
const REPLY_MS = 30_000;
const TEXT_LENGTH_MAX = 2_000;
/** Connections from routers that the process has not taken yet. */
const QUEUED_MAX = 256;

export interface ServerProcessOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly onConnect: (request: { readonly id: number; readonly ticket: string }) => void;
  /** Its result or error is the response. */
  readonly onSso: (request: Readonly<Record<"origin" | "body", string>>) => Promise<object>;
  readonly onSignOut: (ticket: string) => void;
}

export class ServerProcess {
  /** Aborts with the reason when the process has failed or was killed. */
  readonly signal: AbortSignal;
  readonly #options: ServerProcessOptions;
  readonly #child: ChildProcess;
  readonly #ended = new AbortController();
  readonly #listening = Promise.withResolvers<undefined>();
  readonly #replies = new Map<number, (text: string) => void>();
  #lastId = 0;
  #queued = 0;

  /** Throws the system's error if no process can be created. */
  constructor(options: ServerProcessOptions) {
    this.#options = options;
    this.signal = this.#ended.signal;
    this.#child = fork(MAIN, [], {
      execArgv: [
        `--max-old-space-size=${HEAP_MIB_MAX}`,
        `--max-semi-space-size=${SEMI_SPACE_MIB_MAX}`,
        "--disable-warning=ExperimentalWarning",
      ],
      // The daemon's environment may hold proxy credentials and systemd's socket.
      env: {},
      cwd: "/",
      stdio: ["ignore", "ignore", "pipe", "ipc"],
    });
    this.#child
      .on("error", (error) => this.kill(errorText(error)))
      .on("close", (code, signal) => this.kill(`its process exited with ${signal ?? `status ${code}`}`))
      .on("message", (message) => this.#receive(message));
    this.#child.stderr?.on("data", (data: Buffer) => options.logger.warn("output", { text: clip(data.toString()) }));
  }

  /** Resolves when the process listens. */
  async start(message: Extract<DaemonMessage, { type: "start" }>): Promise<void> {
    this.send(message);
    await this.#wait(this.#listening.promise);
  }

  /** The socket is closed in this process once it has been sent. */
  send(message: DaemonMessage, socket?: Socket, onDone?: () => void): void {
    const finish = (): void => {
      onDone?.();
      socket?.destroy();
    };
    if (this.signal.aborted) finish();
    // If sending fails, the process has exited, which is reported separately.
    else this.#child.send(message, socket && stopReading(socket), finish);
  }

  acceptRouter(socket: Socket, hello: string): void {
    if (this.#queued >= QUEUED_MAX) {
      socket.destroy();
      return;
    }
    this.#queued++;
    this.send({ type: "router", hello }, socket, () => this.#queued--);
  }

  async request(
    message: { readonly type: "ping" } | { readonly type: "link"; readonly ticket: string; readonly user: string },
  ): Promise<string> {
    const id = ++this.#lastId;
    const reply = new Promise<string>((resolve) => this.#replies.set(id, resolve));
    this.send({ ...message, id });
    return this.#wait(reply).finally(() => this.#replies.delete(id));
  }

  /** The process has no state to save. */
  kill(reason: string): void {
    if (this.signal.aborted) return;
    this.#ended.abort(unavailable(reason));
    this.#child.kill("SIGKILL");
  }

  #wait<T>(result: Promise<T>): Promise<T> {
    const deadline = {
      clock: this.#options.clock,
      ms: REPLY_MS,
      what: "the dashboard's response",
      parent: this.signal,
    };
    return withDeadline(deadline, (signal) => abortable(result, signal));
  }

  #receive(received: unknown): void {
    const { body, id, message, origin, text, ticket, type } = Object(received) as Readonly<Record<string, unknown>>;
    if (this.signal.aborted) return;
    if (type === "listening") this.#listening.resolve(undefined);
    else if (type === "failed" && typeof message === "string") this.kill(clip(message));
    else if (type === "reply" && typeof id === "number" && typeof text === "string")
      this.#replies.get(id)?.(clip(text));
    else if (type === "connect" && typeof id === "number" && typeof ticket === "string")
      this.#options.onConnect({ id, ticket });
    else if (type === "sign-out" && typeof ticket === "string") this.#options.onSignOut(ticket);
    else if (type === "sso" && typeof id === "number" && typeof origin === "string" && typeof body === "string")
      void this.#options.onSso({ origin, body }).then(
        (answer) => this.send({ type: "sso", id, isError: false, text: JSON.stringify(answer) }),
        (error: unknown) => {
          if (error instanceof AssertionError) throw error;
          this.send({ type: "sso", id, isError: true, text: clip(errorText(error)) });
        },
      );
    else this.kill("its process sent an invalid message; restart the daemon if tsswarm was upgraded");
  }
}

/**
 * Node keeps reading from a socket until the other process acknowledges it, and discards what it reads. `pause` does not
 * stop that.
 */
function stopReading(socket: Socket): Socket {
  (Reflect.get(socket, "_handle") as { readStop(): number } | null)?.readStop();
  return socket;
}

function clip(text: string): string {
  return sanitizeLine(text.slice(0, TEXT_LENGTH_MAX));
}
