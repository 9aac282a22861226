// Tunnels a connection through a bidirectional gRPC call.

import type { Duplex } from "node:stream";
import { pipeline } from "node:stream/promises";
import type { Messages } from "../../../../../proto/buildkit/messages.ts";
import type { Chunk } from "../../../../../proto/gen/buildkit.ts";

/** Resolves when the call's stream ends. A failure is reported to the peer by closing the connection. */
export async function tunnel(connection: Duplex, call: Messages<Chunk, Chunk>, onEnd?: () => void): Promise<void> {
  async function send(): Promise<void> {
    for await (const data of connection.iterator({ destroyOnReturn: false })) await call.send({ data: data as Buffer });
    onEnd?.();
  }
  async function* received(): AsyncGenerator<Uint8Array> {
    for await (const { data } of call) yield data;
  }
  const receiving = pipeline(received(), connection);
  await Promise.race([receiving, send().then(() => receiving)]).catch(() => connection.destroy());
}
