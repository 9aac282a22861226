// One call of Docker's plugin protocol: JSON over HTTP on a Unix socket. Responses are untrusted and limited in size.

import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { readAtMost } from "../../../proto/base/bytes.ts";
import { causedBy, preconditionError, unavailable } from "../../../proto/base/errors.ts";
import { isObject, tryParseJson } from "../../../proto/base/json.ts";

const MEDIA_TYPE = "application/vnd.docker.plugins.v1.2+json";
/** Enough for a list of 10,000 volumes. */
const RESPONSE_BYTES_MAX = 4 << 20;
const MESSAGE_LENGTH_MAX = 500;

export type PluginReply = Readonly<Record<string, unknown>>;

export interface PluginCall {
  readonly driver: string;
  /** "VolumeDriver.Mount" */
  readonly method: string;
  readonly body?: object;
}

/** Throws FailedPrecondition if the plugin responded with an error, and Unavailable if the outcome is unknown. */
export async function callPlugin(socketPath: string, call: PluginCall, signal: AbortSignal): Promise<PluginReply> {
  const { driver, method } = call;
  const { status, text } = await post(socketPath, call, signal).catch((error: unknown) => {
    signal.throwIfAborted();
    throw causedBy(error, "Unavailable", `volume plugin ${driver}: ${method} failed`);
  });
  const reply = parse(text);
  const error = typeof reply?.["Err"] === "string" ? reply["Err"] : "";
  if (status !== 200 || error !== "") {
    const message = (error || text.trim() || `status ${status}`).slice(0, MESSAGE_LENGTH_MAX).replace(/\p{Cc}+/gu, " ");
    throw preconditionError(`volume plugin ${driver}: ${method}: ${message}`);
  }
  if (reply !== undefined) return reply;
  throw unavailable(`volume plugin ${driver}: ${method} failed: the response is not a JSON object`);
}

/** Returns the named field of a JSON object, or undefined for any other value. */
export function fieldOf(value: unknown, name: string): unknown {
  return typeof value === "object" && value !== null ? (value as PluginReply)[name] : undefined;
}

async function post(
  socketPath: string,
  { body = {}, method }: PluginCall,
  signal: AbortSignal,
): Promise<{ readonly status: number; readonly text: string }> {
  const headers = { accept: MEDIA_TYPE, "content-type": MEDIA_TYPE };
  const sent = request({ socketPath, method: "POST", path: `/${method}`, headers, agent: false, signal });
  // A later error also ends the response, which reports it.
  sent.on("error", () => undefined);
  try {
    const [response] = (await once(sent.end(JSON.stringify(body)), "response", { signal })) as [IncomingMessage];
    const bytes = await readAtMost(response, RESPONSE_BYTES_MAX);
    if (bytes === undefined) throw unavailable("the response is larger than 4 MiB");
    return { status: response.statusCode ?? 0, text: bytes.toString() };
  } finally {
    sent.destroy();
  }
}

function parse(text: string): PluginReply | undefined {
  const value = tryParseJson(text);
  return isObject(value) ? value : undefined;
}
