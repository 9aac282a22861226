// The audit log's entries for changes that events leave out, because they concern only secret values.

import assert from "node:assert/strict";
import { test } from "node:test";
import { createControl } from "../../../../../manager/control/create-control.ts";
import { auditChanges } from "../../../../../manager/features/events/audit.ts";
import { authoredStore, withAuthors } from "../../../../../manager/mechanisms/calls/authors.ts";
import { defined } from "../../../../../proto/base/assert.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { UpdateClusterRequest, UpdateServiceRequest } from "../../../../../proto/gen/control.ts";
import { RegistryLogin } from "../../../../../proto/gen/specs.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { addCluster, memoryStore, webSpec } from "../../../../support/manager/cluster-state.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";
import { leaderDefaults } from "../../../../support/clusters/leader-defaults.ts";

const ALICE = { ...LOCAL, caller: { kind: "local", user: "alice" } } as const;

async function open() {
  const clock = new ManualClock();
  const store = memoryStore(clock);
  await addCluster(store);
  const entries: string[] = [];
  auditChanges(store, 0, ({ action, detail, target, user }) => entries.push([user, action, target, detail].join("|")));
  const control = createControl({
    ...leaderDefaults(),
    clock,
    random: seededRandom(1),
    store: authoredStore(store, "m1"),
    members: () => [],
    rotateTokens: (rootCa) => ({ ...rootCa, joinTokenManager: "hush" }),
  });
  return { control: withAuthors(control), entries, store };
}

test("the entry of a rotation names the field, and not its value", async () => {
  const { control, entries, store } = await open();
  const { meta, spec } = defined(store.view().clusters.all()[0], "the cluster");
  const request = UpdateClusterRequest.create({ version: meta.version, rotateManagerToken: true });
  await control.updateCluster({ ...request, spec }, ALICE);
  assert.match(entries.join("\n"), /^alice\|update\|cluster \w*\|changed .*root_ca\.join_token_manager$/);
});

test("new registry credentials for an unchanged service are recorded", async () => {
  const { control, entries, store } = await open();
  await control.createService({ spec: { ...webSpec({ image: "registry.example/web:1" }), name: "web" } }, LOCAL);
  const { id, meta, spec } = defined(store.view().services.all()[0], "the service");
  const logins = [RegistryLogin.create({ registry: "registry.example", username: "ann", password: "hush" })];
  const request = UpdateServiceRequest.create({ id, version: meta.version });
  await control.updateService({ ...request, spec, logins: { logins } }, ALICE);
  assert.deepEqual(entries.slice(1), ["alice|login|service web|registry.example"]);
});

test("a change of stored variables is recorded without its values", async () => {
  const { control, entries } = await open();
  const change = { revision: "", variables: { values: { KEY: "hush" } } };
  await control.setStackVariables(
    { stack: "shop", requestId: "r1", change, removes: false, mayBeDeployed: false },
    ALICE,
  );
  assert.deepEqual(entries, ["alice|update|cluster default|changed needs_level", "alice|create|variables shop|"]);
});
