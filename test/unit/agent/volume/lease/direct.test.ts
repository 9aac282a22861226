// The direct connection of two keepers.

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, type Socket, createServer } from "node:net";
import { tmpdir } from "node:os";
import { type TestContext, test } from "node:test";
import { dialHome, greetStandby, keyOf } from "../../../../../agent/volume/lease/keeper/direct.ts";
import { closeWithTunnel } from "../../../../../agent/volume/lease/keeper/tunnel.ts";
import { socketPair } from "../../../../../native/socket-pair.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";

const clock = new ManualClock();
const SECURED = { leaseId: "l", key: keyOf({ leaseId: "l", secret: "s" }), clock };

/** A home that echoes. */
async function home(t: TestContext) {
  const echo = async (socket: Socket) => {
    await once(
      socket.on("error", () => undefined),
      "data",
    );
    const secure = await greetStandby(socket, SECURED);
    secure?.pipe(secure);
  };
  const server = createServer((socket) => void echo(socket));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  return { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
}

for (const tunnel of [undefined, "/proc/self/ns/net"])
  test(
    `the standby reaches the home ${tunnel ? "inside" : "without"} a tunnel`,
    { skip: tunnel !== undefined && process.getuid?.() !== 0 },
    async (t) => {
      const socket =
        (await dialHome({ ...(await home(t)), ...(tunnel && { tunnel }) }, SECURED)) ?? assert.fail("no connection");
      socket.write("renewal");
      assert.equal(String(await once(socket, "data")), "renewal");
      socket.destroy();
    },
  );

test("a dial fails with the wrong key, and never leaves a tunnel that is down", async (t) => {
  const port = await home(t);
  assert.equal(await dialHome(port, { ...SECURED, key: keyOf({ leaseId: "l", secret: "other" }) }), undefined);
  assert.equal(await dialHome({ ...port, tunnel: "/nonexistent" }, SECURED), undefined);
});

test("a connection ends when its tunnel's namespace is replaced", async (t) => {
  const dir = mkdtempSync(`${tmpdir()}/tunnel-`);
  t.after(() => rmSync(dir, { recursive: true }));
  for (const name of ["pin", "next"]) writeFileSync(`${dir}/${name}`, "");
  const [near, far] = socketPair();
  closeWithTunnel(near, `${dir}/pin`, clock);
  await clock.advance(2_000);
  assert.equal(near.destroyed, false);
  renameSync(`${dir}/next`, `${dir}/pin`);
  await clock.advance(1_000);
  assert.equal(near.destroyed, true);
  far.destroy();
});
