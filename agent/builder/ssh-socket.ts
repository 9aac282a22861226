// A local socket that forwards to the client's SSH agent, for RUN steps and git.

import { once } from "node:events";
import { createServer } from "node:net";
import { abortable } from "../../proto/base/abort.ts";
import { errorText } from "../../proto/base/errors.ts";
import { Group } from "../../proto/base/task-group.ts";
import type { Logger } from "../../proto/base/log.ts";
import type { SshAgent } from "./types.ts";

const CONNECTIONS_MAX = 128;

export async function serveAgent(
  agent: SshAgent,
  path: string,
  work: { readonly logger: Logger; readonly signal: AbortSignal },
): Promise<AsyncDisposable> {
  await using held = new AsyncDisposableStack();
  const connections = new Group(work.signal);
  const broke = (error: unknown): void => work.logger.debug("SSH agent connection failed", { error: errorText(error) });
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    socket.on("error", broke);
    connections.spawn((signal) =>
      abortable(agent(socket, signal), signal)
        .catch(broke)
        .finally(() => socket.destroySoon()),
    );
  });
  server.maxConnections = CONNECTIONS_MAX;
  held.defer(() => {
    server.close();
    connections.stop();
    return connections.join();
  });
  await once(server.on("error", broke).listen(path), "listening");
  return held.move();
}
