// Errors of the client, the same on both transports.

import { type ErrorCode, SwarmError, errorText } from "../../proto/base/errors.ts";
import { NO_DAEMON_ADVICE } from "./transport/no-daemon.ts";

/** An error that the daemon reported. The CLI prints it after "Error response from daemon: ". */
export function daemonError(
  code: ErrorCode,
  message: string,
  details: Readonly<Record<string, string>> = {},
): SwarmError {
  return new SwarmError(code, message, { details: { ...details, from: "daemon" } });
}

export function cannotConnect(path: string, cause: unknown): SwarmError {
  const isDenied = errorText(cause).includes("EACCES");
  const advice = isDenied ? "permission denied: run it as root" : NO_DAEMON_ADVICE;
  return new SwarmError("Unavailable", `Cannot connect to the tsswarm daemon at unix://${path}. ${advice}`, { cause });
}
