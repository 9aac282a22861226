// Tasks that serve HTTPS.

import assert from "node:assert/strict";
import { Agent } from "node:http";
import { createServer } from "node:https";
import { test } from "node:test";
import { TLSSocket } from "node:tls";
import { RouteConfig_Protocol } from "../../../proto/gen/route-specs.ts";
import { endpoint, route } from "../../support/fixtures/routing-table.ts";
import { asTask, echo, echoWebSockets } from "../support/option-fixture.ts";
import { RouterFixture, issued } from "../support/router-fixture.ts";

test("a task with any certificate gets each request's host as SNI, when added at run time and from the file", async (t) => {
  const f = await RouterFixture.open(t);
  const { chainPem, keyPem } = await issued("other.test");
  const server = createServer({ cert: chainPem, key: keyPem }, ({ socket }, response) => {
    response.end(String(socket instanceof TLSSocket && socket.servername));
  });
  echoWebSockets(server);
  const routes = [route("a", { hosts: ["a.test", "b.test"] })];
  const endpoints = [endpoint("a", await asTask(t, server), { protocol: RouteConfig_Protocol.HTTPS })];
  await f.serve({ routes });
  for (const accessLog of [false, true]) {
    await f.serve({ routes, endpoints, config: { accessLog } });
    const agent = new Agent({ keepAlive: true });
    for (const method of ["GET", "POST"])
      for (const host of ["a.test", "b.test", "a.test"])
        assert.equal((await f.http(`${host}:80`, "/", { agent, method })).body, host);
    agent.destroy();
    assert.equal(await echo(f, "ping"), "ping");
  }
});
