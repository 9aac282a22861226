// The API of the tsswarm-client package: the CLI's connection, for scripts. The package also exports all message types
// of Control and Local (deploy/packaging/client/declarations.ts). Exported types must not depend on Node's.

import { systemClock } from "../../proto/base/clock.ts";
import { SwarmError, unavailable } from "../../proto/base/errors.ts";
import { ControlService } from "../../proto/gen/control.ts";
import { LocalService } from "../../proto/gen/local.ts";
import type { Service } from "../../proto/rpc/methods.ts";
import { openClient } from "./open.ts";
import type { OnProgress, OperationClient } from "./operation.ts";
import * as operations from "./operations/index.ts";

export { type ErrorCode, SwarmError, hasReason, isSwarmError } from "../../proto/base/errors.ts";
export { type ReasonCode, isReason, reasonFields } from "../../proto/base/reason.ts";
export type { OnProgress } from "./operation.ts";
export type * from "./operations/index.ts";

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
  /** Also locates registry credentials. Default: process.env. */
  readonly env?: Readonly<Record<string, string | undefined>> | undefined;
  /** Receives notices, such as a failover to another manager, and the warnings of operations without `onProgress`. */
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

type Bound<Operation> = Operation extends (client: never, request: infer Request, on: infer Listener) => infer Result
  ? (request: Request, options?: Pick<CallOptions, "signal"> & { readonly onProgress?: Listener | undefined }) => Result
  : never;

/** Aborting one throws Cancelled, but the cluster finishes what it has accepted. */
export type Operations = { readonly [Name in keyof typeof operations]: Bound<(typeof operations)[Name]> };

export interface Connection extends Operations {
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
    const local = withDefaults(LocalService, await opened.client.local(), closed.signal);
    const client = { ...opened.client, signal: closed.signal, clock: systemClock, now: Date.now };
    const bound = Object.entries(operations).map(([name, each]) => [
      name,
      bind(each as AnyOperation, client, { env, onWarning }),
    ]);
    return { ...(Object.fromEntries(bound) as Operations), control, local, close };
  } catch (error) {
    close();
    throw error;
  }
}

type AnyOperation = (
  client: OperationClient,
  request: object,
  on: OnProgress<operations.ImageKept>,
) => Promise<unknown>;

function bind(
  operation: AnyOperation,
  client: OperationClient,
  { env, onWarning }: ConnectOptions,
): Bound<AnyOperation> {
  return async (request, { onProgress, signal: own = client.signal } = {}) => {
    const signal = AbortSignal.any([client.signal, own]);
    let kept: string | undefined;
    const result = await operation({ ...client, signal }, { credentialEnv: env, ...request }, (event) => {
      if (event.kind === "image-kept") kept = event.image;
      if (onProgress !== undefined) onProgress(event);
      else if (event.kind === "warning") onWarning?.(event.message);
    }).catch((cause: unknown) => {
      throw signal.aborted ? new SwarmError("Cancelled", "the operation was aborted", { cause }) : cause;
    });
    // The CLI exits with 1 here. A script must not take the old image for the new one either.
    if (kept === undefined) return result;
    const message = `${kept} could not be looked up, so its services keep their current image: try again later`;
    throw unavailable(message);
  };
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
