// A node runs its keeper only for its own leases.

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { VolumeLeases } from "../../../../../agent/volume/lease/leases.ts";
import type { LeasesOptions } from "../../../../../agent/volume/lease/paths.ts";
import { socketPair } from "../../../../../native/socket-pair.ts";
import { silentLogger as logger } from "../../../../../proto/base/log.ts";
import { systemRandom as random } from "../../../../../proto/base/random.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";

const LEASE = { id: "l", volume: "data", standbyNodeId: "w2", maxLossMs: 15_000, isShort: true };

/** A home that is offered LEASE until `withdraw`. Its keeper is only a flag. */
async function offered(t: TestContext) {
  const dir = mkdtempSync(join(tmpdir(), "leases-"));
  t.after(() => rmSync(dir, { recursive: true }));
  const clock = new ManualClock();
  const options = { stateDir: dir, runDir: dir, isMember: () => true, clock, random, logger };
  const leases = new VolumeLeases(options as unknown as LeasesOptions);
  const service = await leases.load();
  await clock.advance(0);
  const keeper = { isRunning: false, started: Promise.withResolvers<undefined>() };
  Object.assign(service.keeper, {
    mount: () => mkdirSync(join(dir, "keeper"), { recursive: true }),
    ensure: () => keeper.started.promise.then(() => (keeper.isRunning = true)),
    stop: () => Promise.resolve((keeper.isRunning = false)),
  });
  const offer = new AbortController();
  service.homes
    .holderOf("data")
    .offer(LEASE, offer.signal)
    .catch(() => undefined);
  service.publish();
  await clock.advance(0);
  return { clock, keeper, leases, service, withdraw: () => offer.abort() };
}

test("a keeper is stopped if its only lease ended while it started", async (t) => {
  const { clock, keeper, withdraw } = await offered(t);
  withdraw();
  await clock.advance(0);
  keeper.started.resolve(undefined);
  await clock.advance(500);
  assert.equal(keeper.isRunning, false);
});

test("only a greeting for one of the home's leases reaches the keeper", async (t) => {
  const { leases, service } = await offered(t);
  const connect = t.mock.method(service.keeper, "connect");
  for (const id of ["other", "constructor", "", LEASE.id]) {
    const [near, far] = socketPair();
    leases.route(far, () => assert.fail("it was served"));
    near.write(`tsswarm-lease ${id}\n`);
    await once(near.resume(), "end");
    near.destroy();
  }
  assert.deepEqual(
    connect.mock.calls.map((call) => call.arguments[0].leaseId),
    [LEASE.id],
  );
});
