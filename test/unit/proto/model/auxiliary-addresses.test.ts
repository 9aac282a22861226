// A cluster network stores no auxiliary addresses, so it accepts only those that it would never assign.

import assert from "node:assert/strict";
import { test } from "node:test";
import { checkAuxiliaryUnassigned } from "../../../../proto/model/network/ipam.ts";

test("an auxiliary address must be outside the range of a cluster network", () => {
  const check = (ipRange: string, nas: string): void =>
    checkAuxiliaryUnassigned({ ipam: [{ subnet: "10.6.0.0/24", ipRange, gateway: "" }] }, { nas });
  assert.throws(() => check("", "10.6.0.9"), /cannot reserve auxiliary address 10\.6\.0\.9.*--ip-range/);
  assert.throws(() => check("10.6.0.128/25", "10.6.0.130"), { code: "InvalidArgument" });
  check("10.6.0.128/25", "10.6.0.9");
  check("", "10.6.0.1");
});
