// What other services resolve on a deployer's network, from the leader's network table to a node's answers.

import assert from "node:assert/strict";
import { test } from "node:test";
import { NameIndex } from "../../../../../../agent/network/dns/name-index.ts";
import { NO_CHANGES } from "../../../../../../agent/network/table/change-tracker.ts";
import { NetworkCatalog } from "../../../../../../manager/mechanisms/dispatcher/network/catalog.ts";
import { SHARED_NAMES } from "../../../../../../manager/lifecycle/migrations/shared-names.ts";
import { stripPrefixLength } from "../../../../../../proto/base/ip.ts";
import type { EndpointEntry, NetworkEntry, ServiceEntry } from "../../../../../../proto/gen/networks.ts";
import { UpdateUserRequest, User, UserRole, type UserSpec } from "../../../../../../proto/gen/users.ts";
import { STACK_LABEL } from "../../../../../../proto/model/service/stack.ts";
import { normalizeUser } from "../../../../../../proto/model/users/user.ts";
import { LOCAL, make } from "../../../../../support/clusters/network-control.ts";
import { BANK, Bench, type Fields, SHOP, service } from "./support/bench.ts";

const BLOG = { [STACK_LABEL]: "blog" };

class Names {
  readonly bench: Bench;
  readonly #catalog: NetworkCatalog;

  constructor(bench: Bench) {
    this.bench = bench;
    this.#catalog = new NetworkCatalog(() => bench.fake.view);
    bench.fake.store.subscribe(({ events }) => this.#catalog.observe(events));
  }

  async add(name: string, labels: Fields, aliases: Readonly<Record<string, string[]>>, hostname = ""): Promise<void> {
    const networks = Object.entries(aliases).map(([target, names]) => ({ target, aliases: names }));
    await this.bench.createAsAdmin(service({ hostname }, { networks }, { name, labels }));
    this.bench.fake.settle();
  }

  async updateUser(change: Partial<UserSpec>): Promise<void> {
    const { id, meta, spec } = this.bench.user;
    const request = UpdateUserRequest.create({ ref: id, version: meta.version });
    await this.bench.control.updateUser({ ...request, spec: { ...spec, ...change } }, LOCAL);
  }

  /** The services whose addresses a task of `from` gets for each name. */
  resolve(from: string, ...names: readonly string[]): readonly string[] {
    const [task = assert.fail(from)] = this.bench.fake.running(this.bench.service(from).id);
    const table = {
      nodes: new Map(),
      networks: new Map<string, NetworkEntry>(),
      services: new Map<string, ServiceEntry>(),
      endpoints: new Map<string, EndpointEntry>(),
    };
    for (const key of this.#catalog.keysFor(task.nodeId)) {
      const entry = this.#catalog.entryFor(task.nodeId, key);
      if (entry?.$case === "network") table.networks.set(entry.value.id, entry.value);
      if (entry?.$case === "service") table.services.set(entry.value.id, entry.value);
      if (entry?.$case === "endpoint") table.endpoints.set(entry.value.taskId, entry.value);
    }
    const index = new NameIndex(task.nodeId);
    index.follow(table, NO_CHANGES);
    const networks = task.networks.flatMap(({ networkId }) => table.networks.get(networkId) ?? []);
    const own = task.networks.flatMap(({ addresses }) => addresses.map(stripPrefixLength));
    const ownerOf = (address: string): string | undefined => index.reverse(address, networks)?.split(".")[0];
    return names.map(
      (name) => index.find(name, networks, own, { taskId: task.id })?.addresses.map(ownerOf).join() ?? "",
    );
  }
}

async function open(): Promise<Names> {
  const names = new Names(await Bench.open());
  await names.add("shop_web", SHOP, { shop_net: ["web", "db", "auth", "example.com", "db.bank_net"] }, "mail.test");
  await names.add("shop_job", SHOP, { shop_net: [] });
  await names.add("bank_store", BANK, { bank_net: ["db", "bank.test"] });
  await names.add("bank_auth", BANK, { shop_net: ["auth", "login.test"] });
  await names.add("bank_proxy", BANK, { shop_net: [], bank_net: [] });
  return names;
}

test("a deployer's names never hide public names or another stack's", async () => {
  const names = await open();
  const outside = ["example.com", "Example.com.", "tasks.example.com", "mail.test"];
  assert.deepEqual(names.resolve("bank_proxy", ...outside), ["", "", "", ""]);
  for (const name of ["db", "tasks.db", "db.bank_net", "bank.test"])
    assert.deepEqual(names.resolve("bank_proxy", name), ["bank_store"], name);
  for (const name of ["auth", "auth.shop_net", "login.test"])
    assert.deepEqual(names.resolve("bank_proxy", name), ["bank_auth"], name);
});

test("a proxy reaches a deployer's service, and the deployer's own services get every name", async () => {
  const names = await open();
  for (const name of ["shop_web", "shop_web.1", "web", "tasks.web", "db.shop_net", "example.com.shop_net"])
    assert.deepEqual(names.resolve("bank_proxy", name), ["shop_web"], name);
  assert.deepEqual(names.resolve("shop_job", "db", "example.com", "mail.test"), Array(3).fill("shop_web"));
  names.bench.changeUser({ stacks: ["shop", "bank"] });
  assert.deepEqual(names.resolve("bank_proxy", "example.com"), ["shop_web"]);
});

test("removing a deployer, or their role, changes no answer", async () => {
  for (const isRemoved of [true, false]) {
    const names = await open();
    if (isRemoved) await names.bench.control.removeUser({ ref: "ci" }, LOCAL);
    else await names.updateUser({ role: UserRole.VIEWER, allow: [] });
    await names.add("shop_new", SHOP, { shop_net: [] });
    const asked = ["example.com", "mail.test", "db", "web"];
    assert.deepEqual(names.resolve("bank_proxy", ...asked), ["", "", "bank_store", "shop_web"]);
    for (const from of ["shop_job", "shop_new"])
      assert.deepEqual(names.resolve(from, ...asked), Array(4).fill("shop_web"));
  }
});

test("a deployer with more networks than one transaction can change is still removed", async () => {
  const { control, fake } = await Bench.open();
  for (let index = 0; index < 210; index += 1) await make(control, `shop_${index}`, { labels: SHOP });
  await control.removeUser({ ref: "ci" }, LOCAL);
  assert.equal(fake.view.users.count(), 0);
  assert.equal(fake.view.networks.all().filter(({ formerDeployers }) => formerDeployers !== undefined).length, 211);
});

test("a stack that a deployer loses no longer trusts their names, and a stack that they gain does", async () => {
  const names = await open();
  await names.add("edge", {}, { shop_net: [] });
  await names.add("blog_web", BLOG, { shop_net: [] });
  await names.updateUser({ stacks: ["shop", "bank"] });
  await names.updateUser({ stacks: ["shop", "blog"] });
  assert.deepEqual(names.resolve("edge", "example.com", "login.test"), ["", ""]);
  assert.deepEqual(names.resolve("bank_proxy", "example.com", "login.test"), ["", "bank_auth"]);
  assert.deepEqual(names.resolve("blog_web", "example.com"), ["shop_web"]);
});

test("a stack's first deployer ends no dotted name that others resolve, and can add none", async () => {
  const names = await open();
  await names.add("edge", {}, { bank_net: [], shop_net: [] });
  await names.updateUser({ stacks: ["shop", "bank"] });
  await names.add("bank_new", BANK, { bank_net: ["example.org"] });
  await names.updateUser({ stacks: ["shop", "bank", "blog"] });
  assert.deepEqual(names.resolve("edge", "bank.test", "example.org", "example.com"), ["bank_store", "", ""]);
  const listed = [...(SHARED_NAMES.oldBehavior?.(names.bench.fake.view) ?? [])].map(({ detail }) => detail);
  assert.deepEqual(listed, ["on network bank_net, a deployer decides what others get for bank.test"]);
});

test("a short name of two deployers resolves to neither", async () => {
  const names = await open();
  await make(names.bench.control, "blog_net", { labels: BLOG });
  await names.add("blog_web", BLOG, { blog_net: ["web"] });
  await names.add("edge", {}, { shop_net: [], blog_net: [] });
  assert.deepEqual(names.resolve("edge", "web"), ["blog_web"]);
  const spec = { name: "writer", role: UserRole.DEPLOYER, stacks: ["blog"] };
  names.bench.fake.commit((tx) => tx.users.create(normalizeUser(User.fromPartial({ id: "u2", spec }))));
  assert.deepEqual(names.resolve("edge", "web", "web.blog_net", "web.shop_net"), ["", "blog_web", "shop_web"]);
});

test("the upgrade keeps the names that others resolved, and only those", async () => {
  const names = await open();
  const { fake } = names.bench;
  const change = SHARED_NAMES.changes.network ?? assert.fail();
  fake.commit((tx) => {
    for (const network of tx.networks.all()) tx.networks.update(change(network, tx));
  });
  await names.add("shop_new", SHOP, { shop_net: ["example.org"] });
  assert.deepEqual(names.resolve("bank_proxy", "example.com", "mail.test", "example.org"), [
    "shop_web",
    "shop_web",
    "",
  ]);
  assert.deepEqual(
    [...(SHARED_NAMES.oldBehavior?.(fake.view) ?? [])].map(({ detail }) => detail),
    ["on network shop_net, a deployer decides what others get for auth, db, db.bank_net, example.com, mail.test"],
  );
});
