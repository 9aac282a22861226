// The gRPC connection to the daemon. Each service's messages are loaded when its client is first used.

import { hasReason, isSwarmError } from "../../../proto/base/errors.ts";
import { rpcSocketOf } from "../../../proto/base/socket-links.ts";
import { ControlService } from "../../../proto/gen/control.ts";
import { LocalService } from "../../../proto/gen/local.ts";
import { SocketChannel } from "../../../proto/rpc/http2/socket-channel.ts";
import type { Client } from "../../../proto/rpc/methods.ts";
import { cannotConnect, daemonError } from "../errors.ts";

export interface Connection {
  readonly local: () => Client<typeof LocalService>;
  readonly control: () => Client<typeof ControlService>;
  close(): void;
}

/** `sudoUser` is the user who ran the command with sudo. */
export function openConnection(path: string, sudoUser = ""): Connection {
  const user = sudoUser === "" || sudoUser === "root" ? undefined : `${sudoUser} (as root)`;
  const channel = new SocketChannel(rpcSocketOf(path));
  let local: Client<typeof LocalService> | undefined;
  let control: Client<typeof ControlService> | undefined;
  return {
    local: () => (local ??= wrapClient(channel.client(LocalService), channel, user)),
    control: () => (control ??= wrapClient(channel.client(ControlService), channel, user)),
    close: () => channel.close(),
  };
}

type Method = (request: unknown, options: unknown) => Promise<unknown> | AsyncIterable<unknown>;

/** Wraps a client to send the user's name, mark the daemon's errors as such and explain an unreachable daemon. */
function wrapClient<C extends object>(client: C, { path }: SocketChannel, user: string | undefined): C {
  const reword = (error: unknown): unknown => {
    if (!isSwarmError(error) || error.code === "Cancelled") return error;
    // Without a cause, the error is the daemon's, about another node that it could not reach.
    if (hasReason(error, "cannot-connect") && error.cause !== undefined) return cannotConnect(path, error);
    return daemonError(error.code, error.message, { cause: error, reason: error.reason });
  };
  const reworded = async function* (stream: AsyncIterable<unknown>): AsyncGenerator {
    try {
      yield* stream;
    } catch (error) {
      throw reword(error);
    }
  };
  const entries = Object.entries(client as Record<string, Method>).map(([name, method]) => [
    name,
    (request: unknown, options: object) => {
      const answer = method(request, { ...options, user });
      return answer instanceof Promise
        ? answer.catch((error: unknown) => {
            throw reword(error);
          })
        : reworded(answer);
    },
  ]);
  return Object.fromEntries(entries) as C;
}
