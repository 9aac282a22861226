// A gRPC server on a Unix socket or TLS. An access table is checked before any handler runs, and a method without a row
// in it cannot be registered.

import type { EventEmitter } from "node:events";
import { existsSync } from "node:fs";
import type { Socket } from "node:net";
import {
  type Server as GrpcServer,
  Server,
  ServerCredentials,
  Metadata,
  type ServerDuplexStream,
  ServerInterceptingCall,
  type ServerUnaryCall,
  type ServerWritableStream,
  type StatusObject,
  type UntypedHandleCall,
  type UntypedServiceImplementation,
  type sendUnaryData,
} from "@grpc/grpc-js";
import { assert, defined } from "../base/assert.ts";
import { systemClock } from "../base/clock.ts";
import { SwarmError, causedBy, errorText, isSwarmError, preconditionError } from "../base/errors.ts";
import type { Logger } from "../base/log.ts";
import { Notifier } from "../base/notifier.ts";
import { because } from "../base/reason.ts";
import { fromSupportedCaller } from "./caller-release.ts";
import { type CallContext, type Caller, type CallerKind, callerKind } from "./caller.ts";
import { MESSAGE_BYTES_MAX } from "./limits.ts";
import { originalCaller } from "./forwarded.ts";
import { clientDisconnected, untilEndMarker, withEndMarkers } from "./request-stream.ts";
import { Listener } from "./listener.ts";
import type { Handlers, Method, Service } from "./methods.ts";
import { statusOf } from "./status.ts";

/** The kinds of callers allowed for each method of a service. */
export type Access<S> = { readonly [K in keyof S]: readonly CallerKind[] };

/** Allows the same kinds of callers for every method. */
export function sameAccess<S extends object>(service: S, kinds: readonly CallerKind[]): Access<S> {
  return Object.fromEntries(Object.keys(service).map((name) => [name, kinds])) as unknown as Access<S>;
}

type Around = <T>(context: CallContext, handle: () => Promise<T>) => Promise<T>;

/** Shares a port with another server: either takes the connection, or calls `serve` to leave it to gRPC. */
export type RouteConnection = (socket: Socket, serve: () => void) => void;

type AnyCall =
  | ServerUnaryCall<unknown, unknown>
  | ServerWritableStream<unknown, unknown>
  | ServerDuplexStream<unknown, unknown>;

export interface RpcServerOptions {
  readonly logger: Logger;
  /** Throws SwarmError if the caller presents a bad certificate. */
  readonly callerOf: (call: { readonly call: unknown; getPeer(): string }) => Caller;
  /** Keeps a local caller's name as `callerOf` gives it. */
  readonly ignoresUserHeader?: boolean;
  /** Defaults to true, except for `localCaller`. */
  readonly sendsPings?: boolean;
  /** Defaults to 5 s. */
  readonly pingTimeoutMs?: number;
  /** Delays or rejects a call before its request is read. The signal aborts when the call has ended. */
  readonly admit?: ((signal: AbortSignal) => Promise<void>) | undefined;
  /** Per connection. A call that has ended or was rejected buffers input until the client closes its stream. */
  readonly streamsMax?: number | undefined;
  /** Wraps the handling of each call, up to its last response. */
  readonly around?: Around;
}

/** Every call on the Unix socket is from root. */
export const localCaller: RpcServerOptions["callerOf"] = () => ({ kind: "local" });

/** Detects nodes that have lost power. */
const KEEPALIVE = { "grpc.keepalive_time_ms": 10_000, "grpc.keepalive_timeout_ms": 5_000 } as const;

export class RpcServer {
  readonly #server: GrpcServer;
  readonly #options: RpcServerOptions;
  /** By method path. */
  readonly #access = new Map<string, readonly CallerKind[]>();
  readonly #listeners: Listener[] = [];
  /** Keyed by each call's headers. */
  readonly #admitted = new WeakMap<Metadata, Admitted>();
  readonly #live = new Set<AbortController>();
  /** Set once the server is stopping: the error that ends every call. */
  #stopping: SwarmError | undefined;

  constructor(options: RpcServerOptions) {
    this.#options = options;
    this.#server = new Server({
      "grpc.max_receive_message_length": MESSAGE_BYTES_MAX,
      "grpc.max_send_message_length": MESSAGE_BYTES_MAX,
      "grpc.max_concurrent_streams": options.streamsMax ?? 1_000,
      "grpc.enable_channelz": 0,
      // No keepalive on the Unix socket: a CLI with a blocked terminal cannot answer pings, and the kernel reports its
      // exit.
      ...((options.sendsPings ?? options.callerOf !== localCaller) && KEEPALIVE),
      ...(options.pingTimeoutMs !== undefined && { "grpc.keepalive_timeout_ms": options.pingTimeoutMs }),
      interceptors: [(method, call) => this.#atHeaders(method.path, call)],
    });
  }

  /** The access table must have a row for every method. */
  add<S extends Service>(service: S, handlers: Handlers<S>, access: Access<S>): void {
    const implementation: Record<string, UntypedHandleCall> = {};
    for (const [name, method] of Object.entries(service)) {
      const allowed: readonly CallerKind[] | undefined = access[name];
      const handler = (handlers as Readonly<Record<string, unknown>>)[name];
      assert(
        allowed !== undefined && typeof handler === "function",
        `${method.path} has a handler and a row in the access table`,
      );
      this.#access.set(method.path, allowed);
      implementation[name] = this.#wrap(method, handler as AnyHandler);
    }
    this.#server.removeService(service as never);
    this.#server.addService(withEndMarkers(service) as never, implementation as UntypedServiceImplementation);
  }

  /** Fails nodes' calls with `error` until the service is added. They would take a missing one for a lasting failure. */
  reserve(service: Service, error: SwarmError): void {
    const fail = (): never => {
      throw error;
    };
    const handlers = Object.fromEntries(Object.keys(service).map((name) => [name, fail]));
    this.add(service, handlers, sameAccess(service, ["anonymous", "expired", "worker", "manager"]));
  }

  /** The path must not exist. */
  async listenUnix(path: string): Promise<void> {
    if (existsSync(path)) throw preconditionError(`socket ${path} exists; another daemon may be using it`);
    const route: RouteConnection = (socket, serve) => {
      closingOnEnd(socket);
      serve();
    };
    await this.#bind({ path }, { name: path, credentials: ServerCredentials.createInsecure(), route });
  }

  /** Listens on host:port and returns the bound port, which matters for port 0. */
  listenTls(addr: string, credentials: ServerCredentials, route?: RouteConnection): Promise<number> {
    const [, host = "", port = ""] = /^(?:\[(?=.*\]))?(.*?)\]?:(\d+)$/.exec(addr) ?? [];
    return this.#bind({ host, port: Number(port) }, { name: addr, credentials, route });
  }

  /** Takes over a listening socket. The returned function closes it and its connections. */
  async listenTlsOn(fd: number, credentials: ServerCredentials, route: RouteConnection): Promise<() => void> {
    const injector = this.#server.createConnectionInjector(credentials);
    const listener = new Listener((socket) => route(socket, () => injector.injectConnection(socket)));
    this.#listeners.push(listener);
    const close = (): void => {
      if (!this.#listeners.includes(listener)) return;
      this.#listeners.splice(this.#listeners.indexOf(listener), 1);
      listener.stop();
      listener.cut();
      injector.destroy();
    };
    await listener.listen({ fd }).catch((error: unknown) => {
      close();
      throw error;
    });
    return close;
  }

  /** Marks the connection from "address:port" as authenticated. */
  proven(peer: string): void {
    for (const listener of this.#listeners) listener.proven(peer);
  }

  /** Serves a connection that is already authenticated, without TLS of its own, until it closes. */
  async serveConnection(socket: Socket): Promise<void> {
    if (socket.destroyed) return;
    // Node rejects a TLS socket that did not negotiate HTTP/2 in its handshake, as an upgraded one never has.
    if ("alpnProtocol" in socket) socket.alpnProtocol = "h2";
    const injector = this.#server.createConnectionInjector(ServerCredentials.createInsecure());
    await new Promise((resolve) => injector.injectConnection(closingOnEnd(socket).once("close", resolve)));
    injector.destroy();
  }

  /** Aborts every call's signal, then destroys the connections that remain after `graceMs`. */
  async close(graceMs: number): Promise<void> {
    this.#stopping = new SwarmError("Unavailable", "the daemon is stopping", { reason: because("daemon-stopping") });
    for (const controller of this.#live) controller.abort(this.#stopping);
    for (const listener of this.#listeners) listener.stop();
    const over = new AbortController();
    const graceful = new Promise<void>((resolve) => this.#server.tryShutdown(() => resolve()));
    const grace = systemClock.sleep(graceMs, over.signal).catch(() => undefined);
    await Promise.race([graceful, grace]);
    over.abort();
    for (const listener of this.#listeners) listener.cut();
  }

  async #bind(
    at: { readonly path: string } | { readonly host: string; readonly port: number },
    of: {
      readonly name: string;
      readonly credentials: ServerCredentials;
      readonly route?: RouteConnection | undefined;
    },
  ): Promise<number> {
    const injector = this.#server.createConnectionInjector(of.credentials);
    const route: RouteConnection = of.route ?? ((_socket, serve) => serve());
    const listener = new Listener((socket) => route(socket, () => injector.injectConnection(socket)));
    try {
      const port = await listener.listen(at);
      this.#listeners.push(listener);
      return port;
    } catch (error) {
      injector.destroy();
      throw causedBy(error, "FailedPrecondition", `cannot listen on ${of.name}`);
    }
  }

  /** Rejects unauthorized callers before any of the request is read. */
  #atHeaders(path: string, call: ConstructorParameters<typeof ServerInterceptingCall>[0]): ServerInterceptingCall {
    const { admit } = this.#options;
    const ended = admit && new AbortController();
    return new ServerInterceptingCall(call, {
      start: (next) =>
        next({
          onReceiveMetadata: (metadata, go) => {
            try {
              this.#admitted.set(metadata, this.#admit(path, { call, getPeer: () => call.getPeer() }, metadata));
            } catch (error) {
              call.sendStatus(toWire(error));
              return;
            }
            if (admit === undefined || ended === undefined) go(metadata);
            else
              void admit(ended.signal).then(
                () => ended.signal.aborted || go(metadata),
                (error: unknown) => call.sendStatus(toWire(error)),
              );
          },
          // grpc-js reports every call as cancelled once it has ended.
          onCancel: () => ended?.abort(clientDisconnected()),
        }),
    });
  }

  /** Identifies the caller and checks the access table. */
  #admit(path: string, call: Parameters<RpcServerOptions["callerOf"]>[0], headers: Metadata): Admitted {
    const caller = this.#options.callerOf(call);
    if (caller.kind === "node") this.proven(call.getPeer());
    const named = originalCaller(caller, headers);
    const admitted = caller.kind === "local" && this.#options.ignoresUserHeader === true ? { caller } : named;
    const isAllowed = this.#access.get(path)?.includes(callerKind(admitted.caller)) === true;
    if (!isAllowed && admitted.caller.kind === "expired")
      throw new SwarmError(
        "Unauthenticated",
        "the node's certificate has expired; the node must renew it or join again",
      );
    if (!isAllowed) throw new SwarmError("PermissionDenied", deniedMessage(path, admitted.caller));
    return admitted;
  }

  #wrap(method: Method, handler: AnyHandler): UntypedHandleCall {
    const contextOf = (call: AnyCall, live: LiveCall): CallContext => ({
      ...defined(this.#admitted.get(call.metadata), "the caller's identity"),
      signal: live.controller.signal,
    });
    const around: Around = this.#options.around ?? ((_context, handle) => handle());
    const report = (error: unknown): StatusObject => {
      if (!isSwarmError(error)) {
        this.#options.logger.error(`${method.path} failed`, {
          error: errorText(error),
          stack: (error as Error).stack ?? "",
        });
      }
      return toWire(error);
    };
    const serve = (call: AnyCall, input: unknown, context: CallContext): unknown =>
      handler(fromSupportedCaller(call.metadata, { path: method.path, input }), context);
    if (!method.requestStream && !method.responseStream) {
      return (call: ServerUnaryCall<unknown, unknown>, callback: sendUnaryData<unknown>) => {
        const live = this.#begin(call);
        const context = contextOf(call, live);
        void around(context, () => Promise.try(() => serve(call, call.request, context)))
          .finally(live.release)
          .then(
            (response) => callback(null, response),
            (error: unknown) => callback(report(error)),
          );
      };
    }
    return (call: ServerWritableStream<unknown, unknown> | ServerDuplexStream<unknown, unknown>) => {
      call.on("error", () => undefined);
      const live = this.#begin(call);
      const context = contextOf(call, live);
      void around(context, async () => {
        const input =
          "read" in call ? untilEndMarker(call.iterator({ destroyOnReturn: false }), live.controller) : call.request;
        const output = serve(call, input, context) as AsyncIterable<unknown>;
        await writeAll(call, output, context.signal);
        if (call.cancelled) return;
        call.end();
      })
        .finally(live.release)
        .catch((error: unknown) => call.emit("error", report(error)));
    };
  }

  /** Tracks a call until it is released, and aborts it if the caller disconnects or the server closes. */
  #begin(call: AnyCall): LiveCall {
    const controller = new AbortController();
    const emitter: EventEmitter = call;
    const cancel = (): void => controller.abort(clientDisconnected());
    emitter.on("cancelled", cancel);
    this.#live.add(controller);
    if (this.#stopping !== undefined) controller.abort(this.#stopping);
    const release = (): void => {
      // grpc-js emits "cancelled" for every call once it has ended.
      emitter.removeListener("cancelled", cancel);
      this.#live.delete(controller);
    };
    return { controller, release };
  }
}

/** Without pings, the calls of a client that was killed would otherwise stay open until their next write. */
function closingOnEnd(socket: Socket): Socket {
  return socket.once("end", () => socket.destroy());
}

type Admitted = ReturnType<typeof originalCaller>;

interface LiveCall {
  readonly controller: AbortController;
  readonly release: () => void;
}

type AnyHandler = (input: unknown, context: CallContext) => unknown;

async function writeAll(
  call: ServerWritableStream<unknown, unknown> | ServerDuplexStream<unknown, unknown>,
  output: AsyncIterable<unknown>,
  signal: AbortSignal,
): Promise<void> {
  const flushed = new Notifier();
  let unflushed = 0;
  const onFlush = (): void => {
    unflushed -= 1;
    if (unflushed === 0) flushed.raise();
  };
  try {
    for await (const message of output) {
      if (call.cancelled) return;
      unflushed += 1;
      if (!call.write(message, onFlush)) await drainedOrAborted(call, signal);
    }
  } catch (error) {
    // The error makes a waiting reader of the requests destroy the call, which drops a status queued behind writes.
    const isPending = (): boolean => "read" in call && unflushed > 0 && !signal.aborted;
    while (isPending()) await flushed.wait(signal).catch(() => undefined);
    throw error;
  }
}

function drainedOrAborted(
  call: ServerWritableStream<unknown, unknown> | ServerDuplexStream<unknown, unknown>,
  signal: AbortSignal,
): Promise<void> {
  return new Promise((resolve) => {
    const settle = (): void => {
      call.removeListener("drain", settle);
      signal.removeEventListener("abort", settle);
      resolve();
    };
    call.on("drain", settle);
    signal.addEventListener("abort", settle, { once: true });
    if (signal.aborted) settle();
  });
}

function toWire(error: unknown): StatusObject {
  const { trailers, ...status } = statusOf(error);
  // eslint-disable-next-line @typescript-eslint/no-unsafe-enum-assignment -- the protocol fixes these numbers
  return { ...status, metadata: Metadata.fromHttp2Headers(trailers) };
}

function deniedMessage(path: string, caller: Caller): string {
  const who =
    caller.kind === "node"
      ? `node ${caller.nodeId} (a ${caller.role})`
      : caller.kind === "local"
        ? "this socket"
        : "a caller without a certificate";
  return `${who} may not call ${path}`;
}
