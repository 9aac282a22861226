// Tests the registry credentials that managers send to a node: updates, removal, and the timeout for the first set.

import assert from "node:assert/strict";
import { test } from "node:test";
import { ClusterCredentials } from "../../../agent/cluster-credentials.ts";
import { RegistryCredential } from "../../../proto/gen/objects.ts";
import { RegistryLogin } from "../../../proto/gen/specs.ts";
import { type NormalizedRegistryCredential, normalizeRegistryCredential } from "../../../proto/model/objects.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

const { signal } = new AbortController();

function credential(id: string, password: string): NormalizedRegistryCredential {
  const spec = RegistryLogin.create({ registry: `${id}.example`, username: "u", password });
  return normalizeRegistryCredential({ ...RegistryCredential.create({ id }), spec });
}

test("uses the latest credentials for a registry until they are removed", async () => {
  const logins = new ClusterCredentials(new ManualClock());
  logins.take({ complete: true, updated: [credential("a", "1"), credential("b", "1")], removed: [] });
  logins.take({ complete: false, updated: [credential("a", "2")], removed: [] });
  assert.equal((await logins.loginsFor("a.example", signal))[0]?.password, "2");
  assert.equal((await logins.loginsFor("A.example", signal))[0]?.registry, "A.example", "as the image has it");
  logins.take({ complete: false, updated: [], removed: ["a"] });
  assert.deepEqual(await logins.loginsFor("a.example", signal), []);
  logins.take({ complete: true, updated: [], removed: [] });
  assert.deepEqual(await logins.loginsFor("b.example", signal), []);
});

test("a task from before a restart waits for the manager's credentials, with a timeout", async () => {
  const clock = new ManualClock();
  const logins = new ClusterCredentials(clock);
  const early = logins.loginsFor("a.example", signal);
  await clock.advance(5_000);
  logins.take({ complete: true, updated: [credential("a", "1")], removed: [] });
  assert.equal((await early)[0]?.password, "1");
  const alone = new ClusterCredentials(clock);
  const never = alone.loginsFor("a.example", signal);
  await clock.advance(10_000);
  assert.deepEqual(await never, []);
  assert.deepEqual(await alone.loginsFor("a.example", signal), [], "later ones do not wait again");
  assert.equal(clock.pending, 0);
});
