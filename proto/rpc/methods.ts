// Types that derive clients and handlers from generated service definitions.

import type { CallContext, Caller } from "./caller.ts";

export interface Method {
  readonly path: string;
  readonly requestStream: boolean;
  readonly responseStream: boolean;
  readonly requestSerialize: (value: never) => Buffer;
  readonly requestDeserialize: (value: Buffer) => unknown;
  readonly responseSerialize: (value: never) => Buffer;
  readonly responseDeserialize: (value: Buffer) => unknown;
}

export type Service = Readonly<Record<string, Method>>;

type Request<M extends Method> = ReturnType<M["requestDeserialize"]>;
type Response<M extends Method> = ReturnType<M["responseDeserialize"]>;

export interface CallOptions {
  readonly signal: AbortSignal;
  /** Unary calls only. Default: 60 s. */
  readonly timeoutMs?: number;
  /** Server streams only: a cheaper equivalent of the method's own decoder. */
  readonly decode?: (bytes: Uint8Array) => unknown;
  /** Managers only: the caller on whose behalf this call is forwarded. */
  readonly forwardedFor?: Caller;
  /** On the local socket, the user who is acting as root. */
  readonly user?: string | undefined;
  /** For a user's client: the protected stacks that they have confirmed. */
  readonly typedNames?: readonly string[];
}

/** One function per method. Every failure is a SwarmError with the server's code and message. */
export type Client<S> = {
  readonly [K in keyof S]: S[K] extends Method ? ClientMethod<S[K]> : never;
};

type ClientMethod<M extends Method> = M["requestStream"] extends true
  ? (requests: AsyncIterable<Request<M>>, options: CallOptions) => AsyncIterable<Response<M>>
  : M["responseStream"] extends true
    ? (request: Request<M>, options: CallOptions) => AsyncIterable<Response<M>>
    : (request: Request<M>, options: CallOptions) => Promise<Response<M>>;

/** A server's implementation. A stream's producer resumes only when the transport can accept more. */
export type Handlers<S> = {
  readonly [K in keyof S]: S[K] extends Method ? Handler<S[K]> : never;
};

type Handler<M extends Method> = M["requestStream"] extends true
  ? (requests: AsyncIterable<Request<M>>, context: CallContext) => AsyncIterable<Response<M>>
  : M["responseStream"] extends true
    ? (request: Request<M>, context: CallContext) => AsyncIterable<Response<M>>
    : (request: Request<M>, context: CallContext) => Promise<Response<M>>;
