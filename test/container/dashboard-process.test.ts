// Passes a router's connection from the daemon to the dashboard's real process.

import assert from "node:assert/strict";
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { get } from "node:https";
import { type AddressInfo, createServer } from "node:net";
import { test } from "node:test";
import { ServerProcess } from "../../deploy/daemon/dashboard/server-process.ts";
import { dashboardKeys } from "../../manager/mechanisms/ca/dashboard-keys.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { silentLogger } from "../../proto/base/log.ts";
import { DASHBOARD_SERVER_NAME } from "../../proto/model/routes/dashboard.ts";
import { serverContext } from "../../proto/rpc/tls.ts";
import { newRoot } from "../support/fixtures/root-ca.ts";

const HOST = "dash.example.com";
const ORIGIN = `https://${HOST}`;

test("the bytes that arrive while a connection is being passed on reach the dashboard", async (t) => {
  const keys = await dashboardKeys(await newRoot());
  const dashboard = new ServerProcess({
    clock: systemClock,
    logger: silentLogger,
    onConnect: () => assert.fail("nobody signs in"),
    onSso: () => assert.fail("nobody signs in"),
    onSignOut: () => assert.fail("nobody signs in"),
  });
  t.after(() => dashboard.kill("the test has ended"));
  await dashboard.start({
    type: "start",
    settings: { listen: undefined, origins: [], routeOrigins: [ORIGIN], managerPath: "", entry: ORIGIN, cluster: "m1" },
    tls: undefined,
    routerTls: serverContext(keys.manager),
  });
  const clusterPort = createServer((socket) => dashboard.acceptRouter(socket, "")).unref();
  await once(clusterPort.listen(0, "127.0.0.1"), "listening");
  const { port } = clusterPort.address() as AddressInfo;
  const target = { host: "127.0.0.1", port, servername: DASHBOARD_SERVER_NAME, agent: false };
  // Sockets are sent one at a time, so most of these wait in a queue.
  const requests = Array.from({ length: 8 }, () =>
    get({ ...target, ...serverContext(keys.router), headers: { host: HOST } }),
  );
  for (const [page] of await Promise.all(requests.map((request) => once(request, "response"))))
    assert.equal((page as IncomingMessage).resume().statusCode, 200);
});
