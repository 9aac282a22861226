// Tests the daemon's flags for container defaults, subnets and the image sharing port.

import assert from "node:assert/strict";
import { test } from "node:test";
import { parseDaemonOptions } from "../../../../deploy/daemon/settings/options.ts";

test("parses default ulimits as docker does, with the last of a name winning, and rejects invalid ones", () => {
  const flags = (...texts: readonly string[]): readonly string[] => texts.flatMap((text) => ["--default-ulimit", text]);
  assert.deepEqual(parseDaemonOptions([]).defaultUlimits, []);
  assert.deepEqual(parseDaemonOptions(flags("nofile=1:2", "core=-1", "nofile=1024:524288")).defaultUlimits, [
    { name: "nofile", soft: 1024, hard: 524_288 },
    { name: "core", soft: -1, hard: -1 },
  ]);
  assert.throws(() => parseDaemonOptions(flags("files=1")), /invalid ulimit "files": it must be one of .*nofile/);
  assert.throws(() => parseDaemonOptions(flags("nofile=3:2")), /soft limit 3 is above the hard limit 2/);
  assert.throws(() => parseDaemonOptions(flags("nofile")), /NAME=SOFT\[:HARD\]/);
});

test("the image port defaults to 7946, and can be changed or disabled", () => {
  assert.equal(parseDaemonOptions([]).imagePort, 7_946);
  assert.equal(parseDaemonOptions(["--image-port", "0"]).imagePort, 0);
  assert.throws(() => parseDaemonOptions(["--image-port", "70000"]), /invalid --image-port "70000"/);
});

test("--bip takes the bridge's address, and rejects one that cannot be a gateway", () => {
  const bip = (text: string): string | undefined => parseDaemonOptions(["--bip", text]).bip;
  assert.equal(parseDaemonOptions([]).bip, undefined);
  assert.deepEqual(["192.168.9.5/24", "192.168.9.0/24"].map(bip), ["192.168.9.5/24", "192.168.9.0/24"]);
  for (const [text, reason] of [
    ["192.168.9.1", /IPv4 address with a prefix length/],
    ["fd00:9::1/64", /IPv4 address with a prefix length/],
    ["192.168.9.1/30", /from \/8 to \/29/],
    ["192.168.9.255/24", /last address/],
    ["127.0.9.1/24", /loopback/],
  ] as const)
    assert.throws(() => bip(text), new RegExp(`invalid --bip "${text}": .*${reason.source}`));
});

test("--default-address-pool is repeatable, and rejects a bad base or size", () => {
  const pools = (...texts: readonly string[]): unknown =>
    parseDaemonOptions(texts.flatMap((text) => ["--default-address-pool", text])).defaultAddressPools;
  assert.deepEqual(pools(), []);
  assert.deepEqual(pools("base=10.40.0.0/16,size=24", "size=64,base=fd00:40::/48"), [
    { base: "10.40.0.0/16", size: 24 },
    { base: "fd00:40::/48", size: 64 },
  ]);
  for (const text of [
    "",
    "10.40.0.0/16",
    "base=10.40.0.0/16",
    "base=10.40.0.0/16,size=2x",
    "base=10.40.0.0/16,size=24,a=1",
  ])
    assert.throws(() => pools(text), /invalid --default-address-pool .*: it must be base=SUBNET,size=PREFIX/);
  assert.throws(() => pools("base=10.40.0.1/16,size=24"), /bad base: .*should be 10\.40\.0\.0\/16/);
  assert.throws(() => pools("base=224.0.0.0/16,size=24"), /bad base: .*multicast/);
  for (const size of [15, 30])
    assert.throws(() => pools(`base=10.40.0.0/16,size=${size}`), /size must be from 16 to 29/);
});
