// On a hijacked connection no output arrives together with the header, however late the client reads it.

import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import type { Route } from "../../../deploy/engine-api/route.ts";
import { served } from "./served.ts";

const UPGRADE = "Connection: Upgrade\r\nUpgrade: tcp\r\n";

for (const [path, headers] of [
  ["/exec/one/start", UPGRADE],
  ["/exec/one/start", ""],
  ["/containers/one/attach", UPGRADE],
])
  test(`the output of ${path} waits until the header is read, ${headers ? "with" : "without"} an upgrade`, async (t) => {
    const spoken = Promise.withResolvers<undefined>();
    async function* talk(input: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
      const typed = await text(input);
      spoken.resolve(undefined);
      yield typed;
    }
    const route: Route = () => ({ kind: "hijack", headers: {}, talk });
    const { api } = await served(t, { "POST /exec/{ref}/start": route, "POST /containers/{ref}/attach": route });
    // Paused before it connects, the socket leaves what arrives in the kernel.
    const socket = connect({ path: api.socketPath, allowHalfOpen: true }).pause();
    t.after(() => socket.destroy());
    socket.end(`POST ${path} HTTP/1.1\r\n${headers}\r\nhello`);
    await spoken.promise;
    await setTimeout(60);
    const reads: string[] = [];
    await once(socket.on("data", (piece: Buffer) => reads.push(piece.toString())).resume(), "end");
    assert.match(reads[0] ?? "", /^HTTP\/1.1 (101|200) [^]*\r\n\r\n$/);
    assert.deepEqual(reads.slice(1), ["hello"]);
  });
