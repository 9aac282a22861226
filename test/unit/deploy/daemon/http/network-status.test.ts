// Tests how the addresses of a subnet are counted.

import assert from "node:assert/strict";
import { test } from "node:test";
import { subnetStatus } from "../../../../../deploy/daemon/http/networks/status.ts";

test("only addresses in the IP range reduce those that are available", () => {
  const config = { subnet: "10.1.0.0/24", ipRange: "10.1.0.128/25", gateway: "10.1.0.1" };
  assert.deepEqual(subnetStatus(config, ["10.1.0.5", "10.1.0.130/24", "fd00::2/64", ""], 2), {
    IPsInUse: 7,
    DynamicIPsAvailable: 124,
  });
});

test("an IPv6 subnet has no broadcast address, and its size stays an integer in JSON", () => {
  const status = subnetStatus({ subnet: "fd00::/48", ipRange: "", gateway: "fd00::1" }, [], 0);
  assert.equal(JSON.stringify(status), '{"IPsInUse":2,"DynamicIPsAvailable":9007199254740991}');
});
