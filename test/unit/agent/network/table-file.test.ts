// Tests that the saved network table has each change without waiting for the next rewrite.

import assert from "node:assert/strict";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { test } from "node:test";
import type { DefaultBridge } from "../../../../agent/network/bridge/default-bridge.ts";
import { ClusterNetworks } from "../../../../agent/network/cluster-networks.ts";
import { TableFile } from "../../../../agent/network/table/table-file.ts";
import { NetworkTableCopy } from "../../../../agent/network/table/table.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { silentLogger as logger } from "../../../../proto/base/log.ts";
import { NetworkTableChange_Action as Action, NetworkTableMessage } from "../../../../proto/gen/networks.ts";
import { eventually } from "../../../cluster/support/timeouts.ts";

test("changes are saved at once, and a torn append loses only itself", async (t) => {
  const dir = mkdtempSync(`${tmpdir()}/table-`);
  t.after(() => rmSync(dir, { recursive: true }));
  const path = `${dir}/table`;
  const file = new TableFile({ dir, runDir: dir, clock: { ...systemClock, after: () => () => undefined }, logger });
  const table = new NetworkTableCopy();
  const size = () => statSync(path, { throwIfNoEntry: false })?.size ?? 0;
  const change = async (action: Action, taskId: string) => {
    const [before, appliesTo] = [size(), table.sequence];
    const changes = [{ action, item: { $case: "endpoint", value: { taskId, name: "x".repeat(200) } } }];
    const changed = table.take(NetworkTableMessage.fromPartial({ appliesTo, resultsIn: appliesTo + 1, changes }));
    file.note(table, changed);
    await eventually(() => (size() > before ? true : undefined));
  };
  const idsIn = (message: NetworkTableMessage) => {
    const copy = new NetworkTableCopy();
    copy.take(message);
    return [...copy.endpoints.keys()];
  };
  await change(Action.UPDATE, "a");
  await change(Action.UPDATE, "b");
  await change(Action.REMOVE, "a");
  const intact = size();
  await change(Action.UPDATE, "c");
  const bytes = readFileSync(path);
  assert.deepEqual(idsIn(await file.read()), ["b", "c"]);
  assert.deepEqual(idsIn(NetworkTableMessage.decode(bytes)), ["b", "c"], "as earlier releases read it");
  for (let length = intact; length < bytes.length; length += 1) {
    writeFileSync(path, bytes.subarray(0, length));
    assert.deepEqual(idsIn(await file.read()), ["b"], `${length} bytes`);
  }
});

test("a daemon never restores a network as plain after it was encrypted, even if saving fails", async (t) => {
  const dir = mkdtempSync(`${tmpdir()}/table-`);
  t.after(() => rmSync(dir, { recursive: true }));
  const { signal } = new AbortController();
  const start = async () => {
    const clock = { ...systemClock, after: () => () => undefined };
    const node = new ClusterNetworks({
      dir,
      runDir: dir,
      bridge: {} as unknown as DefaultBridge,
      components: () => [],
      clock,
      logger,
    });
    await node.join({ nodeId: "n1", listenAddr: "", advertised: "127.0.0.1", dataPathAddr: "" }, signal);
    return node;
  };
  const restoredAfter = async (encrypted: boolean) => {
    const node = await start();
    const changes = [{ item: { $case: "network", value: { id: "n", encrypted } } } as const];
    await node.take(NetworkTableMessage.fromPartial({ complete: true, resultsIn: 1, changes }), signal);
    await node.save();
    return (await start()).networks.get("n")?.encrypted;
  };
  assert.deepEqual([await restoredAfter(false), await restoredAfter(true)], [false, true]);
  assert.equal(await restoredAfter(false), false);
  // Writes fail from now on, as on a full disk.
  mkdirSync(`${dir}/table.tmp`);
  assert.equal(await restoredAfter(false), undefined, "a table that could not be replaced is not restored");
  assert.equal(await restoredAfter(true), undefined);
  assert.equal(existsSync(`${dir}/table`), false);
  rmSync(`${dir}/table.tmp`, { recursive: true });
  assert.equal(await restoredAfter(true), true);
});
