// The leader alone decides whether a deploy can be reached, so a command that fails for a route or port keeps no change.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import type { RouterStates } from "../../../../manager/mechanisms/routing/list.ts";
import { Cluster } from "../../../../proto/gen/objects.ts";
import { normalizeCluster } from "../../../../proto/model/objects.ts";
import { hasEnded } from "../../../../proto/model/service/stack.ts";
import { type CommandOutcome, runCommand } from "../../../support/cli/run-command.ts";
import { skippingClock } from "../../../support/cli/skipping-clock.ts";
import { StackCluster } from "../../../support/clusters/stack-cluster.ts";

const ROUTER = { nodeId: "n1", hostname: "host1", error: "", down: false, draining: false };
const SERVING: RouterStates = { statuses: () => [ROUTER], pendingNodeIds: () => [], failures: () => [] };
const BROKEN: RouterStates = { ...SERVING, statuses: () => [{ ...ROUTER, error: "port 80 is in use" }] };
const IGNORE = "--ignore unavailable";
const PROXY = { image: "good:1", networks: ["host"] };
const networks = { host: { external: true } };

function web(image: string, ...routes: readonly string[]): object {
  return { image, "x-tsswarm": { routes } };
}

class Shop extends StackCluster {
  /** Sets what the nodes report. It runs between the leader's transactions. */
  report: () => unknown = () => undefined;

  constructor() {
    super();
    this.fake.routers = SERVING;
    this.fake.createNetwork("host", { driver: "host" });
  }

  get image(): string {
    return this.service("shop_web").spec.task.container.image;
  }

  /** `change` alters the steps that the client receives. */
  run(services: object, flags = "", change: object = {}): Promise<CommandOutcome> {
    const watchDeployment = async function* (this: Shop, ...call: Parameters<Shop["client"]["watchDeployment"]>) {
      this.until(() => (this.report(), hasEnded(this.deployment)));
      for await (const each of this.client.watchDeployment(...call))
        yield { ...each, steps: each.steps.map((step) => ({ ...step, ...change })) };
    }.bind(this);
    return runCommand(`stack deploy --resolve-image never -c - shop ${flags}`.trim().split(" "), {
      control: { ...this.client, watchDeployment },
      clock: skippingClock(() => undefined),
      stdin: Readable.from([Buffer.from(JSON.stringify({ services, networks }))]),
    });
  }

  async succeeds(services: object, flags = ""): Promise<void> {
    const { code, err } = await this.run(services, flags);
    assert.equal(code, 0, err);
  }

  async fails(services: object, reason: RegExp, flags = ""): Promise<void> {
    const specs = (): unknown => this.fake.view.services.all().map(({ spec }) => [spec.name, spec.task, spec.routes]);
    const before = specs();
    const { code, err } = await this.run(services, flags);
    assert.match(err, reason);
    assert.deepEqual([code, specs()], [1, before]);
  }
}

for (const [routers, reason] of [
  [BROKEN, /rolled back.*port 80 is in use/],
  [{ ...SERVING, pendingNodeIds: () => ["n1"] }, /rolled back.*has not confirmed/],
  [{ ...SERVING, failures: () => [{ nodeId: "n1", message: "bad key" }] }, /rolled back.*bad key/],
] as const)
  test(`an unchanged route that breaks during a deploy rolls it back: ${reason.source}`, async () => {
    const shop = new Shop();
    await shop.succeeds({ web: web("good:1", "shop.test:80") });
    shop.report = () => (shop.fake.routers = shop.image === "good:2" ? routers : SERVING);
    for (const flags of ["", IGNORE]) await shop.fails({ web: web("good:2", "shop.test:80") }, reason, flags);
  });

test("an unchanged port that is taken during a deploy rolls it back", async () => {
  const shop = new Shop();
  await shop.succeeds({ web: { image: "good:1", ports: ["8080:80"] } });
  shop.report = () => ["n1", "n2", "n3"].map((id) => shop.fake.programPorts.set(id, ["8080/tcp"]));
  await shop.fails({ web: { image: "good:2", ports: ["8080:80"] } }, /rolled back.*8080\/tcp is already in use/);
});

test("a change that replaces no task is judged only once the routers have seen it", async () => {
  const shop = new Shop();
  await shop.succeeds({ web: web("good:1", "shop.test:80") });
  shop.fake.nowMs += 60_000;
  const failures = () => [{ nodeId: "n1", message: "bad path" }];
  const isChanged = (): boolean => shop.service("shop_web").spec.routes?.routes[0]?.path === "/a";
  shop.report = () => (shop.fake.routers = isChanged() ? { ...SERVING, failures } : SERVING);
  await shop.fails({ web: web("good:1", "shop.test/a:80") }, /rolled back.*bad path/);
});

test("a pruned service that may have the routers' port goes first, and returns if it had not", async () => {
  const shop = new Shop();
  const services = { web: web("good:1", "shop.test:80") };
  await shop.succeeds({ ...services, proxy: PROXY });
  shop.fake.routers = BROKEN;
  const { code, err } = await shop.run(services, "--prune");
  assert.match(err, /rolled back.*port 80 is in use/);
  assert.deepEqual([code, shop.running()["shop_proxy"]?.length], [1, 1]);
  shop.report = () => (shop.fake.routers = "shop_proxy" in shop.running() ? BROKEN : SERVING);
  await shop.succeeds(services, "--prune");
});

for (const [name, added, flags] of [
  ["--no-rollback", {}, "--prune --no-rollback"],
  ["a job", { job: { image: "once:1", deploy: { mode: "replicated-job" } } }, "--prune"],
] as const)
  test(`a failed deploy that keeps its changes because of ${name} prunes nothing`, async () => {
    const shop = new Shop();
    await shop.succeeds({ web: web("good:1", "shop.test:80"), proxy: PROXY });
    shop.fake.routers = BROKEN;
    const { code, err } = await shop.run({ web: web("good:2", "shop.test:80"), ...added }, flags);
    assert.match(err, /port 80 is in use/);
    shop.fake.settle();
    assert.deepEqual([code, shop.image, shop.running()["shop_proxy"]?.length], [1, "good:2", 1]);
  });

test("a pruned service that publishes another port keeps running through a failed deploy", async () => {
  const shop = new Shop();
  await shop.succeeds({ web: web("good:1"), db: { image: "good:1", ports: ["5432:5432"] } });
  const before = shop.running()["shop_db"];
  shop.fake.routers = BROKEN;
  const { code, err } = await shop.run({ web: web("good:1", "shop.test:80") }, "--prune");
  assert.match(err, /rolled back.*port 80 is in use/);
  assert.deepEqual([code, shop.running()["shop_db"]], [1, before]);
});

test("a deploy does not prune the service that a route's forward-auth needs", async () => {
  const shop = new Shop();
  const services = { web: web("good:1", "shop.test:80,tls=none,forward-auth=shop_login:80/check") };
  await shop.succeeds({ ...services, login: web("good:1", "login.test:80") });
  await shop.fails(services, /nothing was changed.*once service shop_login is pruned/, "--prune");
  await shop.succeeds({ web: web("good:1", "shop.test:80") }, "--prune --yes");
});

test("a deploy can change a service beside its broken route, and can fix or remove that route", async () => {
  const shop = new Shop();
  const broken = "admin.test:80,tls=none,forward-auth=shop_login:80/check";
  await shop.succeeds({ web: web("good:1", "shop.test:80") });
  await shop.run({ web: web("good:1", "shop.test:80", broken) }, "--no-rollback");
  const next = { web: web("good:2", "www.test:80", broken) };
  await shop.fails(next, /rolled back.*no service shop_login\n.*before this deploy.*add --ignore unavailable/);
  await shop.succeeds(next, IGNORE);
  const another = "new.test:80,tls=none,forward-auth=shop_other:80/check";
  await shop.fails({ web: web("good:3", "www.test:80", broken, another) }, /no service shop_other$/m, IGNORE);
  await shop.succeeds({ web: web("good:3", "www.test:80", broken), login: web("good:1", "login.test:80") });
  await shop.run({ web: web("good:3", another) }, "--no-rollback");
  await shop.succeeds({ web: web("good:4", "www.test:80") }, "--yes");
});

test("trouble that begins after the leader's check fails no deploy, unless the leader made none", async () => {
  const shop = new Shop();
  shop.report = () => (shop.fake.routers = hasEnded(shop.deployment) ? BROKEN : SERVING);
  await shop.succeeds({ web: web("good:1", "shop.test:80") });
  shop.fake.routers = SERVING;
  const { code, err } = await shop.run({ web: web("good:2", "shop.test:80") }, "", { reach: undefined });
  assert.match(err, /change is saved.*port 80 is in use/s);
  assert.equal(code, 1);
});

test("a route that lacks only its certificate from ACME fails the command, and stays", async () => {
  const shop = new Shop();
  const spec = { acme: { email: "admin@shop.example.com", agreeTos: true } };
  shop.fake.commit((tx) => tx.clusters.create(normalizeCluster(Cluster.create({ id: "c1", spec }))));
  const { code, err } = await shop.run({ web: web("good:1", "shop.example.com:80") });
  assert.match(err, /change is saved.*certificate for shop\.example\.com is still pending/s);
  assert.deepEqual([code, shop.image], [1, "good:1"]);
});
