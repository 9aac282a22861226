// Tests a host that restarts with another address. A detected address is detected again, and one that may be a router's
// is kept.

import assert from "node:assert/strict";
import { test } from "node:test";
import { localListenerAddr } from "../../../../deploy/daemon/addresses/addresses.ts";
import type { NodeAddresses } from "../../../../deploy/daemon/addresses/config.ts";
import { checkAdvertisedAddress } from "../../../../deploy/daemon/addresses/address-change.ts";

const ETH0 = { interfaceName: "eth0", address: "192.168.1.7", cidr: "192.168.1.7/24" };
const ETH1 = { interfaceName: "eth1", address: "10.0.0.7", cidr: "10.0.0.7/24" };

function known(advertiseAddr: string, more: Partial<NodeAddresses> = {}): NodeAddresses {
  return { listenAddr: "0.0.0.0:2377", advertiseAddr, dataPathAddr: "", ...more };
}

function followed(addresses: NodeAddresses, flag = "", networks = [ETH0]): string {
  const answer = checkAdvertisedAddress(addresses, { flag, addresses: networks });
  return answer.kind === "moved" ? answer.addresses.advertiseAddr : answer.kind;
}

test("an address that was detected, or chosen by interface, is detected again and keeps its port", () => {
  assert.equal(followed(known("192.168.9.5:2400", { askedAddr: "" })), "192.168.1.7:2400");
  assert.equal(followed(known("192.168.9.5:2377", { askedAddr: "eth1" }), "", [ETH0, ETH1]), "10.0.0.7:2377");
  assert.equal(followed(known("192.168.1.7:2377", { askedAddr: "" }), "", [ETH0, ETH1]), "same");
  const both = checkAdvertisedAddress(known("192.168.9.5:2377", { askedAddr: "", dataPathAddr: "192.168.9.5" }), {
    flag: "",
    addresses: [ETH0],
  });
  assert.equal(both.kind === "moved" && both.addresses.dataPathAddr, "192.168.1.7");
});

test("an address that the user chose stays until the daemon is given another", () => {
  assert.equal(followed(known("203.0.113.9:2377", { askedAddr: "203.0.113.9" })), "foreign");
  assert.equal(followed(known("203.0.113.9:2377", { askedAddr: "203.0.113.9" }), "eth0"), "192.168.1.7:2377");
  assert.equal(followed(known("swarm.example.org:2377")), "same");
});

test("does not guess when there are several addresses or none", () => {
  for (const networks of [[ETH0, ETH1], []]) {
    const answer = checkAdvertisedAddress(known("172.20.0.5:2377", { askedAddr: "" }), {
      flag: "",
      addresses: networks,
    });
    assert.ok(answer.kind === "foreign");
    assert.match(answer.advice, /172\.20\.0\.5:2377 is not an address of this host.*--advertise-addr/);
  }
});

test("a manager is reachable from its own host whatever it listens on", () => {
  const listeners = ["0.0.0.0:2377", "[::]:2377", "10.0.0.7:99", ":2377"];
  assert.deepEqual(listeners.map(localListenerAddr), ["127.0.0.1:2377", "[::1]:2377", "10.0.0.7:99", "127.0.0.1:2377"]);
});
