// Tests how the daemon chooses the node's addresses and determines its version.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import {
  chooseAdvertiseAddr,
  chooseDataPathAddr,
  managerAddr,
  splitHostPort,
} from "../../../../deploy/daemon/addresses/addresses.ts";
import { VERSION } from "../../../../deploy/version.ts";

const one = [{ interfaceName: "eth0", address: "10.0.0.1" }];
const two = [...one, { interfaceName: "eth1", address: "192.168.0.1" }];

function choose(wanted: string, addresses = one): string {
  return chooseAdvertiseAddr({ wanted, listenPort: 2377, addresses });
}

test("a single address is chosen automatically", () => {
  assert.equal(choose(""), "10.0.0.1:2377");
});

test("the data path uses an address or interface of this host, or the advertised address", () => {
  const addresses = [
    { interfaceName: "eth0", address: "10.0.0.1" },
    { interfaceName: "eth1", address: "10.1.0.1" },
    { interfaceName: "eth1", address: "fd00::1" },
  ];
  const chosen = (wanted: string): string => chooseDataPathAddr({ wanted, addresses });
  assert.equal(chosen(""), "");
  assert.equal(chosen("eth1"), "10.1.0.1");
  assert.equal(chosen("fd00::1"), "fd00::1");
  assert.throws(() => chosen("10.9.9.9"), {
    code: "InvalidArgument",
    message: /^--data-path-addr "10\.9\.9\.9" is not an address of this host, which has 10\.0\.0\.1 on eth0, /,
  });
  assert.throws(() => chosen("eth7"), {
    message: /^--data-path-addr "eth7" is neither an IP address nor an interface/,
  });
});

test("with several addresses and none chosen, the error lists them", () => {
  assert.throws(() => choose("", two), {
    code: "FailedPrecondition",
    message: /10\.0\.0\.1 on eth0, 192\.168\.0\.1 on eth1.*--advertise-addr/,
  });
});

test("an address, a port or an interface can be chosen", () => {
  assert.equal(choose("192.168.0.1", two), "192.168.0.1:2377");
  assert.equal(choose("192.168.0.1:4000", two), "192.168.0.1:4000");
  assert.equal(choose("eth1", two), "192.168.0.1:2377");
  assert.equal(choose("eth1:99", two), "192.168.0.1:99");
  assert.equal(choose("[::1]:99", two), "[::1]:99");
  assert.equal(choose("fd00::1", two), "[fd00::1]:2377");
});

test("a manager to join is named with or without its port", () => {
  assert.equal(managerAddr("10.0.0.1"), "10.0.0.1:2377");
  assert.equal(managerAddr("m1.example:99"), "m1.example:99");
  assert.equal(managerAddr("fd00::1"), "[fd00::1]:2377");
  for (const wrong of ["10.0.0.1:", ":2377", "", "http://m1:2377", "m1:0"])
    assert.throws(() => managerAddr(wrong), { code: "InvalidArgument", message: /^invalid manager address "/ });
});

test("rejects an invalid address", () => {
  assert.throws(() => choose("eth9", two), { message: /"eth9" is neither an IP address nor an interface.*eth0/ });
  assert.throws(() => choose("0.0.0.0", two), { message: /non-zero/ });
  assert.throws(() => splitHostPort("a:b:c", { flag: "--listen-addr" }), { message: /invalid --listen-addr "a:b:c"/ });
  assert.throws(() => splitHostPort("a:70000", { flag: "--listen-addr" }), { message: /port 70000 is over 65535/ });
});

test("the version is that of the package", () => {
  const manifest = JSON.parse(readFileSync(new URL("../../../../package.json", import.meta.url), "utf8")) as {
    version: string;
  };
  assert.equal(VERSION, manifest.version);
});
