// The keys for mutual TLS between routers and the dashboard.

import assert from "node:assert/strict";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { connect, createServer } from "node:tls";
import { dashboardKeys } from "../../../../../manager/mechanisms/ca/dashboard-keys.ts";
import { DASHBOARD_SERVER_NAME } from "../../../../../proto/model/routes/dashboard.ts";
import { type TlsIdentity, serverContext } from "../../../../../proto/rpc/tls.ts";
import { newRoot } from "../../../../support/fixtures/root-ca.ts";

async function isServed(manager: TlsIdentity, router: TlsIdentity): Promise<boolean> {
  const server = createServer({ ...serverContext(manager), requestCert: true }, (socket) => socket.end("page"));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const socket = connect({ ...serverContext(router), host: "127.0.0.1", port, servername: DASHBOARD_SERVER_NAME });
  const body = await text(socket).catch(() => "");
  server.close();
  return body === "page";
}

test("every manager derives the same keys from the root", async () => {
  const root = await newRoot();
  assert.deepEqual(await dashboardKeys(root), await dashboardKeys(root));
});

test("a router and a dashboard accept only each other, within one cluster", async () => {
  const [ours, theirs] = [await dashboardKeys(await newRoot()), await dashboardKeys(await newRoot())];
  assert.equal(await isServed(ours.manager, ours.router), true);
  assert.equal(await isServed(ours.manager, { ...theirs.router, caPem: ours.router.caPem }), false);
  assert.equal(await isServed({ ...theirs.manager, caPem: ours.manager.caPem }, ours.router), false);
  assert.equal(await isServed({ ...ours.router, caPem: ours.manager.caPem }, ours.router), false);
});
