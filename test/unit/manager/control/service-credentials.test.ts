// Tests registry credentials sent with a service or stack: their scope and precedence, which nodes receive them, and
// when they are removed.

import assert from "node:assert/strict";
import { test } from "node:test";
import { CredentialSet } from "../../../../manager/mechanisms/dispatcher/credential-set.ts";
import { commitEvents } from "../../../../manager/features/events/commit-events.ts";
import { diffSubject } from "../../../../manager/control/history/diff-fields.ts";
import { migrateState } from "../../../../manager/lifecycle/migrations/run.ts";
import { SHARED_CREDENTIALS } from "../../../../manager/lifecycle/migrations/shared-credentials.ts";
import { UpdateServiceRequest } from "../../../../proto/gen/control.ts";
import { Cluster } from "../../../../proto/gen/objects.ts";
import { RegistryLogin, UpdateConfig, UpdateConfig_FailureAction } from "../../../../proto/gen/specs.ts";
import { StackService, StackSpec } from "../../../../proto/gen/stacks.ts";
import { User, UserRole } from "../../../../proto/gen/users.ts";
import { credentialsForPull } from "../../../../proto/model/image/registry-credentials.ts";
import { type NormalizedServiceSpec, normalizeCluster } from "../../../../proto/model/objects.ts";
import { DeploymentState } from "../../../../proto/model/service/stack.ts";
import { TaskState, wantsToRun } from "../../../../proto/model/task/state.ts";
import { normalizeUser } from "../../../../proto/model/users/user.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { expiryWarning } from "../../../../proto/model/image/credential-expiry.ts";
import { webSpec } from "../../../support/manager/cluster-state.ts";
import { LOCAL } from "../../../support/clusters/network-control.ts";
import { StackCluster } from "../../../support/clusters/stack-cluster.ts";

const registry = "registry.example";
const loginOf = (username: string): RegistryLogin => RegistryLogin.create({ registry, username, password: "hush" });

/** A service with one task on `node`. Nodes reject the tag "bad". */
function specOf(name: string, { node = "n1", tag = "1" } = {}): NormalizedServiceSpec {
  const spec = webSpec({ image: `${registry}/${name}:${tag}` });
  return {
    ...spec,
    name,
    mode: { $case: "replicated", value: { replicas: 1 } },
    update: UpdateConfig.create({ failureAction: UpdateConfig_FailureAction.ROLLBACK }),
    task: { ...spec.task, placement: { ...spec.task.placement, constraints: [`node.id==${node}`] } },
  };
}

class Logins extends StackCluster {
  constructor() {
    super();
    this.fake.fate = ({ desiredState, spec, status }) =>
      wantsToRun(desiredState) && status.state === TaskState.PREPARING && spec.container.image.endsWith(":bad")
        ? TaskState.REJECTED
        : undefined;
  }

  async create(spec: NormalizedServiceSpec, user?: string): Promise<void> {
    await this.control.createService({ spec, logins: { logins: user === undefined ? [] : [loginOf(user)] } }, LOCAL);
  }

  async update(spec: NormalizedServiceSpec, user: string): Promise<void> {
    const { id, meta } = this.service(spec.name);
    const request = UpdateServiceRequest.create({ id, version: meta.version });
    await this.control.updateService({ ...request, spec, logins: { logins: [loginOf(user)] } }, LOCAL);
  }

  async deployWith(user: string, specs: readonly NormalizedServiceSpec[]): Promise<DeploymentState> {
    const services = specs.map((spec) => ({ ...StackService.create(), spec }));
    const stack = { ...StackSpec.create({ name: "shop" }), services };
    return (await this.deploy(stack, { logins: { logins: [loginOf(user)] } })).state;
  }

  /** Lets two minutes pass. */
  wait(): void {
    const endMs = this.fake.nowMs + 120_000;
    this.until(() => this.fake.nowMs >= endMs);
  }

  /** Returns the user names that a pull tries in order, for the named service or for any other. */
  order(name?: string): readonly string[] {
    const serviceId = name === undefined ? "" : this.service(name).id;
    return credentialsForPull(this.fake.view.registryCredentials.all(), { registry, serviceId }).map(
      (one) => one.username,
    );
  }

  sentTo(nodeId: string): readonly string[] {
    const changes = new CredentialSet(nodeId).changes(this.fake.view);
    return changes.flatMap(({ item }) =>
      item?.$case === "registryCredential" ? (item.value.spec?.username ?? "") : [],
    );
  }

  async listed(): Promise<readonly string[]> {
    const { credentials } = await collectPages(this.control.listRegistryLogins({ filters: [] }, LOCAL));
    return credentials.map(({ spec }) => spec?.username ?? "");
  }

  async logIn(user: string): Promise<void> {
    await this.control.setRegistryLogin({ login: loginOf(user) }, LOCAL);
  }
}

test("a service's credentials come first for it, and serve no other", async () => {
  const cluster = new Logins();
  await cluster.logIn("admin");
  await cluster.create(specOf("web"), "job1");
  assert.deepEqual([cluster.order("web"), cluster.order()], [["job1", "admin"], ["admin"]]);
  cluster.fake.run();
  cluster.fake.newLeader();
  cluster.wait();
  assert.deepEqual(cluster.order(), ["admin"]);
  await cluster.update(specOf("web", { tag: "2" }), "job2");
  cluster.fake.run();
  assert.deepEqual(cluster.order("web"), ["job2", "job1", "admin"]);
  assert.deepEqual(cluster.order(), ["admin"]);
  cluster.wait();
  assert.deepEqual(cluster.order("web"), ["job2", "job1", "admin"]);
  assert.deepEqual(await cluster.listed(), ["admin"]);
});

test("a deploy that succeeds with wrong credentials keeps the earlier ones, up to a limit", async () => {
  const cluster = new Logins();
  await cluster.create(specOf("web"), "good");
  cluster.wait();
  const deploy = async (users: readonly string[]): Promise<unknown> => {
    for (const user of users) {
      await cluster.update(specOf("web"), user);
      cluster.wait();
    }
    assert.deepEqual(cluster.order(), []);
    return cluster.order("web");
  };
  assert.deepEqual(await deploy(["wrong", "wrong", "wrong", "wrong"]), ["wrong", "good"]);
  assert.deepEqual(await deploy(["a", "b", "c"]), ["c", "b", "a"]);
});

test("a deployer's credentials serve their own service, which gets no admin's", async () => {
  const cluster = new Logins();
  await cluster.create(specOf("web"), "root");
  cluster.wait();
  const user = normalizeUser(User.create({ spec: { name: "ci", role: UserRole.DEPLOYER } }));
  const context = { ...LOCAL, caller: { kind: "user", name: "ci", keyHash: "", addr: "" } } as const;
  await cluster.control.createService(
    { spec: specOf("api"), logins: { logins: [loginOf("ci")] } },
    { ...context, user },
  );
  cluster.wait();
  assert.deepEqual([cluster.order("api"), cluster.order()], [["ci"], []]);
});

test("the credentials of an unfinished deploy rank after the next ones", async () => {
  const cluster = new Logins();
  await cluster.create(specOf("web", { tag: "bad" }), "good");
  cluster.wait();
  await cluster.update(specOf("web"), "wrong");
  cluster.wait();
  assert.deepEqual([cluster.order("web"), cluster.order()], [["wrong", "good"], []]);
});

test("a rejected or failed change replaces no credentials, and failed ones do not accumulate", async () => {
  const cluster = new Logins();
  await cluster.create(specOf("web"), "good");
  cluster.wait();
  await assert.rejects(cluster.create(specOf("web"), "twice"), { code: "AlreadyExists" });
  await assert.rejects(cluster.create(specOf("api"), ""), { code: "InvalidArgument" });
  await cluster.create(specOf("db", { tag: "bad" }), "never");
  for (const [user = "", ...earlier] of [["bad1"], ["bad2", "bad1"], ["bad3", "bad2"]]) {
    await cluster.update(specOf("web", { tag: "bad" }), user);
    cluster.wait();
    assert.match(cluster.service("web").spec.task.container.image, /:1$/);
    assert.deepEqual([cluster.order("web"), cluster.order()], [[user, ...earlier, "good"], []]);
  }
});

test("a stack's credentials reach its services before their tasks", async () => {
  const cluster = new Logins();
  cluster.fake.afterRun = (view) => {
    for (const { serviceId } of view.tasks.all())
      if (view.services.get(serviceId)?.pendingDelete === false)
        assert.notEqual(view.registryCredentials.byService(serviceId).length, 0);
  };
  const [web, api] = [specOf("shop_web"), specOf("shop_api")];
  assert.equal(await cluster.deployWith("job1", [web, api]), DeploymentState.COMPLETE);
  cluster.wait();
  assert.deepEqual(cluster.order(), []);
  const broken = [specOf("shop_web", { tag: "2" }), api, specOf("shop_db", { tag: "bad" })];
  assert.equal(await cluster.deployWith("job2", broken), DeploymentState.ROLLED_BACK);
  cluster.wait();
  assert.deepEqual([cluster.order("shop_web"), cluster.order()], [["job2", "job1"], []]);
  await cluster.deployWith("job3", [web, api]);
  cluster.wait();
  assert.deepEqual(
    [cluster.order("shop_web"), cluster.order("shop_api")],
    [
      ["job3", "job2", "job1"],
      ["job3", "job2", "job1"],
    ],
  );
  assert.equal(cluster.fake.view.registryCredentials.count(), 6);
  await cluster.remove();
  assert.equal(cluster.fake.view.registryCredentials.count(), 0);
});

/** Under 0.4.0, "old" and then "web" were deployed with credentials, and "api" without. */
async function upgraded(): Promise<Logins> {
  const cluster = new Logins();
  cluster.fake.commit((tx) => {
    for (const { id } of tx.clusters.all()) tx.clusters.remove(id);
    tx.clusters.create(normalizeCluster(Cluster.create({ id: "before", migratedLevel: 0 })));
  });
  for (const name of ["old", "web"]) {
    await cluster.create(specOf(name), name);
    cluster.wait();
  }
  await cluster.create(specOf("api", { node: "n2" }));
  cluster.wait();
  assert.deepEqual(cluster.order("api"), ["web", "old"], "the upgrade can still be rolled back");
  const tasks = cluster.fake.view.tasks.all();
  await migrateState(cluster.fake.store, [SHARED_CREDENTIALS]);
  cluster.fake.newLeader();
  cluster.wait();
  assert.deepEqual(cluster.fake.view.tasks.all(), tasks);
  return cluster;
}

const inheriting = ({ fake }: Logins): readonly string[] =>
  [...(SHARED_CREDENTIALS.oldBehavior?.(fake.view) ?? [])].map(({ id }) => id.split("/")[1] ?? "").sort();

test("an upgrade keeps shared credentials for existing services only, until they get their own", async () => {
  const cluster = await upgraded();
  await cluster.create(specOf("new", { node: "n3" }));
  cluster.wait();
  assert.deepEqual(
    ["old", "web", "api", "new"].map((name) => cluster.order(name).toSorted()),
    [["old", "web"], ["web"], ["old", "web"], []],
  );
  assert.deepEqual([cluster.sentTo("n2").toSorted(), cluster.sentTo("n3")], [["old", "web"], []]);
  assert.deepEqual(inheriting(cluster), ["api", "old"]);
  await cluster.control.removeService({ ref: "web" }, LOCAL);
  await cluster.update(specOf("api", { tag: "bad" }), "failed");
  cluster.wait();
  assert.deepEqual(cluster.order("api").toSorted(), ["failed", "old", "web"]);
  await cluster.update(specOf("api", { tag: "2" }), "api");
  cluster.wait();
  assert.deepEqual([cluster.order("api"), inheriting(cluster)], [["api", "failed"], ["old"]]);
});

test("inherited credentials rank after the cluster's, are listed, and are deleted by a logout", async () => {
  const cluster = await upgraded();
  assert.equal((await cluster.listed()).length, 1);
  await cluster.logIn("admin");
  assert.deepEqual(cluster.order("old"), ["old", "admin", "web"]);
  await cluster.control.removeRegistryLogin({ ref: registry }, LOCAL);
  assert.deepEqual([await cluster.listed(), cluster.order("api"), cluster.order("old")], [[], [], ["old"]]);
});

test("a node gets only the credentials of its own tasks' services", async () => {
  const cluster = new Logins();
  await cluster.create(specOf("db"), "db");
  cluster.wait();
  await cluster.create(specOf("web"), "web");
  cluster.wait();
  await cluster.create(specOf("api", { node: "n2" }), "api");
  cluster.wait();
  assert.deepEqual(
    ["n1", "n2", "n3"].map((id) => cluster.sentTo(id).toSorted()),
    [["db", "web"], ["api"], []],
  );
});

test("credentials that expire get a warning", () => {
  const login = { ...loginOf("AWS"), registry: "1.dkr.ecr.eu-west-1.amazonaws.com" };
  assert.equal(expiryWarning(loginOf("AWS")), undefined);
  assert.match(expiryWarning(login) ?? "", /amazonaws.com expire after 12 hours/);
});

test("services, events, history and watches do not reveal these credentials", async () => {
  const cluster = new Logins();
  const said: unknown[] = [];
  cluster.fake.store.subscribe((commit) => {
    const events = commitEvents({ ...commit, view: cluster.fake.view });
    assert.ok(events.every(({ type }) => type !== "login"));
    said.push(
      events,
      commit.events.map(({ kind, object }) => diffSubject(kind, object)),
    );
  });
  await cluster.deployWith("private-user", [specOf("shop_web")]);
  cluster.wait();
  for await (const message of cluster.control.watch({ kinds: [], serviceId: "", includePresent: true }, LOCAL)) {
    if (message.changes.length === 0) break;
    said.push(message);
  }
  assert.deepEqual(cluster.order("shop_web"), ["private-user"]);
  assert.match(JSON.stringify(said), /shop_web/);
  assert.doesNotMatch(JSON.stringify(said), /private-user|hush/);
});
