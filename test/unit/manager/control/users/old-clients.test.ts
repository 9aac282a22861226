// A client of 0.4.0 cannot skip the safeguards of a change to a user.

import assert from "node:assert/strict";
import { test } from "node:test";
import { createUser } from "../../../../../manager/lifecycle/users/credentials.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { CreateUserRequest, UpdateUserRequest, UserRole, type UserSpec } from "../../../../../proto/gen/users.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { Bench } from "./deployer/support/bench.ts";

test("an old client cannot add a grant that amounts to root, but can change a user who has one", async () => {
  const bench = await Bench.open();
  const update = (change: Partial<UserSpec>, more: Partial<UpdateUserRequest> = {}): Promise<unknown> => {
    const { id, meta, spec } = bench.user;
    const request = UpdateUserRequest.create({ ref: id, version: meta.version, ...more });
    return bench.control.updateUser({ ...request, spec: { ...spec, ...change } }, LOCAL);
  };
  await assert.rejects(update({ allow: ["bind=/etc"] }), /too old to ask before the grant bind=\/etc.*: upgrade it/);
  await update({ allow: ["bind=/etc"] }, { hasSafeguards: true });
  await update({ allow: ["bind=/etc", "port=80"] });
  await update({ role: UserRole.VIEWER, allow: [] });
  await assert.rejects(update({ role: UserRole.DEPLOYER }), /too old to give a new deployer user namespaces/);
});

test("an old client creates a deployer only with user namespaces", async () => {
  const { fake } = await Bench.open();
  const userAuthority = {
    createRoot: () => Promise.resolve({ certPem: new Uint8Array(), keyPem: new Uint8Array() }),
    keyHash: () => assert.fail(),
    issueClient: () => assert.fail(),
  };
  const deps = { store: fake.store, random: seededRandom(1), members: () => [], userAuthority };
  const create = (requireUserns: boolean): Promise<unknown> => {
    const spec = { name: "ann", role: UserRole.DEPLOYER, stacks: ["blog"], limits: { requireUserns } };
    return createUser(deps, CreateUserRequest.create({ spec }));
  };
  await assert.rejects(create(false), /too old to give a new deployer user namespaces/);
  await create(true);
});
