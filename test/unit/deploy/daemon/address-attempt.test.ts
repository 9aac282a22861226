// Requests to CAs and webhooks must not abandon a distant address after Node's default of 250 ms.

import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, Socket, type TcpNetConnectOpts, createServer } from "node:net";
import { test } from "node:test";
import { acmeRequester } from "../../../../deploy/daemon/outbound/acme-http.ts";
import { webhookPoster } from "../../../../deploy/daemon/outbound/post-webhook.ts";
import { systemClock } from "../../../../proto/base/clock.ts";

test("each address of a CA or a webhook gets a second to connect", async (t) => {
  const server = createServer((socket) => socket.destroy());
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const { port } = server.address() as AddressInfo;
  const { mock } = t.mock.method(Socket.prototype, "connect");
  const request = { url: `https://127.0.0.1:${port}/`, method: "POST", caPem: "", body: "", headers: {} };
  for (const client of [acmeRequester, webhookPoster])
    await assert.rejects(client(systemClock, () => Promise.resolve({}))(request, t.signal));
  const options = mock.calls.map((call) => call.arguments[0] as unknown as TcpNetConnectOpts);
  const limitsMs = options
    .filter((each) => String(each.port) === String(port))
    .map((each) => each.autoSelectFamilyAttemptTimeout);
  assert.deepEqual(limitsMs, [1_000, 1_000]);
});
