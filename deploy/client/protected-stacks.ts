// Sends the names of the protected stacks that the user has typed with every call, and repeats a call that the leader
// rejects for lack of one. Operations therefore need no code for protected stacks.

import { isSwarmError } from "../../proto/base/errors.ts";
import { reasonFields } from "../../proto/base/reason.ts";
import type { CallOptions } from "../../proto/rpc/methods.ts";

export interface StackConfirmation {
  /** The names that the user gave beforehand. */
  readonly typedNames: readonly string[];
  /** Returns whether the user has typed the stack's name now. If not, the call fails. */
  readonly ask: (stack: string) => Promise<boolean>;
}

type Method = (request: unknown, options: CallOptions) => Promise<unknown> | AsyncIterable<unknown>;

/** Returns a wrapper for gRPC clients. The clients that it wraps share the answers, so the user types a name once. */
export function confirmingStacks({ ask, typedNames }: StackConfirmation): <C extends object>(client: C) => C {
  const names = new Set(typedNames);
  const confirm = async (error: unknown): Promise<void> => {
    const stack = isSwarmError(error) ? reasonFields(error.reason, "stack-protected")?.stack : undefined;
    if (stack === undefined || names.has(stack) || !(await ask(stack))) throw error;
    names.add(stack);
  };
  const call = (send: () => ReturnType<Method>): ReturnType<Method> => {
    const answer = send();
    if (!(Symbol.asyncIterator in answer))
      return answer.catch((error: unknown) => confirm(error).then(() => call(send)));
    return (async function* () {
      try {
        yield* answer;
      } catch (error) {
        await confirm(error);
        yield* call(send) as AsyncIterable<unknown>;
      }
    })();
  };
  return (client) =>
    new Proxy(client, {
      get(_, name) {
        const send = Reflect.get(client, name) as Method | undefined;
        if (typeof send !== "function") return send;
        const method: Method = (request, options) =>
          call(() => send(request, names.size === 0 ? options : { ...options, typedNames: [...names] }));
        return method;
      },
    });
}
