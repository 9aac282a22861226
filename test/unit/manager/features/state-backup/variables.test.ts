// Tests that a stack's stored variables survive a state backup and its restore.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { newKeyAndRequest } from "../../../../../agent/identity/csr.ts";
import { encodeBackup } from "../../../../../manager/features/state-backup/format.ts";
import { restoreGroup } from "../../../../../manager/features/state-backup/restore.ts";
import { getStackVariables } from "../../../../../manager/lifecycle/stacks/variables/calls.ts";
import { putVariables } from "../../../../../manager/lifecycle/stacks/variables/record.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { makeClusterCa } from "../../../../support/manager/cluster-ca.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";

test("a restored cluster has the stored variables", async () => {
  const [clock, random] = [new ManualClock(), seededRandom(1)];
  const { clusterId, store } = await makeClusterCa({ seed: 1, clock });
  const variables = { values: { PASSWORD: "hunter2" } };
  await store.update((tx) => putVariables(tx, { stack: "shop", revision: "r1", variables, user: undefined }));
  const backup = Readable.from([...encodeBackup({ clusterId, index: 2, createdAtMs: 1 }, store.save())]);
  const request = { backup, nodeId: "m1", availability: 0 as const, csrPem: (await newKeyAndRequest()).csrPem };
  const { draft } = await restoreGroup({ clock, random, advertiseAddr: "192.0.2.1:2377" }, request);
  assert.deepEqual(getStackVariables(draft.view(), { stack: "shop", from: "" }).variables, variables);
});
