// Simulates a week with 100 nodes, 2,000 tasks and a deploy every ten minutes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { LOCAL } from "../../support/clusters/network-control.ts";
import { checkWeek } from "./checks.ts";
import { withBusyWeek } from "./on-disk.ts";
import { DAY_MS } from "./week.ts";

test("a busy week stays within its disk and memory limits, and queries for every minute are correct", (t) =>
  withBusyWeek(async ({ cluster, diskMib, heldMib, record }) => {
    const within = (what: string, { mib, max }: { readonly mib: number; readonly max: number }): void => {
      t.diagnostic(`${what}: ${mib.toFixed(0)} MiB`);
      assert.ok(mib <= max, `${what}: ${mib} MiB, more than ${max}`);
    };
    within("disk", { mib: diskMib, max: 512 });
    const restMib = heldMib();
    within("memory of the state and its history", { mib: restMib, max: 64 });
    const view = await cluster.historyStore.history.stateAt(cluster.clock.now() - 3 * DAY_MS, LOCAL.signal);
    within("memory of a past state", { mib: heldMib() - restMib, max: 64 });
    assert.ok(view.tasks.count() > 2_000);
    await checkWeek(cluster, record);
  }));
