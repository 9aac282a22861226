// Tests the registry credentials that managers send to a node: updates, removal, and the timeout for the first set.

import assert from "node:assert/strict";
import { test } from "node:test";
import { ClusterCredentials } from "../../../agent/cluster-credentials.ts";
import { RegistryCredential, Task } from "../../../proto/gen/objects.ts";
import { RegistryLogin } from "../../../proto/gen/specs.ts";
import { parseImageReference } from "../../../proto/model/image/reference.ts";
import {
  type NormalizedRegistryCredential,
  normalizeRegistryCredential,
  normalizeTask,
} from "../../../proto/model/objects.ts";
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

test("image cleanup uses a service's credentials only for that service's repository", async () => {
  const logins = new ClusterCredentials(new ManualClock());
  const task = normalizeTask(
    Task.create({ id: "t", serviceId: "web", spec: { container: { image: "a.example/web:2" } } }),
  );
  const updated = [{ ...credential("a", "1"), serviceId: "web" }];
  logins.take({ complete: true, updated, removed: [] }, { updated: [task], removed: [] });
  const count = async (name: string) => (await logins.loginsForUpkeep(parseImageReference(name), signal)).length;
  assert.deepEqual([await count("a.example/web"), await count("a.example/api")], [1, 0]);
  logins.take({ complete: false, updated: [], removed: [] }, { updated: [], removed: ["t"] });
  assert.equal(await count("a.example/web"), 0);
});
