// The options of volumes with a size.

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  effectiveIntervalMs,
  hasPlainStorage,
  sizedOptions,
  storedOptions,
} from "../../../../proto/model/volume/sized.ts";
import { volumeMount } from "../../../../proto/model/volume/volume.ts";
import { local } from "../../../support/clusters/volume-cluster.ts";

test("a size has defaults for the other options, and is nothing to mount", () => {
  assert.deepEqual(sizedOptions({ size: "1G" }), { capacityBytes: 2 ** 30, replicas: 1, replicaIntervalMs: 60_000 });
  const options = { size: "128m", replicas: "5", "replica-interval": "10s" };
  assert.deepEqual(sizedOptions(options), { capacityBytes: 2 ** 27, replicas: 5, replicaIntervalMs: 10_000 });
  assert.equal(volumeMount(options), undefined);
  assert.equal(sizedOptions({ type: "tmpfs", device: "tmpfs", o: "size=1m" }), undefined);
});

test("the maximum loss shortens the interval, and no failover option is stored", () => {
  const interval = (maxLossMs?: number) => effectiveIntervalMs({ replicaIntervalMs: 60_000, maxLossMs });
  assert.deepEqual([15_000, 30_000, 600_000, undefined].map(interval), [2_000, 9_500, 60_000, 60_000]);
  const stored = { size: "1G", replicas: "2" };
  assert.deepEqual(storedOptions({ ...stored, "failover-max-loss": "15s", "failover-group": "shop" }), stored);
});

test("invalid and conflicting options are rejected", () => {
  const cases: readonly (readonly [Readonly<Record<string, string>>, RegExp])[] = [
    [{ size: "127m" }, /invalid option size "127m": it must be auto, or a size from 128MiB to 15TiB/],
    [{ size: "16t" }, /invalid option size/],
    [{ size: "" }, /invalid option size/],
    [{ replicas: "2" }, /option replicas needs the option size/],
    [{ size: "1G", replicas: "0" }, /from 1 to 5/],
    [{ size: "1G", replicas: "6" }, /from 1 to 5/],
    [{ size: "1G", "replica-interval": "1m" }, /needs the option replicas/],
    [{ size: "1G", replicas: "2", "replica-interval": "1s" }, /a duration from 2s/],
    [{ size: "1G", "failover-max-loss": "5m" }, /needs a replica to fail over to: add replicas=2/],
    [{ size: "1G", replicas: "2", "failover-max-loss": "14s" }, /a duration from 15s to 72h/],
    [{ size: "1G", replicas: "2", "failover-group": "shop" }, /needs the option failover-max-loss/],
    [
      { size: "1G", replicas: "2", "failover-max-loss": "1m", "failover-group": "a/b" },
      /invalid option failover-group/,
    ],
    [{ size: "1G", replicas: "2", "failover-max-loss": "soon" }, /invalid option failover-max-loss "soon"/],
    [{ size: "1G", type: "none", device: "/srv", o: "bind" }, /option size cannot be combined with "type"/],
    [{ size: "1G", colour: "red" }, /invalid option: "colour"/],
  ];
  for (const [options, message] of cases)
    assert.throws(() => volumeMount(options), { code: "InvalidArgument", message });
});

test("only the local driver's own options count as plain storage", () => {
  const size = { size: "1G" };
  assert.equal(hasPlainStorage(local("data", { volumeOptions: size })), true);
  assert.equal(hasPlainStorage(local("data", { volumeOptions: size, volumeDriver: "rclone" })), false);
  assert.equal(hasPlainStorage(local("data", { volumeOptions: { ...size, device: "/srv" } })), false);
});
