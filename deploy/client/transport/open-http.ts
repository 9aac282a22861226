// Finds the HTTP API of the daemon that -H or TSSWARM_HOST names.

import { accessSync } from "node:fs";
import { unavailable } from "../../../proto/base/errors.ts";
import { apiSocketOf } from "../../../proto/base/socket-links.ts";
import { cannotConnect } from "../errors.ts";
import { HttpTransport } from "./http.ts";

/** Throws Unavailable. */
export function openHttpTransport(socket: string, signal: AbortSignal): HttpTransport {
  const path = apiSocketOf(socket);
  if (path !== undefined) return new HttpTransport(path, signal);
  try {
    accessSync(socket);
  } catch (error) {
    throw cannotConnect(socket, error);
  }
  throw unavailable(`unix://${socket} is not the socket of a running tsswarm daemon: check -H and TSSWARM_HOST`);
}
