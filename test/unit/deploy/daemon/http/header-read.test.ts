// On a hijacked connection no output arrives together with the header, however late the client reads it.

import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import type { Route } from "../../../../../deploy/daemon/http/route.ts";
import { served } from "./served.ts";

const UPGRADE = "Connection: Upgrade\r\nUpgrade: tcp\r\n";

/** A loopback address that no other test process uses. */
const AT = { host: `127.${64 + (process.pid >> 16)}.${(process.pid >> 8) & 255}.${process.pid & 255}`, port: 23_761 };

for (const [path, headers, way] of [
  ["/exec/one/start", UPGRADE, "unix"],
  ["/exec/one/start", "", "unix"],
  ["/containers/one/attach", UPGRADE, "unix"],
  ["/exec/one/start", UPGRADE, "tcp"],
])
  test(`the output of ${path} waits until the header is read, on ${way} ${headers ? "with" : "without"} an upgrade`, async (t) => {
    const spoken = Promise.withResolvers<undefined>();
    async function* talk(input: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
      const typed = await text(input);
      spoken.resolve(undefined);
      yield typed;
    }
    const route: Route = () => ({ kind: "hijack", headers: {}, talk });
    const routes = { "POST /exec/{ref}/start": route, "POST /containers/{ref}/attach": route };
    const { api } = await served(t, routes, way === "tcp" ? ["-H", `tcp://${AT.host}:${AT.port}`] : []);
    // The socket is paused before it connects, so incoming data stays in the kernel.
    const socket = connect({ ...(way === "tcp" ? AT : { path: api.socketPath }), allowHalfOpen: true }).pause();
    t.after(() => socket.destroy());
    socket.end(`POST ${path} HTTP/1.1\r\n${headers}\r\nhello`);
    await spoken.promise;
    await setTimeout(100);
    const reads: string[] = [];
    await once(socket.on("data", (piece: Buffer) => reads.push(piece.toString())).resume(), "end");
    assert.match(reads[0] ?? "", /^HTTP\/1.1 (101|200) [^]*\r\n\r\n$/);
    assert.deepEqual(reads.slice(1), ["hello"]);
  });
