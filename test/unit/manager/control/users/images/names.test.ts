// Tests which tags a deployer may write, and the stacks that those tags then belong to.

import assert from "node:assert/strict";
import { test } from "node:test";
import { claimTag } from "../../../../../../manager/lifecycle/users/images/names.ts";
import { BANK, Bench, service } from "../deployer/support/bench.ts";

async function open(...allow: string[]) {
  const bench = await Bench.open();
  bench.changeUser({ allow });
  const claim = (tag: string, stacks?: readonly string[], isLocal = true): readonly string[] =>
    claimTag(bench.fake.view, bench.user, { tag, current: stacks && { tag, stacks, isLocal } });
  return { bench, claim };
}

test("STACK-NAME needs no grant, unless a stack with a longer name owns it", async () => {
  const { bench, claim } = await open("build=r.example/shop/*");
  for (const tag of ["shop-web:1", "shop-eu-web:1", "r.example/shop/web:1"]) assert.deepEqual(claim(tag), ["shop"]);
  await bench.createAsAdmin(service({}, {}, { name: "eu", labels: { "com.docker.stack.namespace": "shop-eu" } }));
  for (const name of ["shop", "shopping", "shop/web", "shop-x/web", "bank-api", "shop-eu-web", "r.example/shop-web"])
    assert.throws(() => claim(`${name}:1`), { code: "PermissionDenied", message: new RegExp(`grant build=${name};`) });
});

test("the name of an official image needs a grant, whatever the stack is called", async () => {
  const { bench, claim } = await open();
  bench.changeUser({ stacks: ["eclipse"] });
  assert.deepEqual(claim("eclipse-web:21"), ["eclipse"]);
  assert.throws(() => claim("eclipse-temurin:21"), /grant build=eclipse-temurin;/);
});

test("no grant overwrites a tag that was loaded or that belongs to an admin or another stack", async () => {
  const { bench, claim } = await open("build=*");
  assert.deepEqual(claim("shop-web:1", ["shop"]), ["shop"]);
  assert.deepEqual(claim("r.example/web:1", [], false), ["shop"]);
  for (const stacks of [["*"], ["bank"], []])
    assert.throws(() => claim("shop-web:1", stacks), /belongs to an admin or to another stack/);
  await bench.createAsAdmin(service({ image: "shop-web:1" }));
  assert.deepEqual(claim("shop-web:1", []), ["shop"], "an admin built the stack before handing it over");
  assert.throws(() => claim("shop-web:1", ["*"]), /belongs to an admin/);
});

test("a name that other services use cannot be shadowed", async () => {
  const { bench, claim } = await open();
  await bench.createAsAdmin(service({ image: "shop-db:7" }, {}, { name: "bank_x", labels: BANK }));
  assert.throws(() => claim("shop-db:8"), /other services pull from a registry, without the grant build=shop-db/);
  assert.throws(() => claim("shop-x:1", [], false), /belongs to an admin/);
  bench.changeUser({ allow: ["build=*"] });
  assert.throws(() => claim("shop-db:7"), /a service outside their stacks uses it/);
  assert.deepEqual(claim("shop-db:7", ["shop"]), ["shop"], "others were given the stack's own image");
});
