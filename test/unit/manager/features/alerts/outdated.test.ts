// Tests the comparison of images with their tags, the requests that it costs, and the daily check's alert.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { TagChecker } from "../../../../../agent/image/lookup/tag-checker.ts";
import { listAlerts } from "../../../../../manager/features/alerts/list.ts";
import { matchingServices } from "../../../../../manager/lifecycle/services/services.ts";
import { type CompareDeps, compareImages } from "../../../../../manager/features/image-checks/compare.ts";
import { checkImagesDaily } from "../../../../../manager/features/image-checks/daily.ts";
import { type Clock, systemClock } from "../../../../../proto/base/clock.ts";
import { unavailable } from "../../../../../proto/base/errors.ts";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { InventoryTag } from "../../../../../proto/gen/blobs.ts";
import type { NormalizedUser } from "../../../../../proto/model/users/user.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { hookAt } from "../../../../support/fixtures/webhooks.ts";
import { addCluster } from "../../../../support/manager/cluster-state.ts";
import { loginOf, testClient } from "../../../../support/registry/client.ts";
import { type MockOptions, startMockRegistry } from "../../../../support/registry/mock-registry.ts";
import { sampleImage, sampleIndex } from "../../../../support/registry/sample-image.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";
import { BANK, Bench, type Fields, SHOP, service } from "../../control/users/deployer/support/bench.ts";
import { CATALOG } from "../../../../../manager/features/catalog.ts";

const [OLD, NEW] = [sampleImage({ content: "old" }), sampleImage({ content: "new" })];
const STATES = ["unknown", "current", "outdated", "skipped"];
const HOUR_MS = 3_600_000;

/** The registry is also the mirror of Docker Hub, which is unreachable. */
async function open(t: TestContext, options: MockOptions = {}) {
  const bench = await Bench.open();
  await bench.control.removeService({ ref: "bank_db" }, LOCAL);
  const registry = await startMockRegistry(options);
  t.after(() => registry.close());
  for (const tag of "123") registry.content.add("app", tag, OLD);
  const time = { ms: 0 };
  const clock: Clock = {
    ...systemClock,
    monotonicMs: () => time.ms,
    sleep: (ms) => Promise.resolve(void (time.ms += ms)),
  };
  const { client } = testClient({ clock, settings: { mirrors: [registry.url], insecure: [] } });
  const checker = new TagChecker(client.options, () => Promise.resolve([]));
  const tags: InventoryTag[] = [];
  const deps: CompareDeps = {
    store: bench.fake.store,
    clock,
    queryTag: (query, signal) => checker.query(query, signal),
    managerTags: () => tags.map((tag) => ({ hostname: "m1", tag })),
  };
  const app = `${registry.host}/app`;
  const add = (name: string, container: Fields = {}, labels = BANK) =>
    bench.createAsAdmin(
      service({ image: `${app}:1`, imageDigest: OLD.root.digest, ...container }, {}, { name, labels }),
    );
  const check = async (user?: NormalizedUser): Promise<string> => {
    const images = await compareImages(deps, { services: matchingServices(bench.fake.view, []), user }, t.signal);
    return images.map(({ state }) => STATES[state]).join(" ");
  };
  return { add, app, bench, check, registry, tags, time };
}

test("services and concurrent callers share one HEAD request, and the next call sees a push", async (t) => {
  const { add, check, registry, time } = await open(t);
  for (const name of "ab") await add(name);
  assert.deepEqual(await Promise.all([check(), check()]), ["current current", "current current"]);
  registry.content.add("app", "1", NEW);
  assert.equal(await check(), "outdated outdated");
  assert.deepEqual(registry.calls(/manifests/), ["HEAD /v2/app/manifests/1", "HEAD /v2/app/manifests/1"]);
  assert.equal(time.ms, 3_000);
});

for (const limited of [/manifests/, /token/])
  test(`nothing is sent after a 429 for ${limited.source} until Retry-After has passed`, async (t) => {
    const { add, app, bench, check, registry, time } = await open(t, {
      access: { kind: "token", username: "anna", password: "a" },
    });
    await bench.control.setRegistryLogin({ login: loginOf(registry.host, "anna", "a") }, LOCAL);
    for (const tag of "123") await add(`s${tag}`, { image: `${app}:${tag}` });
    registry.change(limited, (reply) => ({ ...reply, status: 429, headers: { "retry-after": "30" } }));
    for (let round = 0; round < 3; round += 1, time.ms += 10_000)
      assert.equal(await check(), "unknown unknown unknown");
    assert.equal(registry.calls(limited).length, 1);
    assert.equal(await check(), "current current current");
  });

test("a deployer borrows no credentials, and their registry is not contacted at a local address", async (t) => {
  const { add, app, bench, check, registry } = await open(t, {
    access: { kind: "token", username: "anna", password: "a" },
  });
  await bench.control.setRegistryLogin({ login: loginOf(registry.host, "anna", "a") }, LOCAL);
  await add("shop_web", {}, SHOP);
  bench.changeUser({ allow: [] });
  assert.deepEqual([await check(bench.user), await check(), registry.calls()], ["unknown", "unknown", []]);
  bench.changeUser({ allow: [`build=${app}`] });
  assert.deepEqual(await Promise.all([check(), check(bench.user)]), ["current", "unknown"]);
  bench.changeUser({ allow: [`login=${registry.host}`] });
  assert.equal(await check(bench.user), "current");
});

test("an index matches its own digest and those of its platforms, and is downloaded once", async (t) => {
  const { add, app, check, registry } = await open(t);
  const index = sampleIndex([OLD, sampleImage({ architecture: "riscv64" })]);
  registry.content.add("app", "1", index);
  await add("a", { imageDigest: index.root.digest });
  await add("b", { image: `${app}:1@${OLD.root.digest}` });
  await add("c", { image: `${app}:1@${NEW.root.digest}`, imageDigest: NEW.root.digest });
  for (let round = 0; round < 2; round += 1) assert.equal(await check(), "current current outdated");
  assert.equal(registry.calls(/GET.*manifests/).length, 1);
});

test("local, untagged and unpinned images reach no registry, and a mirror cannot vouch for a tag", async (t) => {
  const { add, app, check, registry, tags } = await open(t);
  registry.content.add("library/app", "1", OLD);
  await add("a", { localImage: { node: "m1", createdAtMs: 1 } });
  await add("b", { image: `${app}@${OLD.root.digest}` });
  await add("c", { imageDigest: "" });
  await add("d", { image: "app:1" });
  assert.equal(await check(), "skipped skipped skipped unknown");
  tags.push(InventoryTag.create({ tag: `${app}:1`, digest: OLD.root.digest, isLocal: true, createdAtMs: 1 }));
  assert.match(await check(), /^current/);
  tags.push(InventoryTag.create({ tag: `${app}:1`, digest: NEW.root.digest, isLocal: true, createdAtMs: 2 }));
  assert.match(await check(), /^outdated/);
  assert.deepEqual(registry.calls(), []);
});

test("the daily check is opt-in, survives leader changes and failures, and an update resolves its alert", async () => {
  const bench = await Bench.open();
  const { fake } = bench;
  await addCluster(fake.store);
  await bench.control.setWebhook(hookAt("a"), LOCAL);
  await bench.createAsAdmin(service({ imageDigest: OLD.root.digest }));
  const deps = { store: fake.store, clock: new ManualClock(), random: seededRandom(9), logger: silentLogger };
  /** Runs one leader's term. Returns its number of requests, and the alerts. */
  const lead = async (hours: number, digest?: string) => {
    let requests = 0;
    const queryTag = () => {
      requests += 1;
      return digest === undefined ? Promise.reject(unavailable("down")) : Promise.resolve({ digest, entries: [] });
    };
    const term = new AbortController();
    const running = checkImagesDaily({ ...deps, queryTag }, term.signal);
    await deps.clock.advance(hours * HOUR_MS);
    term.abort();
    await running;
    fake.run();
    const alerts = [...listAlerts({ ...CATALOG, ...deps })].flatMap((page) => page.alerts);
    return [requests, ...alerts.map(({ unknown }) => (unknown ? "unknown" : "firing"))];
  };
  const turn = (imageCheck: boolean): void =>
    fake.commit((tx) => {
      for (const cluster of tx.clusters.all())
        tx.clusters.update({ ...cluster, spec: { ...cluster.spec, imageCheck } });
    });
  assert.deepEqual(await lead(48), [0]);
  turn(true);
  const before = bench.service("shop_web");
  assert.deepEqual(await lead(1), [1, "unknown"]);
  assert.deepEqual(await lead(24, NEW.root.digest), [1, "firing"]);
  assert.deepEqual(await lead(22), [0, "firing"]);
  assert.deepEqual(await lead(2), [1, "firing"]);
  assert.equal(bench.service("shop_web"), before);
  await bench.update(service({ imageDigest: NEW.root.digest }), { imageResolved: true }, bench.control);
  assert.deepEqual(await lead(1), [0]);
  bench.until(() => fake.view.webhookMessages.count() === 2);
  assert.match(
    fake.view.webhookMessages
      .all()
      .map(({ body }) => body)
      .join(),
    /FIRING.*new image for web:1.*RESOLVED/,
  );
  turn(false);
  assert.deepEqual([await lead(48), fake.view.imageChecks.count()], [[0], 0]);
});
