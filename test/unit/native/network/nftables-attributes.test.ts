// Has the C compiler compare our nftables numbers with the kernel's headers.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import {
  NFNL_SUBSYS_NFTABLES,
  NFTA,
  NFT_MSG,
  NFT_OBJECT_CT_TIMEOUT,
} from "../../../../native/network/nftables-attributes.ts";

function assertions(name: string, value: number | object): string[] {
  if (typeof value === "number") return [`_Static_assert(${name} == ${value}, "${name}");`];
  return Object.entries(value).flatMap(([key, inner]: [string, number | object]) =>
    assertions(`${name}_${key}`, inner),
  );
}

test("every name has the kernel's number", () => {
  const input = [
    ...["nfnetlink", "nf_tables", "nf_tables_compat"].map((header) => `#include <linux/netfilter/${header}.h>`),
    ...Object.entries({ NFTA, NFT_MSG, NFT_OBJECT_CT_TIMEOUT, NFNL_SUBSYS_NFTABLES }).flatMap(([name, value]) =>
      assertions(name, value),
    ),
  ].join("\n");
  const { status, stderr } = spawnSync("gcc", ["-fsyntax-only", "-xc", "-"], { input, encoding: "utf8" });
  assert.equal(status, 0, stderr);
});
