// The names of local images outlive the manager that assigned them.

import assert from "node:assert/strict";
import { test } from "node:test";
import { NodeRole } from "../../proto/gen/specs.ts";
import { User, UserRole } from "../../proto/gen/users.ts";
import { parseImageReference } from "../../proto/model/image/reference.ts";
import { normalizeUser } from "../../proto/model/users/user.ts";
import { ManualClock } from "../support/time/manual-clock.ts";
import { load, openStore, signal } from "./support/image-archives.ts";
import { ImageCluster } from "./support/image-cluster.ts";
import { dockerArchive, webOne, webTwo } from "./support/image-recipes.ts";

test("a demoted manager's names and owners pass to two managers, but not what it tags afterwards", async () => {
  const cluster = await ImageCluster.open("m1", "m2", "m3", "m4");
  await cluster.deploy(await cluster.build("m2", { image: "app:1", stacks: ["shop"], copies: ["m4"] }));
  assert.deepEqual(await cluster.holdersOf("app:1"), ["m2 shop"]);
  await cluster.change("m2", () => ({ role: NodeRole.WORKER }));
  await cluster.on("m2").tag("app:1", "postgres:17");
  assert.deepEqual(await cluster.holdersOf("postgres:17"), ["m2"]);
  await cluster.store.update((tx) => tx.nodes.remove("m2"));
  assert.deepEqual(await cluster.holdersOf("app:1"), ["m1 shop", "m4 shop"]);
  await cluster.setDown("m1", true);
  cluster.newLeader();
  assert.deepEqual(await cluster.holdersOf("app:1"), ["m3 shop", "m4 shop"]);
  await cluster.build("m3", { image: "app:1" });
  assert.deepEqual(await cluster.holdersOf("app:1"), ["m3"], "no heir hides the new build");
});

test("a name that no service uses is held while its manager is down, and can be removed", async () => {
  const cluster = await ImageCluster.open("m1", "m2", "w1");
  await cluster.build("m2", { image: "app:1", copies: ["w1"] });
  for (const isDown of [true, false, true]) {
    await cluster.setDown("m2", isDown);
    assert.deepEqual(await cluster.holdersOf("app:1"), [isDown ? "m1" : "m2"]);
  }
  await cluster.on("m1").remove("app:1", { force: false }, signal);
  assert.deepEqual(await cluster.holdersOf("app:1"), []);
});

test("any name outlives the leader that built it, unless it was pushed or only a service claims it", async () => {
  const cluster = await ImageCluster.open("m1", "m2");
  const spec = { name: "ci", role: UserRole.DEPLOYER, stacks: ["shop"] as readonly string[] };
  await cluster.store.update((tx) => tx.users.create(normalizeUser(User.fromPartial({ id: "u1", spec }))));
  for (const image of ["acme/web:1", "app:1"])
    await cluster.deploy(await cluster.build("m1", { image, stacks: ["shop"], copies: ["m2"] }));
  await cluster.deploy({ ...(await cluster.build("m1", { image: "spare:1", copies: ["m2"] })), image: "postgres:17" });
  const pushed = await cluster.build("m1", { image: "acme/api:1", copies: ["m2"] });
  await cluster.deploy(pushed);
  assert.deepEqual(await cluster.holdersOf("acme/api:1"), ["m1"]);
  await cluster.on("m1").pushed(pushed.image, parseImageReference(pushed.image), pushed.imageDigest);
  await cluster.holdersOf("acme/api:1");
  const { version } = cluster.store;
  await cluster.holdersOf("acme/api:1");
  assert.equal(cluster.store.version, version, "only changes are written");
  await cluster.setDown("m1", true);
  cluster.newLeader();
  for (const name of ["acme/web:1", "app:1"]) assert.deepEqual(await cluster.holdersOf(name), ["m2 shop"]);
  assert.deepEqual(await cluster.holdersOf("spare:1"), ["m2"]);
  for (const name of ["acme/api:1", "postgres:17"]) assert.deepEqual(await cluster.holdersOf(name), []);
  assert.deepEqual(cluster.store.view().nodes.get("m1")?.imageTags, []);
});

test("if the leader died before it stored them, services supply the names that their deployers could build", async () => {
  const cluster = await ImageCluster.open("m1", "m2");
  const spec = { name: "ci", role: UserRole.DEPLOYER, stacks: ["shop"] as readonly string[] };
  await cluster.store.update((tx) => tx.users.create(normalizeUser(User.fromPartial({ id: "u1", spec }))));
  for (const image of ["shop-web:latest", "app:1", "registry.example/api:1"])
    await cluster.deploy(await cluster.build("m1", { image, copies: ["m2"] }));
  await cluster.setDown("m1", true);
  cluster.newLeader();
  assert.deepEqual(await cluster.holdersOf("shop-web"), ["m2 shop"]);
  assert.deepEqual(await cluster.holdersOf("app:1"), []);
  await cluster.store.update((tx) => tx.users.remove("u1"));
  assert.deepEqual(await cluster.holdersOf("app:1"), ["m2"]);
  assert.deepEqual(await cluster.holdersOf("registry.example/api:1"), [], "it may have been pushed");
});

test("a node's own tag is neither replaced nor withdrawn, and a restart keeps the difference", async () => {
  const { dir, store: before } = await openStore();
  await load(before, dockerArchive([webOne, webTwo]));
  const own = before.inventoryTags();
  const names = ["web:1", "web:3"].map((name) => ({ name, ref: "web:2", stacks: [] }));
  for (const name of names) await before.inherit({ ...name, isWithdrawn: false });
  await before.close();
  const { store } = await openStore(dir);
  assert.ok(await store.find("web:3"));
  for (const name of names) await store.inherit({ ...name, isWithdrawn: true });
  assert.deepEqual(store.inventoryTags(), own);
});

test("a rebuild is stored while another name is being passed on, so that the old release does not return", async (t) => {
  const cluster = await ImageCluster.open("m1", "m2", "m3");
  await cluster.deploy(await cluster.build("m3", { image: "slow:1", copies: ["m1"] }));
  await cluster.setDown("m3", true);
  const clock = new ManualClock();
  const report = cluster.runNamer(clock, t.signal);
  for (let release = 0; release < 2; release += 1) {
    const { imageDigest: digest } = await cluster.build("m1", { image: "app:1", copies: ["m2"] });
    await report();
    await clock.advance(1_000);
    assert.partialDeepStrictEqual(cluster.store.view().nodes.get("m1")?.imageTags, [{ tag: "app:1", digest }]);
  }
});
