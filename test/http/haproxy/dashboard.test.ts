// The dashboard's route while some managers are down.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:https";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { dashboardKeys } from "../../../manager/mechanisms/ca/dashboard-keys.ts";
import { serverContext } from "../../../proto/rpc/tls.ts";
import { eventually } from "../../cluster/support/timeouts.ts";
import { newRoot } from "../../support/fixtures/root-ca.ts";
import { route } from "../../support/fixtures/routing-table.ts";
import { asTask } from "../support/option-fixture.ts";
import { RouterFixture, issued } from "../support/router-fixture.ts";

const CLIENTS = Array.from({ length: 50 }, (_, index) => `127.0.0.${index + 1}`);

test("every client reaches one of the remaining managers, and a manager that returns is used again", async (t) => {
  const f = await RouterFixture.open(t);
  const { manager, router } = await dashboardKeys(await newRoot());
  const tls = { ...serverContext(manager), requestCert: true };
  const managers = await Promise.all(
    ["m1", "m2", "m3", "m4", "m5"].map(async (nodeId) => {
      const server = createServer(tls, (_, response) => response.end(nodeId));
      return { nodeId, host: "127.0.0.1", port: (await asTask(t, server)).port, server };
    }),
  );
  const dashboard = { managers, clientPem: router.certPem + router.keyPem, caPem: router.caPem };
  await f.serve({ routes: [route("a", {}, { dashboard })], certificates: [await issued("a.test")] });
  const answers = async (headers = {}) => {
    const bodies = [];
    for (const from of CLIENTS) bodies.push((await f.https("a.test", "/", { from, headers })).body);
    return bodies;
  };
  const signedInOnM1 = { cookie: "__Host-tsswarm-manager=m1" };
  const initial = await answers();
  assert.deepEqual(new Set(initial), new Set(["m1", "m2", "m3", "m4", "m5"]));

  const failed = managers.slice(0, 2);
  for (const { server } of failed) server.close();
  const remaining = await answers();
  assert.deepEqual(new Set(remaining), new Set(["m3", "m4", "m5"]));
  assert.deepEqual(await answers(signedInOnM1), remaining);

  for (const { host, port, server } of failed) await once(server.listen(port, host), "listening");
  assert.deepEqual(new Set(await answers(signedInOnM1)), new Set(["m1"]));
  await eventually(async () => isDeepStrictEqual(await answers(), initial) || undefined);
});
