// Errors of the client, the same on both transports.

import {
  type ErrorCode,
  SwarmError,
  type SwarmErrorOptions,
  errorText,
  isSwarmError,
} from "../../proto/base/errors.ts";
import { because } from "../../proto/base/reason.ts";
import { NO_DAEMON_ADVICE } from "./transport/no-daemon.ts";

/** An error that the daemon reported. The CLI prints it after "Error response from daemon: ". */
export function daemonError(code: ErrorCode, message: string, options: SwarmErrorOptions = {}): SwarmError {
  return new SwarmError(code, message, { ...options, details: { ...options.details, from: "daemon" } });
}

export function isFromDaemon(error: unknown): boolean {
  return isSwarmError(error) && error.details["from"] === "daemon";
}

export function cannotConnect(path: string, cause: unknown): SwarmError {
  const isDenied = errorText(cause).includes("EACCES");
  const advice = isDenied ? "permission denied: run it as root" : NO_DAEMON_ADVICE;
  const message = `Cannot connect to the tsswarm daemon at unix://${path}. ${advice}`;
  return new SwarmError("Unavailable", message, { cause, reason: because("cannot-connect") });
}

/** Words a parser's message as Docker does for a flag, without a first clause such as `invalid duration "5": `. */
export function invalidFlagText(message: string, { flag, value }: Readonly<Record<"flag" | "value", string>>): string {
  const at = message.indexOf(`"${value}"`);
  const end = at <= 0 || message.lastIndexOf(":", at) >= 0 ? -1 : message.indexOf(": ", at + value.length + 2);
  return `invalid argument "${value}" for "${flag}" flag: ${end < 0 ? message : message.slice(end + 2)}`;
}
