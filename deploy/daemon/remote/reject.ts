// Answers the first request of a connection that is not admitted. Its bytes never reach the Docker API server.

import type { Socket } from "node:net";
import type { Clock } from "../../../proto/base/clock.ts";
import type { SwarmError } from "../../../proto/base/errors.ts";
import { errorResponse } from "../http/server/response.ts";
import { serializeResponse } from "../http/server/send.ts";

/** Time to send the request and read the response. */
const OPEN_MS_MAX = 5_000;

export function rejectConnection(socket: Socket, error: SwarmError, clock: Clock): void {
  if (socket.destroyed) return;
  socket.once(
    "close",
    clock.after(OPEN_MS_MAX, () => socket.destroy()),
  );
  const response = errorResponse(error, error.code === "ResourceExhausted" ? 429 : undefined);
  // Clients treat a response that precedes their request as a broken connection. Further input is discarded.
  socket.once("data", (first: Buffer) => {
    socket.end(serializeResponse(first.toString("latin1", 0, 5) === "HEAD " ? { ...response, body: "" } : response));
  });
}
