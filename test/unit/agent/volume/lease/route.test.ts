// The image port looks at a connection's first bytes for the keeper, and leaves them to whoever serves it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { connect } from "node:tls";
import { KeeperProcess } from "../../../../../agent/volume/lease/keeper/process.ts";
import { peekServerName } from "../../../../../deploy/daemon/remote/client-hello.ts";
import { socketPair } from "../../../../../native/socket-pair.ts";
import { systemClock as clock } from "../../../../../proto/base/clock.ts";
import { silentLogger as logger } from "../../../../../proto/base/log.ts";

const keeper = new KeeperProcess({
  dir: "/nonexistent",
  marksDir: "/nonexistent",
  isHomeOf: () => true,
  clock,
  logger,
});

test("a TLS connection can still be routed by its server name", async () => {
  const [near, far] = socketPair();
  const client = connect({ socket: near, servername: "data.swarm-pipe" }).on("error", () => undefined);
  const name = await new Promise((resolve) => keeper.route(far, () => resolve(peekServerName(far))));
  for (const socket of [client, far]) socket.destroy();
  assert.equal(name, "data.swarm-pipe");
});

test("a greeting is dropped while no keeper runs", async () => {
  const [near, far] = socketPair();
  keeper.route(far, () => assert.fail("it was served"));
  near.write("tsswarm-lease l\n");
  await new Promise((resolve) => near.resume().once("end", resolve));
  near.destroy();
  assert.ok(far.destroyed);
});
