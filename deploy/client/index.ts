// The API of the tsswarm-client package: the CLI's connection, for scripts. The package also exports all message types
// of Control and Local (deploy/packaging/client/declarations.ts). Exported types must not depend on Node's.

import { ControlService } from "../../proto/gen/control.ts";
import { LocalService } from "../../proto/gen/local.ts";
import type { Service } from "../../proto/rpc/methods.ts";
import { openClient } from "./open.ts";

export { type ErrorCode, SwarmError, isSwarmError } from "../../proto/base/errors.ts";

/** Selects the daemon like the CLI's global flags. Without `host` and `context`, the environment or `context use` does. */
export interface ConnectOptions {
  /** unix:///PATH, ssh://USER@HOST or tcp://HOST:PORT */
  readonly host?: string | undefined;
  /** The name of a saved context. */
  readonly context?: string | undefined;
  /** Sends all calls to this node, through a manager. */
  readonly node?: string | undefined;
  /** The paths of PEM files, for a tcp:// host. */
  readonly tlscacert?: string | undefined;
  readonly tlscert?: string | undefined;
  readonly tlskey?: string | undefined;
  /** Default: process.env. */
  readonly env?: Readonly<Record<string, string | undefined>> | undefined;
  /** Receives notices, such as a failover to another manager. */
  readonly onWarning?: ((text: string) => void) | undefined;
}

export interface CallOptions {
  readonly signal?: AbortSignal | undefined;
  /** For calls that do not stream. Default: 60 s. */
  readonly timeoutMs?: number | undefined;
}

/** One function per RPC. Omitted fields of a request take their zero values. */
export type Methods<S> = {
  readonly [K in keyof S]: S[K] extends {
    readonly requestDeserialize: (bytes: never) => infer Request;
    readonly responseDeserialize: (bytes: never) => infer Response;
  }
    ? S[K] extends { readonly requestStream: true }
      ? (requests: AsyncIterable<Request>, options?: CallOptions) => AsyncIterable<Response>
      : (
          request?: Partial<Request>,
          options?: CallOptions,
        ) => S[K] extends { readonly responseStream: true } ? AsyncIterable<Response> : Promise<Response>
    : never;
};

export interface Connection {
  /** The cluster's API. */
  readonly control: Methods<typeof ControlService>;
  /** The API of the one daemon that the connection reaches first. */
  readonly local: Methods<typeof LocalService>;
  /** Cancels all calls and lets the process exit. */
  readonly close: () => void;
}

/** Throws SwarmError for invalid options or an unknown context. An unreachable daemon fails the first call. */
export async function connect(options: ConnectOptions = {}): Promise<Connection> {
  const { env = process.env, onWarning, ...flags } = options;
  const closed = new AbortController();
  const opened = openClient({ ...flags, env }, closed.signal, onWarning);
  const close = (): void => {
    closed.abort();
    opened.close();
  };
  try {
    const control = withDefaults(ControlService, await opened.client.control(), closed.signal);
    return { control, local: withDefaults(LocalService, await opened.client.local(), closed.signal), close };
  } catch (error) {
    close();
    throw error;
  }
}

function withDefaults<S extends Service>(service: S, client: object, closed: AbortSignal): Methods<S> {
  const calls = client as Readonly<Record<string, (request: unknown, options: object) => unknown>>;
  const entries = Object.entries(service).map(([name, { requestDeserialize, requestStream }]) => {
    const complete = (request: object): object => ({
      ...(requestDeserialize(Buffer.alloc(0)) as object),
      ...Object.fromEntries(Object.entries(request).filter(([, value]) => value !== undefined)),
    });
    const call = (request: object = {}, { signal, timeoutMs }: CallOptions = {}): unknown =>
      calls[name]?.(requestStream ? request : complete(request), {
        signal: AbortSignal.any([closed, ...(signal === undefined ? [] : [signal])]),
        timeoutMs,
      });
    return [name, call];
  });
  return Object.fromEntries(entries) as Methods<S>;
}
