// Tests the CLI's side of an attach or exec when the daemon closes the connection with unread input.

import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { hijacked } from "../../../../deploy/client/transport/hijacked.ts";
import { settled } from "../../../support/time/manual-clock.ts";
import { folderOf } from "../daemon/http/served.ts";

for (const inputBytes of [10, 5_000_000])
  for (const outputBytes of [10, 150_000])
    test(`a late reader gets all ${outputBytes} bytes, although ${inputBytes} bytes of input were not read`, async (t) => {
      const path = `${folderOf(t)}/socket`;
      const server = createServer({ pauseOnConnect: true }).listen(path);
      t.after(() => server.close());
      const { input, output } = hijacked(connect(path));
      const [daemon] = (await once(server, "connection")) as [Socket];
      input.write(Buffer.alloc(inputBytes));
      await settled();
      daemon.write(Buffer.alloc(outputBytes), () => daemon.destroy());
      await once(daemon, "close");
      input.write("more");
      for (let turn = 0; turn < 10; turn++) await settled();
      assert.equal((await buffer(output)).length, outputBytes);
    });
