// Tests the hiding of names in texts, and the format level of a viewer's stacks.

import assert from "node:assert/strict";
import { test } from "node:test";
import { updateUser } from "../../../../../manager/lifecycle/users/users.ts";
import { NameHider } from "../../../../../manager/control/scope/hide-names.ts";
import { Scope } from "../../../../../manager/lifecycle/users/scope/scope.ts";
import { Cluster } from "../../../../../proto/gen/objects.ts";
import { UpdateUserRequest, UserRole } from "../../../../../proto/gen/users.ts";
import { LEVEL } from "../../../../../proto/model/levels.ts";
import { normalizeCluster } from "../../../../../proto/model/objects.ts";
import { Bench, service } from "./deployer/support/bench.ts";

test("texts lose the names of hidden objects, but not ordinary words or what the caller sent", async () => {
  const bench = await Bench.open();
  await bench.create(service());
  for (const name of ["registry", "mail"]) await bench.createAsAdmin(service({}, {}, { name, labels: {} }));
  const hider = new NameHider(new Scope(bench.fake.view, bench.user));
  hider.noteRequest({ spec: { secrets: [{ name: "bank_key" }] } });
  for (const [text, expected = text] of [
    ["the registry does not respond: run `stack deploy` for stack shop again"],
    ["secret bank_key requires the grant secret=bank_key"],
    ["used by services: shop_web, mail and registry", "used by services: shop_web, <hidden> and <hidden>"],
    ['service mail has it: run "service scale mail=0"', 'service <hidden> has it: run "service scale <hidden>=0"'],
    ["task bank_db.1 of stack bank, and bank_gone", "task <hidden> of stack <hidden>, and <hidden>"],
    ["it requires the grant network=proxy", "it requires the grant network=<hidden>"],
  ] as const)
    assert.equal(hider.text(text), expected);
  const spec = { labels: { message: "bank_db" } };
  assert.deepEqual(hider.message({ spec, warnings: ["bank_db"], homeOf: ["mail", "shop_web"] }), {
    spec,
    warnings: ["<hidden>"],
    homeOf: ["<hidden>", "shop_web"],
  });
});

test("a viewer cannot get stacks while a manager would ignore them", async () => {
  const { fake, user } = await Bench.open();
  fake.store.attach(fake.proposer, { rejection: ({ level, what }) => (level < LEVEL ? undefined : what) });
  fake.commit((tx) => tx.clusters.create(normalizeCluster(Cluster.create({ id: "c" }))));
  const request = UpdateUserRequest.create({ ref: user.id, version: user.meta.version });
  const spec = { ...user.spec, role: UserRole.VIEWER, allow: [] };
  await assert.rejects(updateUser(fake.store, { ...request, spec }), /limiting a viewer to stacks/);
  await updateUser(fake.store, { ...request, spec: { ...spec, stacks: [] }, allStacks: true });
});
