// Sends one recorded request as Docker's command did, upgrades and half-closed connections too, and gathers the answer as it comes.

import { type IncomingHttpHeaders, type IncomingMessage, request } from "node:http";
import type { Readable } from "node:stream";
import type { Exchange } from "./recordings.ts";

export interface LiveAnswer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  /** What has come so far. */
  bytes(): Buffer;
  readonly closed: Promise<unknown>;
  /** Whether it came to its proper end. */
  isWhole(): boolean;
  close(): void;
}

const HALF_CLOSE = "<<HALFCLOSE>>";

/** Settles with the head of the answer. `archive` stands for a body that the recording has only the size of. */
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
