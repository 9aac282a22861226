// Turns synchronous reads of the store into handlers of the cluster API.

import type { Clock } from "../../../proto/base/clock.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { yieldBetweenPages } from "../../../proto/rpc/pages.ts";

/** An exception becomes a rejection. */
export function asHandler<Request, Response>(
  read: (request: Request, context: CallContext) => Response,
): (request: Request, context: CallContext) => Promise<Response> {
  return (request, context) => Promise.try(() => read(request, context));
}

/** Yields to the event loop between pages, so that a long list does not delay heartbeats. */
export function paged<Request, Page>(
  clock: Clock,
  list: (request: Request, context: CallContext) => Iterable<Page>,
): (request: Request, context: CallContext) => AsyncIterable<Page> {
  return (request, context) => yieldBetweenPages(list(request, context), { clock, signal: context.signal });
}
