// The page's WebSocket. It signs in, reconnects by itself, and routes messages to calls.

import {
  type Failure,
  HEARTBEAT_MS,
  MAX_MESSAGE_BYTES,
  type PageMessage,
  SOCKET_PATH,
  type ServerMessage,
} from "../../api/protocol.ts";
import { Store, resetUserStores } from "../store.ts";
import { Credentials, createChallenge } from "./credentials.ts";

export type ConnectionState =
  | { readonly kind: "connecting" | "open" | "disconnected" }
  /** With `canRetry`, the server had no room, and the link or session is still valid. */
  | { readonly kind: "signed-out"; readonly reason: string; readonly canRetry?: boolean };

type Request = Extract<PageMessage, { readonly name: string }>;
type WithoutId<T> = T extends unknown ? Omit<T, "id"> : never;
type CallMessage = Extract<ServerMessage, { readonly id: number }>;
type Listener = (message: CallMessage) => void;

export interface Call<Input = unknown> {
  readonly send: (value: Input) => void;
  readonly close: () => void;
}

const RETRY = { firstMs: 250, maxMs: 5_000 };
/** Silence is counted in timer ticks and not in time, so that a throttled or suspended tab does not mistake it. */
const TICK_MS = HEARTBEAT_MS / 2;
const MAX_SILENT_TICKS = 5;
const LOST: Failure = { code: "Unavailable", message: "the connection to the dashboard was lost" };
const TOO_LARGE: Failure = {
  code: "ResourceExhausted",
  message: `the input is larger than ${MAX_MESSAGE_BYTES / 2 ** 20} MiB: use the CLI`,
};
const SIGNED_OUT = "you signed out";
const ENDED = "the session has ended, or the dashboard was restarted";

class Connection {
  readonly state: Store<ConnectionState> = new Store<ConnectionState>({ kind: "connecting" });
  readonly #credentials = new Credentials();
  readonly #calls = new Map<number, Listener>();
  /** Tells the other tabs of a sign-out, also those that are disconnected or whose session has expired. */
  readonly #signOuts = new BroadcastChannel("tsswarm.sign-out");
  /** Whose input and data the page has. Null after they signed out. */
  #user: string | null | undefined;
  #socket: WebSocket | undefined;
  #retry: ReturnType<typeof setTimeout> | undefined;
  #failures = 0;
  #silentTicks = 0;
  #lastId = 0;

  start(): void {
    this.#credentials.load((session) => this.#followTab(session));
    this.#signOuts.onmessage = () => this.#endUser();
    const hurry = (): void => {
      if (this.#socket === undefined && this.state.get().kind === "disconnected") this.reconnect();
    };
    addEventListener("online", hurry);
    document.addEventListener("visibilitychange", () => document.hidden || hurry());
    setInterval(() => this.#socket !== undefined && ++this.#silentTicks > MAX_SILENT_TICKS && this.#lose(), TICK_MS);
    this.reconnect();
  }

  /** Opens a new socket at once. */
  reconnect(): void {
    const { link, session } = this.#credentials;
    if (link === undefined && session === undefined) {
      this.#forget("");
      return;
    }
    this.#drop(this.#waiting(this.state.get().kind === "connecting" ? "connecting" : "disconnected"));
    const socket = (this.#socket = new WebSocket(location.origin.replace(/^http/, "ws") + SOCKET_PATH));
    this.#silentTicks = 0;
    socket.onclose = () => this.#lose();
    // Until the server has proved that it knows the session, the page neither sends the token nor believes a message.
    const hello = (proven: string | undefined): void => {
      socket.onmessage = ({ data }) => this.#receive(JSON.parse(data as string) as ServerMessage);
      if (link === undefined && proven === undefined) this.#forget(ENDED);
      else this.#send({ type: "hello", link, session: proven });
    };
    const verify = async (token: string): Promise<void> => {
      const { proof, ...challenge } = await createChallenge(token);
      if (this.#socket !== socket) return;
      const expected: ServerMessage = { type: "proof", proof };
      socket.onmessage = ({ data }) => hello(data === JSON.stringify(expected) ? token : undefined);
      this.#send({ type: "challenge", ...challenge });
    };
    socket.onopen = session === undefined ? () => hello(undefined) : () => verify(session);
  }

  /** While disconnected, this only removes the token from the browser. */
  signOut(): void {
    if (this.state.get().kind === "open") this.#send({ type: "sign-out" });
    this.#signOuts.postMessage(undefined);
    this.#endUser();
  }

  /** A call ends with an error if the connection is lost, and is never repeated. */
  call(request: WithoutId<Request>, listener: Listener): Call {
    const id = ++this.#lastId;
    this.#calls.set(id, listener);
    let hasFailed = false;
    const send = (message: PageMessage): void => {
      if (hasFailed || !this.#calls.has(id)) return;
      const isOpen = this.state.get().kind === "open";
      if (isOpen && this.#send(message)) return;
      hasFailed = true;
      if (isOpen) this.#send({ type: "close", id });
      queueMicrotask(() => this.#deliver({ type: "end", id, error: isOpen ? TOO_LARGE : LOST }));
    };
    send({ ...request, id });
    return {
      send: (value) => send({ type: "input", id, value }),
      close: () => {
        send({ type: "close", id });
        this.#calls.delete(id);
      },
    };
  }

  #receive(message: ServerMessage): void {
    this.#silentTicks = 0;
    if ("id" in message) this.#deliver(message);
    else if (message.type === "signed-out") this.#forget(message.reason);
    else if (message.type === "full") this.#drop({ kind: "signed-out", reason: message.reason, canRetry: true });
    else if (message.type === "welcome") {
      this.#failures = 0;
      this.#credentials.store(message.session);
      const scripts = Array.from(document.scripts, (script) => script.getAttribute("src"));
      const isSameUser = this.#user === undefined || this.#user === message.user;
      if (isSameUser && scripts.includes(message.script)) {
        this.#user = message.user;
        this.state.set({ kind: "open" });
        return;
      }
      // Only a reload leaves nothing of the previous user. Without their drafts, the browser does not ask first.
      if (!isSameUser) {
        resetUserStores();
        this.#drop({ kind: "signed-out", reason: "" });
      }
      location.reload();
    }
  }

  #deliver(message: CallMessage): void {
    const listener = this.#calls.get(message.id);
    if (message.type === "end") this.#calls.delete(message.id);
    else if (listener !== undefined) this.#send({ type: "ack", id: message.id });
    listener?.(message);
  }

  #followTab(session: string | undefined): void {
    if (session !== undefined) {
      this.#credentials.session = session;
      this.reconnect();
    }
    // A connected tab gets the reason from the server.
    else if (this.state.get().kind === "disconnected") this.#forget(ENDED);
  }

  #lose(): void {
    this.#drop(this.#waiting("disconnected"));
    const ceilingMs = Math.min(RETRY.maxMs, RETRY.firstMs * 2 ** this.#failures++);
    this.#retry = setTimeout(() => this.reconnect(), (ceilingMs * (1 + Math.random())) / 2);
  }

  /** A page that was signed out shows nothing of its user until the server has confirmed who signs in. */
  #waiting(kind: "connecting" | "disconnected"): ConnectionState {
    const state = this.state.get();
    if (state.kind !== "signed-out") return { kind };
    return this.#user === undefined ? { kind: "connecting" } : state;
  }

  #endUser(): void {
    this.#user = null;
    this.#forget(SIGNED_OUT);
    resetUserStores();
  }

  #forget(reason: string): void {
    this.#credentials.forget();
    this.#drop({ kind: "signed-out", reason });
  }

  /** Abandons the socket without waiting for it to close, which can take minutes on a dead network. */
  #drop(state: ConnectionState): void {
    clearTimeout(this.#retry);
    const socket = this.#socket;
    this.#socket = undefined;
    if (socket !== undefined) socket.onopen = socket.onmessage = socket.onclose = null;
    socket?.close();
    const ids = [...this.#calls.keys()];
    this.state.set(state);
    for (const id of ids) this.#deliver({ type: "end", id, error: LOST });
  }

  /** Returns false if the message is too large for the server. */
  #send(message: PageMessage): boolean {
    const text = JSON.stringify(message);
    // A UTF-16 code unit takes at most three bytes.
    if (text.length * 3 > MAX_MESSAGE_BYTES && new Blob([text]).size > MAX_MESSAGE_BYTES) return false;
    if (this.#socket?.readyState === WebSocket.OPEN) this.#socket.send(text);
    return true;
  }
}

export const connection: Connection = new Connection();
