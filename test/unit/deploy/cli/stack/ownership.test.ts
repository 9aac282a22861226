// One file under two stack names: the second gets nothing of the first's unless it declares that, and a preview never does.

import assert from "node:assert/strict";
import { test } from "node:test";
import { accessesOf } from "../../../../../manager/lifecycle/services/ownership/neighbors.ts";
import { StackService, StackSpec } from "../../../../../proto/gen/stacks.ts";
import { STACK_LABEL, hasEnded } from "../../../../../proto/model/service/stack.ts";
import type { CommandOutcome } from "../../../../support/cli/run-command.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";
import { local, specOf } from "../../../../support/clusters/volume-cluster.ts";
import { BoundProject } from "./support/bound-project.ts";

const FIXED = "volumes: {db: {name: shop-db}}";
const EXTERNAL = "volumes: {db: {name: shop-db, external: true}}";
const PREVIEW = ["--expires", "1h"];

/** Deploys the project's file under another name. */
async function deployAs(project: BoundProject, name: string, ...flags: readonly string[]): Promise<CommandOutcome> {
  const outcome = await project.tryUp("-p", name, "--detach", ...flags);
  project.cluster.until(() => project.cluster.fake.view.deployments.all().every(hasEnded));
  return outcome;
}

async function assertRefused(
  project: BoundProject,
  name: string,
  flags: readonly string[],
  error: RegExp,
): Promise<void> {
  const before = project.cluster.fake.view.deployments.all();
  for (const more of [["--plan"], []]) {
    const { code, err } = await deployAs(project, name, ...flags, ...more);
    assert.match(err, error);
    assert.equal(code, 1);
  }
  assert.deepEqual(project.cluster.fake.view.deployments.all(), before);
}

async function assertDeployed(project: BoundProject, name: string, ...flags: readonly string[]): Promise<void> {
  const { code, err } = await deployAs(project, name, ...flags);
  assert.equal(code, 0, err);
}

function dbOf(stack: string): ReturnType<typeof specOf> {
  const labels = { [STACK_LABEL]: stack };
  return specOf(`${stack}_db`, [{ ...local("shop-db"), volumeLabels: labels }], { labels });
}

function stackOf(name: string): StackSpec {
  return { ...StackSpec.create({ name }), services: [{ ...StackService.create(), spec: dbOf(name) }] };
}

for (const state of ["running", "scaled to 0", "taken down"])
  test(`a volume with a fixed name belongs to its stack while that is ${state}`, async (t) => {
    const project = new BoundProject(t, {});
    project.edit({ db: ["db:/db"] }, FIXED);
    await project.up();
    project.cluster.fake.commit((tx) => {
      for (const copy of tx.volumes.byName("shop-db")) tx.volumes.update({ ...copy, stack: "shop" });
    });
    project.edit({ db: { volumes: ["db:/db"], scale: state === "scaled to 0" ? 0 : 1 } }, FIXED);
    await project.up();
    if (state === "taken down") await project.cluster.remove();
    for (const service of [{}, { "x-pre-deploy": true }, { scale: 0 }]) {
      project.edit({ db: { volumes: ["db:/db"], ...service } }, FIXED);
      await assertRefused(project, "staging", [], /volume shop-db belongs to stack shop: .*"external: true"/);
    }
    project.edit({ db: ["db:/db"] }, FIXED);
    await assertRefused(project, "pr-1", PREVIEW, /volume shop-db belongs to stack shop: .*read-only/);
    await project.up();
    project.control = { listClusterVolumes: () => ReadableStream.from([{ volumes: [{ name: "shop-db" }] }]) as never };
    project.edit({ db: ["db:/db"] }, EXTERNAL);
    await assertRefused(project, "pr-1", PREVIEW, /volume shop-db belongs to stack shop/);
    await assertDeployed(project, "staging");
    project.edit({ db: ["db:/db:ro"] }, EXTERNAL);
    await assertDeployed(project, "pr-1", ...PREVIEW);
    project.edit({ db: ["db:/db"] }, EXTERNAL);
    await assertRefused(project, "pr-1", [], /volume shop-db belongs to stack shop/);
  });

test("of two deploys that race for a volume, one is accepted", async () => {
  const cluster = new StackCluster();
  const results = await Promise.allSettled(["shop", "staging"].map((name) => cluster.send(stackOf(name))));
  assert.deepEqual(results.map(({ status }) => status).sort(), ["fulfilled", "rejected"]);
  assert.equal(cluster.fake.view.deployments.all().length, 1);
});

test("stacks that shared a volume in Docker move, and can then be deployed again", async () => {
  const cluster = new StackCluster();
  await cluster.deploy(stackOf("shop"));
  await assert.rejects(cluster.send(stackOf("staging")), /belongs to stack shop/);
  await cluster.send(stackOf("staging"), { isTakeover: true });
  cluster.until(() => cluster.fake.view.deployments.all().every(hasEnded));
  for (const name of ["shop", "staging"]) await cluster.send(stackOf(name));
});

test("the same service on another stack's host path or device needs shared_volumes", async (t) => {
  for (const [mount, rest] of [
    ["/srv/db:/db", ""],
    ["db:/db", "volumes: {db: {driver_opts: {type: nfs, o: addr=192.0.2.1, device: ':/db'}}}"],
  ] as const) {
    const project = new BoundProject(t, {});
    project.edit({ db: [mount] }, rest);
    await project.up();
    await assertRefused(project, "staging", [], /stack shop writes to \S+db with service shop_db/);
    project.edit({ db: { volumes: [mount], "x-tsswarm": { shared_volumes: mount.split(":")[0] } } }, rest);
    await assertRefused(project, "pr-1", PREVIEW, /other stacks could use \S+db:/);
    await assertDeployed(project, "staging");
  }
});

test("a preview whose name happens to be in production's path does not write there", async (t) => {
  const project = new BoundProject(t, { db: ["/srv/data/pg:/db"] });
  await project.up();
  await assertRefused(project, "data", PREVIEW, /stack shop writes to \/srv\/data\/pg: choose another path/);
  project.edit({ db: ["/srv/data:/db"] });
  await assertRefused(project, "data", PREVIEW, /stack shop writes to \/srv\/data\/pg: choose another path/);
  project.edit({ db: ["/srv/data/pg:/db:ro"] });
  await assertDeployed(project, "data", ...PREVIEW);
});

test("production does not share a path or a Traefik name that happens to contain an earlier preview's name", async (t) => {
  const labels = { "traefik.http.routers.data.tls": "true" };
  const project = new BoundProject(t, { db: { volumes: ["/srv/data:/db"], labels } });
  await assertDeployed(project, "data", ...PREVIEW);
  project.edit({ other: ["/srv/data/pg:/db"] });
  await assertRefused(project, "shop", [], /preview data holds \/srv\/data\/pg: .*stack expire data/);
  project.edit({ other: { labels } });
  await assertRefused(project, "shop", [], /preview data holds the Traefik router data: /);
  project.edit({ files: ["/srv:/all"] });
  await assertDeployed(project, "shop");
});

test("a preview that comes first takes no name that production needs", async (t) => {
  const project = new BoundProject(t, {}, { key: "1" });
  for (const [service, rest, error] of [
    [["db:/db"], FIXED, /other stacks could use shop-db/],
    [["db:/db:ro"], FIXED, /other stacks could use shop-db/],
    [["/srv/pr-12:/db"], "", /other stacks could use \/srv\/pr-12/],
    [{ "x-tsswarm": { routes: "shop.test:80" } }, "", /other stacks could need route shop.test:/],
    [{ "x-tsswarm": { routes: "pr-12.shop.test/api:80" } }, "", /other stacks could need route pr-12.shop.test\/api/],
    [{ ports: ["8080:80"] }, "", /other stacks could need port 8080/],
    [{ ports: [{ target: 80, published: 8_080, mode: "host" }] }, "", /other stacks could need port 8080/],
    [{ labels: { "traefik.http.routers.web.tls": "true" } }, "", /could need the Traefik router web/],
    [{ labels: { "traefik.tcp.services.db.loadbalancer.server.port": "1" } }, "", /could need the Traefik service db/],
    [{ labels: { "traefik.http.routers.pr-1.rule": "PathPrefix(`/`)" } }, "", /could need the Traefik rule Path/],
    [
      { labels: { "traefik.http.routers.pr-1.rule": "Host(`pr-1.shop.test`) || Host(`shop.test`)" } },
      "",
      /could need the Traefik host shop.test/,
    ],
    [{ networks: ["back"] }, "networks: {back: {name: back}}", /network back: .* could need that name/],
    [{ secrets: ["key"] }, "secrets: {key: {name: key, file: ./key}}", /secret key: .* could need that name/],
  ] as const) {
    project.edit({ db: service }, rest);
    await assertRefused(project, "pr-1", PREVIEW, error);
  }
  project.edit(
    {
      db: ["db:/db", "/srv/pr-1:/a", "/srv/all:/b:ro", "./c:/c"],
      web: { ports: ["80"], "x-tsswarm": { routes: "${COMPOSE_PROJECT_NAME}.shop.test:80" } },
    },
    "volumes: {db: {name: '${COMPOSE_PROJECT_NAME}-db'}}",
  );
  await assertDeployed(project, "pr-1", ...PREVIEW);
});

test("a preview takes no requests or ports from another stack", async (t) => {
  const routed = (route: string): object => ({ web: { "x-tsswarm": { routes: route } } });
  const ports = [{ target: 80, published: 8_080, mode: "host" }];
  const project = new BoundProject(t, { ...routed("shop.test:80"), side: { ports } });
  await assertDeployed(project, "shop");
  project.edit({ ...routed("shop.test/api:80") });
  await assertRefused(project, "pr-1", PREVIEW, /stack shop needs route shop.test\/api/);
  await assertRefused(project, "test", PREVIEW, /stack shop needs route shop.test\/api: choose another stack name/);
  project.edit({ side: { ports } });
  await assertRefused(project, "pr-1", PREVIEW, /stack shop needs port 8080/);
  project.edit({ ...routed("shop.test/pr-1:80") });
  await assertDeployed(project, "pr-1", ...PREVIEW);
});

test("a preview's Traefik labels take no requests from another stack", async (t) => {
  const labels = (router: string, rule: string, service = router): object => ({
    [`traefik.http.routers.${router}.rule`]: rule,
    [`traefik.http.services.${service}.loadbalancer.server.port`]: "80",
  });
  const [shop, own] = ["Host(`shop.test`)", "Host(`pr-1.shop.test`)"];
  const project = new BoundProject(t, { web: { deploy: { labels: labels("web", shop) } } });
  await assertDeployed(project, "shop");
  for (const [taken, error] of [
    [labels("web", own, "pr-1"), /stack shop needs the Traefik router web/],
    [labels("pr-1", own, "web"), /stack shop needs the Traefik service web/],
    [labels("pr-1", shop), /stack shop needs the Traefik rule Host/],
    [labels("pr-1", "Host(`Shop.test`) && PathPrefix(`/api`)"), /other stacks could need the Traefik rule Host/],
    [labels("pr-1", `${own} || Host(\`Shop.test\`)`), /stack shop needs the Traefik host shop.test/],
    [labels("pr-1", `${shop} || PathPrefix(\`/pr-1\`)`), /stack shop needs the Traefik rule Host/],
    [labels("pr-1", `${own} || PathPrefix(\`/api\`)`), /other stacks could need the Traefik rule PathPrefix/],
  ] as const)
    for (const web of [{ deploy: { labels: taken } }, { labels: taken }]) {
      project.edit({ web });
      await assertRefused(project, "pr-1", PREVIEW, error);
    }
  for (const free of [
    { ...labels("web", shop), "traefik.enable": "false" },
    // As in Docker, variables are not expanded in keys.
    Object.entries(labels("${COMPOSE_PROJECT_NAME}", own)).map((entry) => entry.join("=")),
    labels("pr-1", `${shop} && PathPrefix(\`/pr-1\`)`),
    labels("pr-1", `${own} && (PathPrefix(\`/api\`) || PathPrefix(\`/ws\`))`),
  ]) {
    project.edit({ web: { deploy: { labels: free } } });
    await assertDeployed(project, "pr-1", ...PREVIEW);
  }
});

test("a preview has no aliases on a shared network, and looks up its own services first", async (t) => {
  const project = new BoundProject(t, {});
  project.cluster.fake.createNetwork("back", {});
  const rest = "networks: {back: {external: true}}";
  project.edit({ web: { networks: ["back"] }, db: { networks: ["back"] } }, rest);
  await assertRefused(project, "pr-1", PREVIEW, /only on the shared network back/);
  const networks = { default: {}, back: { aliases: ["sql", "sql-pr-1"] } };
  project.edit({ web: { networks: ["default", "back"] }, db: { networks } }, rest);
  await assertDeployed(project, "pr-1", ...PREVIEW);
  const aliases = (): unknown => project.cluster.service("pr-1_db").spec.task.networks.map((each) => each.aliases);
  assert.deepEqual(aliases(), [["db"], ["sql-pr-1"]]);
  assert.match((await deployAs(project, "pr-1", "--plan")).out, /0 to create, 0 to update/);
});

test("services that are written one by one, as by docker stack deploy, follow the same rules", async () => {
  const cluster = new StackCluster();
  await cluster.deploy(stackOf("shop"));
  await assert.rejects(cluster.control.createService({ spec: dbOf("staging") }, LOCAL), /belongs to stack shop/);
  const spec = specOf("pr_web", [], { labels: { [STACK_LABEL]: "pr" } });
  await cluster.send(
    { ...StackSpec.create({ name: "pr" }), services: [{ ...StackService.create(), spec }] },
    { expiresMs: 3_600_000 },
  );
  cluster.until(() => cluster.fake.view.deployments.all().every(hasEnded));
  const { id, meta } = cluster.service("pr_web");
  const task = specOf("pr_web", [local("shop-db")]).task;
  await assert.rejects(
    cluster.control.updateService({ id, version: meta.version, spec: { ...spec, task } }, LOCAL),
    /belongs to stack shop/,
  );
});

test("writing a stack's service does not expand the mounts of unchanged services again", async () => {
  const cluster = new StackCluster();
  await cluster.deploy(stackOf("shop"));
  const before = accessesOf(cluster.service("shop_db").spec);
  await assert.rejects(cluster.control.createService({ spec: dbOf("staging") }, LOCAL), /belongs to stack shop/);
  assert.equal(accessesOf(cluster.service("shop_db").spec), before);
});
