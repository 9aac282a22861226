// gRPC over a connection that was upgraded from Docker's API.

import type { IncomingHttpHeaders } from "node:http2";
import type { Duplex } from "node:stream";
import { systemClock } from "../../../../proto/base/clock.ts";
import { type SwarmError, unavailable } from "../../../../proto/base/errors.ts";
import { GrpcClient } from "../../../../proto/buildkit/client.ts";
import { type Connect, type Session, clientOf, responsesOf } from "../../../../proto/rpc/http2/calls.ts";
import type { Client, Service } from "../../../../proto/rpc/methods.ts";
import { statusFromHeaders } from "../../../../proto/rpc/status.ts";
import { daemonError } from "../../errors.ts";

/** Keeps one session, and opens another on the first call after it has closed. Calls are never repeated. */
export function reconnecting(peer: string, upgrade: () => Promise<Duplex>): Connect {
  const lost = (why: string): SwarmError => unavailable(`the connection to ${peer} was lost: ${why}`);
  const failureOf = (trailers: IncomingHttpHeaders): SwarmError | undefined => {
    if (trailers["grpc-status"] === undefined) return lost("the call did not finish");
    const error = statusFromHeaders(trailers, peer);
    if (error === undefined || error.code === "Cancelled") return error;
    return daemonError(error.code, error.message, { cause: error, reason: error.reason });
  };
  let session: Promise<Session> | undefined;
  const open = async (): Promise<Session> => {
    const client = new GrpcClient(await upgrade(), { broken: lost, failureOf });
    client.keepAlive(systemClock);
    void client.closed.then(() => (session = undefined));
    return { peer, client };
  };
  return () =>
    (session ??= open().catch((error: unknown) => {
      session = undefined;
      throw error;
    }));
}

export function createRemoteClient<S extends Service>(service: S, connect: Connect): Client<S> {
  return clientOf(service, (call) => responsesOf(call, connect));
}
