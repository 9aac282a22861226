// Checks that the daemon supports what a request asks for, because an older one drops unknown fields without an error.

import { preconditionError } from "../../proto/base/errors.ts";
import type { Feature } from "../../proto/model/feature-finder.ts";
import { firstReleaseOfLevel, levelOfVersion } from "../../proto/model/levels.ts";
import { type CallName, REQUEST_OBJECTS } from "../../proto/model/request-objects.ts";
import type { CallOptions } from "../../proto/rpc/methods.ts";
import type { Transports } from "./transport/transports.ts";

type Daemon = Pick<Transports, "local" | "signal">;
type Method = (request: object, options: CallOptions) => unknown;

/** The checked calls whose response is a stream. */
const STREAMS: readonly string[] = ["deployStack"] satisfies CallName[];

/** Returns a client that checks each request before it sends it. */
export function withChecks<C extends object>(client: C, local: Daemon["local"]): C {
  return new Proxy(client, {
    get(_, name: CallName) {
      const send = Reflect.get(client, name) as Method;
      if (!Object.hasOwn(REQUEST_OBJECTS, name)) return send;
      const checked = async (request: object, options: CallOptions): Promise<unknown> => {
        const messages = Symbol.asyncIterator in request && (await Array.fromAsync(request as AsyncIterable<object>));
        await checkRequests({ local, signal: options.signal }, name, messages || [request]);
        return send(messages ? replay(messages) : request, options);
      };
      if (!STREAMS.includes(name)) return checked;
      return async function* (request: object, options: CallOptions) {
        yield* (await checked(request, options)) as AsyncIterable<unknown>;
      };
    },
  });
}

/** It can be read again, for a call that is repeated. */
function replay(messages: readonly object[]): AsyncIterable<object> {
  return {
    async *[Symbol.asyncIterator]() {
      for (const message of messages) yield await Promise.resolve(message);
    },
  };
}

/** An operation with several steps calls it first, so that it fails before it changes anything. */
export async function checkRequests(daemon: Daemon, call: CallName, requests: readonly object[]): Promise<void> {
  const feature = (await import("../../proto/model/request-features.ts")).newestFeatureOf(call, requests);
  if (feature !== undefined) await requireFeature(daemon, feature);
}

/** Throws FailedPrecondition if the daemon is too old. */
async function requireFeature({ local, signal }: Daemon, feature: Feature): Promise<void> {
  const { version } = await (await local()).version({}, { signal });
  if (levelOfVersion(version) >= feature.level) return;
  throw preconditionError(
    `${feature.what} needs tsswarm ${firstReleaseOfLevel(feature.level)} or later, and the local daemon runs ${version}: upgrade it first`,
  );
}
