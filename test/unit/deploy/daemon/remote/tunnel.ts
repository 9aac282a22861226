// A client for the Docker API's upgrade routes, independent of the CLI's.

import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { request } from "node:http";
import { type Socket, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import type { TestContext } from "node:test";
import { setImmediate } from "node:timers/promises";
import { type RpcChannel, unixChannel } from "../../../../../proto/rpc/channel.ts";

type WithHandle = Socket & { readonly _handle?: { hasPendingRead(): boolean } | null };

export interface Reply {
  readonly status: number;
  readonly body: string;
}

/** Sends one request on the socket, which stays open for further use. */
export async function send(socket: Socket, target: string, upgrade?: string): Promise<Reply> {
  // Node's client rejects a socket with unread bytes, even if they are TLS session tickets.
  while ((socket as WithHandle)._handle?.hasPendingRead() === true) await setImmediate();
  const [method, path] = target.split(" ");
  const headers = upgrade === undefined ? { Connection: "keep-alive" } : { Connection: "Upgrade", Upgrade: upgrade };
  return new Promise((resolve, reject) => {
    request({ method, path, headers, createConnection: () => socket })
      .on("upgrade", (_response, _socket, head) => {
        socket.unshift(head);
        resolve({ status: 101, body: "" });
      })
      .on("response", (response) =>
        resolve(text(response).then((body) => ({ status: response.statusCode ?? 0, body }))),
      )
      .on("error", reject)
      .end();
  });
}

/** Upgrades the socket to gRPC. The channel reaches it through a Unix socket of its own. */
export async function rpcOver(t: TestContext, socket: Socket): Promise<RpcChannel> {
  const reply = await send(socket, "POST /tsswarm/rpc", "h2c");
  if (reply.status !== 101) throw new Error(`${reply.status} ${reply.body}`);
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-rpc-"));
  const server = createServer((near) => {
    server.close();
    near
      .on("error", () => undefined)
      .pipe(socket)
      .pipe(near);
    socket.on("error", () => undefined).once("close", () => near.destroy());
  });
  await once(server.listen(join(dir, "s")), "listening");
  const channel = unixChannel(join(dir, "s"));
  t.after(() => {
    channel.close();
    server.close();
    socket.destroy();
    rmSync(dir, { recursive: true });
  });
  return channel;
}

/** Handlers for every method of the service, of which only the given ones work. */
export function handlersOf(service: object, given: object): never {
  const missing = (): never => {
    throw new Error("the test has no handler for this call");
  };
  return { ...Object.fromEntries(Object.keys(service).map((name) => [name, missing])), ...given } as never;
}
