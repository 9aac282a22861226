// The CLI's channel to a daemon's Unix socket. Loading grpc-js takes longer than most commands, so the first calls
// avoid it if they can. The choice is made before anything is sent, and no call is repeated.

import { SwarmError } from "../../base/errors.ts";
import { singleMessage } from "../../buildkit/messages.ts";
import type { RpcChannel } from "../channel.ts";
import type { CallOptions, Client, Service } from "../methods.ts";
import { type Call, type Daemon, directCall } from "./call.ts";

/** Each direct call opens a connection. A process that makes more calls is faster with one that they share. */
export const DIRECT_CALLS_MAX = 32;

export class SocketChannel implements Daemon {
  readonly path: string;
  readonly peer: string;
  #calls = 0;
  #shared: RpcChannel | undefined;
  #isClosed = false;

  /** `path` must be absolute. */
  constructor(path: string) {
    this.path = path;
    this.peer = `the tsswarm daemon at unix://${path}`;
  }

  client<S extends Service>(service: S): Client<S> {
    const entries = Object.entries(service).map(([name, method]) => [
      name,
      (request: unknown, options: CallOptions) => {
        const responses = this.#responses({ method, request, options });
        return method.requestStream || method.responseStream ? responses : singleMessage(responses);
      },
    ]);
    return Object.fromEntries(entries) as Client<S>;
  }

  /** Calls in progress continue. */
  close(): void {
    this.#isClosed = true;
    this.#shared?.close();
  }

  async *#responses(call: Call): AsyncGenerator {
    this.#checkOpen();
    const mayBeDirect = this.#shared === undefined && this.#calls++ < DIRECT_CALLS_MAX;
    yield* (mayBeDirect ? directCall(this, call) : undefined) ?? this.#sharedCall(call);
  }

  async *#sharedCall({ method, request, options }: Call): AsyncGenerator {
    const [{ unixChannel }, { clientMethod }] = await Promise.all([import("../channel.ts"), import("../client.ts")]);
    this.#checkOpen();
    this.#shared ??= unixChannel(this.path);
    const result = clientMethod(method, this.#shared)(request as never, options);
    if (result instanceof Promise) yield await result;
    else yield* result;
  }

  #checkOpen(): void {
    if (this.#isClosed) throw new SwarmError("Cancelled", "the connection was closed");
  }
}
