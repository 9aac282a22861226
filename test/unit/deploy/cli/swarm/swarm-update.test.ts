// Tests how the flags of `swarm update` change the cluster's settings.

import assert from "node:assert/strict";
import { test } from "node:test";
import { pretty } from "../../../../../deploy/client/describe/pretty.ts";
import { settingsJson, settingsSections } from "../../../../../deploy/cli/system/settings.ts";
import { changedCluster } from "../../../../../deploy/cli/swarm/update.ts";
import { ClusterSpec } from "../../../../../proto/gen/specs.ts";

const before = ClusterSpec.create({ name: "default", heartbeatPeriodMs: 7_000, taskHistoryLimit: 3 });

test("swarm update changes what its flags name and nothing else", () => {
  assert.deepEqual(changedCluster(before, {}), before);
  assert.deepEqual(changedCluster(before, { taskHistoryLimit: "0" }), { ...before, taskHistoryLimit: 0 });
  const changed = changedCluster(before, { certExpiry: "48h", dispatcherHeartbeat: "10s" });
  assert.deepEqual(changed, { ...before, nodeCertExpiryMs: 172_800_000, heartbeatPeriodMs: 10_000 });
});

test("swarm update sets the history retention, and when lost workers are forgotten", () => {
  const given = { taskHistoryBytes: "64k", taskHistoryAge: "24h", nodePruneAfter: "72h" };
  const changed = { taskHistoryBytes: 65_536, taskHistoryAgeMs: 86_400_000, nodePruneAfterMs: 259_200_000 };
  assert.deepEqual(changedCluster(before, given), { ...before, ...changed });
  assert.equal(changedCluster(before, { nodePruneAfter: "0" }).nodePruneAfterMs, 0);
});

test("swarm update replaces the address pools, or only their mask length", () => {
  const pools = (spec: ClusterSpec, options: Parameters<typeof changedCluster>[1]): readonly string[] =>
    changedCluster(spec, options).addressPools.map(({ base, size }) => `${base} ${size}`);
  const defaultAddrPool = ["10.1.0.0/16,10.2.0.0/16"];
  assert.deepEqual(pools(before, { defaultAddrPool }), ["10.1.0.0/16 24", "10.2.0.0/16 24"]);
  const mask = { defaultAddrPoolMaskLength: "21" };
  assert.deepEqual(pools(before, { defaultAddrPool, ...mask }), ["10.1.0.0/16 21", "10.2.0.0/16 21"]);
  assert.deepEqual(pools(before, mask), ["10.0.0.0/8 21"]);
  assert.deepEqual(pools({ ...before, addressPools: [{ base: "10.9.0.0/16", size: 24 }] }, mask), ["10.9.0.0/16 21"]);
});

test("swarm update rejects a history limit that is not an integer", () => {
  for (const taskHistoryLimit of ["-1", "many", "1.5", ""])
    assert.throws(() => changedCluster(before, { taskHistoryLimit }), /--task-history-limit/);
});

test("shows the configured settings, and the defaults for those that are not set", () => {
  const shown = (settings: Partial<ClusterSpec>): string =>
    pretty(settingsSections({ ...ClusterSpec.create(), ...settings })).replaceAll(/: +/g, ": ");
  assert.equal(
    shown({}),
    [
      "Default Address Pool: 10.0.0.0/8",
      "SubnetSize: 16",
      "Orchestration:",
      " Task History Retention Limit: 5",
      " Task History Bytes: 1MiB",
      " Task History Age: 168h0m0s",
      " Node Prune After: never",
      " On Volume Unavailable: empty",
      " Network Isolation: false",
      " Encrypt Data Path: false",
      " Tunnel Port: 4797",
      "Dispatcher:",
      " Heartbeat Period: 5s",
      "CA Configuration:",
      " Expiry Duration: 2160h0m0s",
      "Autolock Managers: false",
      "",
    ].join("\n"),
  );
  const text = shown({ nodePruneAfterMs: 3_600_000, taskHistoryLimit: 0, taskHistoryBytes: 65_536 });
  assert.match(text, /Limit: 0\n Task History Bytes: 64KiB\n Task History Age: 168h0m0s\n Node Prune After: 1h0m0s\n/);
  const json = settingsJson({ ...ClusterSpec.create(), name: "default", nodePruneAfterMs: 1_000 });
  assert.deepEqual(json["Orchestration"], {
    TaskHistoryRetentionLimit: 5,
    TaskHistoryBytes: 1_048_576,
    TaskHistoryAge: 604_800_000_000_000,
    NodePruneAfter: 1_000_000_000,
    OnVolumeUnavailable: "empty",
    NetworkIsolation: false,
    EncryptDataPath: false,
    TunnelPort: 4_797,
  });
});
