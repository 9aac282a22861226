// Sends requests to this host's dockerd.

import { readFile } from "node:fs/promises";
import { Readable } from "node:stream";
import { defaultInitPath } from "../../../native/index.ts";
import { SwarmError, hasReason, invalid } from "../../../proto/base/errors.ts";
import { tryParseJson } from "../../../proto/base/json.ts";
import { TAR_END, memberBlocks } from "../../../proto/base/tar-blocks.ts";
import type { CallDockerdRequest } from "../../../proto/gen/migrate.ts";
import { HttpTransport, type Route } from "../../client/transport/http.ts";

/** Without a version, each dockerd uses its newest, so a specification that is sent back loses no field. */
const ANY_VERSION = "";
const ROUTE = /^(GET|POST|PUT|DELETE) \/[\w/{}]{1,100}$/;

/** Resolves with the body once the headers have arrived. */
export async function callDockerd(
  socket: string,
  { json = "", query = {}, ref = "", route = "", sendsHelper }: Partial<CallDockerdRequest>,
  signal: AbortSignal,
): Promise<AsyncIterable<Buffer>> {
  if (!ROUTE.test(route)) throw invalid(`invalid route ${JSON.stringify(route.slice(0, 100))}`);
  const body = tryParseJson(json) as object | undefined;
  const content = sendsHelper === true ? { archive: await helperArchive() } : body && { body };
  try {
    return await new HttpTransport(socket, signal, ANY_VERSION).stream(route as Route, { ref, query, ...content });
  } catch (cause) {
    if (!hasReason(cause, "cannot-connect")) throw cause;
    const message = `dockerd is not listening on ${socket}: start it, or set tsswarmd's --dockerd-socket`;
    throw new SwarmError("FailedPrecondition", message, { cause });
  }
}

async function helperArchive(): Promise<AsyncIterable<Uint8Array>> {
  const member = { path: "tsswarm-init", mode: 0o755, data: await readFile(defaultInitPath()) };
  return Readable.from([...memberBlocks(member), TAR_END]);
}
