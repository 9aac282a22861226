// The choice of the address to advertise on a host with several.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type AddressClues, candidatesOf, chooseAmong } from "../../../../deploy/daemon/addresses/address-choice.ts";
import { chooseAdvertiseAddr } from "../../../../deploy/daemon/addresses/addresses.ts";
import { sourceAddressFor } from "../../../../deploy/daemon/addresses/host-routes.ts";

const on = (interfaceName: string, address: string) => ({ interfaceName, address });
const PUBLIC = on("eth0", "203.0.113.5");
const PRIVATE = on("eth1", "10.0.0.5");
const CLUES: AddressClues = { listenHost: "0.0.0.0", toManager: undefined, defaultInterface: "eth0" };

test("local bridges do not count, unless they are named or there is nothing else", () => {
  const names = ["docker0", "docker_gwbridge", "br-0123456789ab", "tsnet89fc544ccd", "virbr0", "lxdbr0", "podman0"];
  const bridges = names.map((name, at) => on(name, `172.${17 + at}.0.1`));
  const addresses = [...bridges, on("br0", "192.168.1.5"), on("br0", "fd00::5")];
  assert.equal(chooseAdvertiseAddr({ wanted: "", listenPort: 2377, addresses }), "192.168.1.5:2377");
  assert.equal(chooseAdvertiseAddr({ wanted: "docker0", listenPort: 2377, addresses }), "172.17.0.1:2377");
  assert.deepEqual(candidatesOf(bridges), bridges);
});

test("the listen address decides first, then the route to the manager, then the default route", () => {
  const third = on("wg0", "100.64.0.5");
  const chosen = (clues: Partial<AddressClues>) =>
    chooseAmong([PRIVATE, PUBLIC, third], { ...CLUES, ...clues })?.address;
  assert.equal(chosen({ listenHost: third.address, toManager: PRIVATE.address }), third.address);
  assert.equal(chosen({ toManager: PRIVATE.address }), PRIVATE.address);
  assert.equal(chosen({ toManager: "127.0.0.1" }), PUBLIC.address);
  assert.equal(chosen({ defaultInterface: undefined }), undefined);
});

test("the hint names only a private address on another interface", () => {
  assert.match(chooseAmong([PUBLIC, PRIVATE], CLUES)?.note ?? "", /--advertise-addr 10\.0\.0\.5\.$/);
  assert.equal(
    chooseAmong([PUBLIC, on("eth0", "10.19.0.5"), on("eth1", "198.51.100.5")], CLUES)?.note,
    "Advertising 203.0.113.5 on eth0, which has the default route.",
  );
});

test("does not guess between the IPv6 addresses of one interface", () => {
  assert.equal(chooseAmong([on("eth0", "2001:db8::1"), on("eth0", "2001:db8::2")], CLUES), undefined);
  assert.equal(chooseAmong([on("eth0", "2001:db8::1"), on("eth1", "fd00::1")], CLUES)?.address, "2001:db8::1");
});

test("the route to a manager is found by address or name, and not across families", async () => {
  assert.equal(await sourceAddressFor({ host: "127.0.0.1", port: 2377 }, "v4"), "127.0.0.1");
  assert.equal(await sourceAddressFor({ host: "localhost", port: 2377 }, "v4"), "127.0.0.1");
  assert.equal(await sourceAddressFor({ host: "::1", port: 2377 }, "v4"), undefined);
});
