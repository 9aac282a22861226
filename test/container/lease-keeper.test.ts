// Two real keepers renew and grant a short lease for two volumes, whose writer runs in a real fence.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { bootTimeMs } from "../../native/index.ts";
import { LEASE_MS, SHORT } from "../../proto/model/volume/lease.ts";
import { NEVER } from "./support/engine.ts";
import { DATA } from "./support/leased-volume.ts";
import { shortLease } from "./support/short-lease.ts";

test("a lease outlasts its keepers, is waived while one replica is behind, and can then be revoked", async (t) => {
  const { expire, home, keeperPid, standby, state, term } = await shortLease(t);
  await home.volumes.create({ name: "more", driver: "", labels: {}, options: {} }, NEVER);
  await home.write({}, [{ ...DATA, source: "more", target: "/more" }, DATA]);
  assert.deepEqual([term()?.lengthMs, home.fences().length], [SHORT.leaseMs, 2]);
  for (const side of ["home", "standby"] as const) {
    process.kill(keeperPid(side), "SIGKILL");
    const killedMs = bootTimeMs();
    await home.until(() => (term()?.sentMs ?? 0) > killedMs && term()?.lengthMs === SHORT.leaseMs);
  }
  state.replicates = false;
  await home.until(() => state.status.isBehind === true);
  await assert.rejects(expire(true), /further behind than failover-max-loss allows/);
  await home.untilWritten();
  state.replicates = true;
  await home.until(() => state.status.isBehind === false);
  assert.equal(home.leader.disarms, 0);
  await expire(true);
  const size = home.size();
  await standby.grantor.untilExpired("more", AbortSignal.timeout(1_000));
  await sleep(300);
  assert.equal(home.size(), size);
});

test("without a direct connection the daemons relay long renewals, also for the keeper of a new release", async (t) => {
  const { dirs, home, term } = await shortLease(t, { isDirect: false });
  assert.equal(term()?.lengthMs, LEASE_MS);
  writeFileSync(`${dirs.standby}/release`, "earlier");
  await home.until(() => readFileSync(`${dirs.standby}/release`, "utf8") !== "earlier");
  const replacedMs = bootTimeMs();
  await home.until(() => (term()?.sentMs ?? 0) > replacedMs);
  assert.equal(home.leader.disarms, 0);
});
