// Builds a service's handlers from one function that serves every method.

import { capitalize } from "../base/text.ts";
import type { CallContext } from "./caller.ts";
import type { Handlers, Service } from "./methods.ts";

export interface Call<S> {
  readonly name: keyof S & string;
  /** The request, or a stream of requests. */
  readonly input: unknown;
  readonly context: CallContext;
}

/** `serve` returns the response or the stream of responses, or a promise of either. */
export function intercept<S extends Service>(service: S, serve: (call: Call<S>) => unknown): Handlers<S> {
  const entries = Object.entries(service).map(([name, { responseStream }]) => [
    name,
    responseStream
      ? async function* (input: unknown, context: CallContext): AsyncGenerator {
          yield* (await serve({ name, input, context })) as AsyncIterable<unknown>;
        }
      : (input: unknown, context: CallContext) => Promise.try(() => serve({ name, input, context })),
  ]);
  return Object.fromEntries(entries) as Handlers<S>;
}

/** Passes a call to its handler. */
export function invoke<S extends Service>(handlers: Handlers<S>, { name, input, context }: Call<S>): unknown {
  return (handlers[name] as unknown as (input: unknown, context: CallContext) => unknown)(input, context);
}

/** "ListServices" for the method `listServices`. */
export function rpcName(name: string): string {
  return capitalize(name);
}
