// The page's WebSocket. It signs in, reconnects by itself, and routes messages to calls. The session is stored per
// origin and not in a cookie, which browsers would also send to other ports of the same host.

import { type PageMessage, SIGN_IN_FRAGMENT, SOCKET_PATH, type ServerMessage } from "../../api/protocol.ts";
import { Store } from "../store.ts";

export type ConnectionState =
  | { readonly kind: "connecting" | "open" | "disconnected" }
  | { readonly kind: "signed-out"; readonly reason: string };

type Request = Extract<PageMessage, { readonly name: string }>;
type WithoutId<T> = T extends unknown ? Omit<T, "id"> : never;
type Listener = (message: Extract<ServerMessage, { readonly id: number }>) => void;

export interface Call<Input = unknown> {
  readonly send: (value: Input) => void;
  readonly close: () => void;
}

const SESSION_KEY = "tsswarm.session";
const LOST = { code: "Unavailable", message: "the connection to the dashboard was lost" } as const;

class Connection {
  readonly state: Store<ConnectionState> = new Store<ConnectionState>({ kind: "connecting" });
  readonly #calls = new Map<number, Listener>();
  #socket: WebSocket | undefined;
  #link: string | undefined;
  #lastId = 0;

  start(): void {
    if (location.hash.startsWith(SIGN_IN_FRAGMENT)) {
      this.#link = location.hash.slice(SIGN_IN_FRAGMENT.length);
      history.replaceState(null, "", location.pathname + location.search);
    }
    const socket = (this.#socket = new WebSocket(location.origin.replace(/^http/, "ws") + SOCKET_PATH));
    socket.onopen = () =>
      this.#send({ type: "hello", link: this.#link, session: localStorage.getItem(SESSION_KEY) ?? undefined });
    socket.onmessage = ({ data }) => this.#receive(JSON.parse(data as string) as ServerMessage);
    socket.onclose = () => {
      if (this.state.get().kind === "signed-out") return;
      this.state.set({ kind: "disconnected" });
      for (const id of this.#calls.keys()) this.#receive({ type: "end", id, error: LOST });
      setTimeout(() => this.start(), 1_000);
    };
  }

  signOut(): void {
    this.#send({ type: "sign-out" });
  }

  /** A call ends with an error if the connection is lost, and is never repeated. */
  call(request: WithoutId<Request>, listener: Listener): Call {
    const id = ++this.#lastId;
    this.#calls.set(id, listener);
    if (this.state.get().kind === "open") this.#send({ ...request, id });
    else queueMicrotask(() => this.#receive({ type: "end", id, error: LOST }));
    return {
      send: (value) => this.#calls.has(id) && this.#send({ type: "input", id, value }),
      close: () => this.#calls.delete(id) && this.#send({ type: "close", id }),
    };
  }

  #receive(message: ServerMessage): void {
    if (message.type === "welcome") {
      this.#link = undefined;
      localStorage.setItem(SESSION_KEY, message.session);
      this.state.set({ kind: "open" });
    } else if (message.type === "signed-out") this.state.set({ kind: "signed-out", reason: message.reason });
    else {
      this.#calls.get(message.id)?.(message);
      if (message.type === "end") this.#calls.delete(message.id);
      else this.#send({ type: "ack", id: message.id });
    }
  }

  #send(message: PageMessage): void {
    if (this.#socket?.readyState === WebSocket.OPEN) this.#socket.send(JSON.stringify(message));
  }
}

export const connection: Connection = new Connection();
