// Tests who may read and change a stack's stored variables, and how much a deployer may store.

import assert from "node:assert/strict";
import { test } from "node:test";
import { SetStackVariablesRequest } from "../../../../../../proto/gen/stack-variables.ts";
import type { CallContext } from "../../../../../../proto/rpc/caller.ts";
import { LOCAL } from "../../../../../support/clusters/network-control.ts";
import { Bench, assertDenied } from "./support/bench.ts";

function setting(stack: string, values: Readonly<Record<string, string>>): SetStackVariablesRequest {
  return SetStackVariablesRequest.create({
    stack,
    change: { variables: { values } },
    mayBeDeployed: true,
    requestId: stack,
  });
}

test("copying the variables of another's stack needs the grant env-from, which allows nothing else", async () => {
  const bench = await Bench.open();
  bench.changeUser({ stacks: ["shop", "pr-*"] });
  await bench.control.setStackVariables(setting("bank", { PIN: "1234" }), LOCAL);
  await bench.ci.setStackVariables(setting("shop", { A: "1" }), LOCAL);
  const copied = async (from: string) => (await bench.ci.getStackVariables({ stack: "pr-7", from }, LOCAL)).variables;
  assert.deepEqual(await copied("shop"), { values: { A: "1" } });
  for (const from of ["bank", "missing"]) await assertDenied(copied(from), /without the grant env-from=/);
  bench.allow("env-from=bank");
  assert.deepEqual(await copied("bank"), { values: { PIN: "1234" } });
  await assertDenied(bench.ci.setStackVariables(setting("bank", {}), LOCAL), /no access to stack bank/);
});

test("a deployer cannot fill the cluster's room for variables", async () => {
  const bench = await Bench.open();
  bench.changeUser({ stacks: ["pr-*"] });
  const context = { ...LOCAL, caller: { kind: "user" }, user: bench.user } as CallContext;
  const values = { BIG: "x".repeat(65_500) };
  for (let at = 0; at < 64; at += 1) await bench.ci.setStackVariables(setting(`pr-${at}`, values), context);
  await assert.rejects(bench.ci.setStackVariables(setting("pr-64", values), context), { code: "ResourceExhausted" });
  await bench.control.setStackVariables(setting("bank", values), LOCAL);
});
