// Makes a user the author of the node's own events that their call causes, such as those of volumes and images.

import { attributeEventsTo } from "../../../agent/index.ts";
import { userAuthor } from "../../../proto/model/users/user.ts";
import type { Caller } from "../../../proto/rpc/caller.ts";

/** `call` returns a promise or a stream. A stream runs in the context of its reader, so each read is attributed. */
export async function asAuthor(caller: Caller, call: () => unknown): Promise<unknown> {
  if (caller.kind !== "user") return call();
  const author = userAuthor(caller.name);
  const answer = await attributeEventsTo(author, call);
  if (!(Symbol.asyncIterator in Object(answer))) return answer;
  const items = (answer as AsyncIterable<unknown>)[Symbol.asyncIterator]();
  return {
    [Symbol.asyncIterator]: () => ({
      next: () => attributeEventsTo(author, () => items.next()),
      return: async () => (await items.return?.()) ?? { done: true, value: undefined },
    }),
  };
}
