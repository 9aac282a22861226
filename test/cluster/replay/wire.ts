// Sends one recorded request as the docker CLI did, including upgrades and half-closes, and collects the response as it
// arrives.

import { type IncomingHttpHeaders, type IncomingMessage, request } from "node:http";
import type { Readable } from "node:stream";
import type { Exchange } from "./recordings.ts";

export interface LiveAnswer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  /** The bytes received so far. */
  bytes(): Buffer;
  readonly closed: Promise<unknown>;
  /** Whether the response ended cleanly. */
  isWhole(): boolean;
  close(): void;
}

const HALF_CLOSE = "<<HALFCLOSE>>";

/** Resolves when the response head arrives. `archive` replaces a body of which only the size was recorded. */
export function send(
  socketPath: string,
  { req, reqBody, reqHeaders }: Exchange,
  archive: Buffer | undefined,
): Promise<LiveAnswer> {
  const [method, path] = req.split(" ");
  const body = "upgrade" in reqHeaders ? (/^\{.*\n/.exec(reqBody)?.[0] ?? "") : reqBody;
  const input = reqBody.slice(body.length);
  return new Promise((resolve, reject) => {
    request({ socketPath, method, path, headers: reqHeaders, agent: false }, (head) => resolve(gathered(head, head)))
      .on("upgrade", (head, socket, first) => {
        socket.unshift(first);
        resolve(gathered(head, socket));
        socket.write(input.replace(HALF_CLOSE, ""));
        if (input.endsWith(HALF_CLOSE)) socket.end();
      })
      .on("error", reject)
      .end(body.startsWith("<binary") ? archive : body);
  });
}

function gathered({ headers, statusCode = 0 }: IncomingMessage, body: Readable): LiveAnswer {
  const pieces: Buffer[] = [];
  body.on("data", (piece: Buffer) => pieces.push(piece));
  return {
    status: statusCode,
    headers,
    bytes: () => Buffer.concat(pieces),
    closed: new Promise((resolve) => body.on("close", resolve).on("error", resolve)),
    isWhole: () => body.readableEnded,
    close: () => body.destroy(),
  };
}
