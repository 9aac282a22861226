// `up` and `down` leave the stack of another project alone, although both projects' directories are named "shop".

import assert from "node:assert/strict";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { Cluster } from "../../../../../proto/gen/objects.ts";
import { normalizeCluster } from "../../../../../proto/model/objects.ts";
import { LEVEL } from "../../../../../proto/model/levels.ts";
import { hasEnded } from "../../../../../proto/model/service/stack.ts";
import type { CommandOutcome } from "../../../../support/cli/run-command.ts";
import { BoundProject } from "./support/bound-project.ts";

const DB = { image: "db:1", volumes: ["data:/data"] };
const VOLUMES = "volumes: {data: , other: }\n";
const OTHERS = /stack shop belongs to another project \(.*\), and this one is .*\n.*-p shop/;

function open(t: TestContext, services: Readonly<Record<string, object>> = { db: DB }) {
  const [first, second] = [new BoundProject(t, {}), new BoundProject(t, {})];
  second.cluster = first.cluster;
  for (const project of [first, second]) project.edit(services, VOLUMES);
  return { first, second, fake: first.cluster.fake };
}

/** Runs a command without -p. */
function run(project: BoundProject, ...words: readonly string[]): Promise<CommandOutcome> {
  return project.run([...words, "-f", join(project.dir, "compose.yml")]);
}

async function succeeds(project: BoundProject, ...words: readonly string[]): Promise<void> {
  const { code, err } = await run(project, ...words);
  assert.equal(code, 0, err);
}

async function fails(project: BoundProject, words: readonly string[], message: RegExp = OTHERS): Promise<void> {
  const objects = () =>
    (["deployments", "stackProjects"] as const).map((kind) => project.cluster.fake.view[kind].all());
  const before = objects();
  const { code, err } = await run(project, ...words);
  assert.match(err, message);
  assert.deepEqual([code, objects()], [1, before]);
}

function setRemote(project: BoundProject, url: string): void {
  project.write({ ".git/config": `[remote "origin"]\n\turl = ${url}\n` });
}

/** Does what the nodes do when they have created the volumes. */
function reportVolumes({ cluster: { fake } }: BoundProject): void {
  fake.commit((tx) => {
    for (const copy of tx.volumes.all()) tx.volumes.update({ ...copy, stack: "shop", reported: true });
  });
}

/** Leaves the stack as a release without identities does. */
function forgetProject({ cluster: { fake } }: BoundProject): void {
  fake.commit((tx) => {
    for (const { id } of tx.stackProjects.all()) tx.stackProjects.remove(id);
  });
}

test("another project is rejected before it builds, uploads or removes anything", async (t) => {
  const { first, second } = open(t);
  await succeeds(first, "up");
  second.edit({ db: { ...DB, volumes: ["./conf:/conf:ro"] }, web: { build: "." } });
  second.write({ "conf/a": "a", Dockerfile: "FROM scratch" });
  for (const words of [["up"], ["up", "--plan"], ["up", "--yes"], ["down"], ["down", "-v"]]) await fails(second, words);
  assert.equal(second.uploads.size, 0);
});

test("a name from the file, .env or the shell is explicit only for the same services", async (t) => {
  const { first, second } = open(t);
  await succeeds(first, "up");
  await fails(second, ["up"]);
  second.edit({ db: DB }, `${VOLUMES}name: shop`);
  await succeeds(second, "up", "--plan");
  second.edit({ db: { ...DB, image: "other:1" } }, `${VOLUMES}name: shop`);
  await fails(second, ["up"]);
  await fails(second, ["up", "-p", ""]);
  second.write({ ".env": "COMPOSE_PROJECT_NAME=shop" });
  await fails(second, ["up"]);
  second.env = { COMPOSE_PROJECT_NAME: "shop" };
  await fails(second, ["down"]);
  second.edit({ db: DB }, VOLUMES);
  await succeeds(second, "up");
});

test("-p gives the stack to the project, unless it only plans or is rolled back", async (t) => {
  const { first, second } = open(t);
  await succeeds(first, "up");
  await second.up("--plan");
  second.edit({ db: { ...DB, image: "crash:1" } }, VOLUMES);
  assert.match((await second.tryUp()).err, /rolled back/);
  await fails(second, ["up"]);
  await succeeds(first, "up");
  second.edit({ db: DB }, VOLUMES);
  await second.up();
  await succeeds(second, "up");
  await fails(first, ["up"]);
});

test("a project that gains a remote stays the owner, and its clones become owners", async (t) => {
  const { fake, first, second } = open(t);
  await succeeds(first, "up");
  setRemote(first, "https://ci:hunter2@git.example.com/acme/shop.git");
  setRemote(second, "git@git.example.com:acme/shop");
  await succeeds(first, "up");
  assert.doesNotMatch(JSON.stringify(fake.view.stackProjects.all()), /hunter2/);
  await succeeds(second, "up");
  await succeeds(first, "down");
});

test("the project outlasts down, and ends with the last volume", async (t) => {
  const { fake, first, second } = open(t);
  await succeeds(first, "up");
  reportVolumes(first);
  assert.equal((await second.down()).code, 0);
  fake.nowMs += 8 * 86_400_000;
  first.cluster.until(() => fake.view.deployments.count() === 0);
  for (const words of [["up"], ["down", "-v"]]) await fails(second, words);
  await succeeds(first, "up", "--plan");
  fake.commit((tx) => {
    for (const { id } of tx.volumes.all()) tx.volumes.remove(id);
  });
  first.cluster.until(() => fake.view.stackProjects.count() === 0);
  await succeeds(second, "up");
});

test("a failed first deploy keeps its volumes from other projects", async (t) => {
  const { first, second } = open(t, { db: { ...DB, image: "crash:1" } });
  await succeeds(first, "up", "--detach");
  first.cluster.until(() => first.cluster.fake.view.volumes.count() > 0);
  reportVolumes(first);
  first.cluster.finish();
  await fails(second, ["up"]);
});

test("of two projects that pass the early check, only the first deploys", async (t) => {
  const { fake, first, second } = open(t);
  const { store } = fake;
  const update = store.update.bind(store);
  // The second project has made its plan when the first one deploys.
  const overtaken = t.mock.method(store, "update", async (...args: Parameters<typeof update>) => {
    overtaken.mock.restore();
    await succeeds(first, "up");
    return update(...args);
  });
  assert.match((await run(second, "up")).err, /belongs to another project/);
  assert.deepEqual(fake.view.deployments.all().map(hasEnded), [true]);
});

test("a deploy that names its stack keeps the project, and down needs no valid file", async (t) => {
  const { first, second } = open(t);
  await succeeds(first, "up");
  assert.equal((await second.stackDeploy("--yes")).code, 0);
  await fails(second, ["up"]);
  first.edit({ db: { ports: "invalid" } });
  await succeeds(first, "down");
});

test("a stack without a project adopts only one with its services, image names and mounts", async (t) => {
  const web = {
    volumes: [
      ".:/app:ro",
      "./up/loads:/uploads",
      "./up/loads/a:/a",
      "./app.db:/app.db",
      "/cache",
      "/etc/localtime:/tz:ro",
    ],
  };
  const services = { db: DB, web, copy: { volumes_from: ["db"] }, tools: { profiles: ["tools"] } };
  const { first, second } = open(t, services);
  for (const project of [first, second]) project.write({ "app.db": "rows" });
  await succeeds(first, "up", "--profile", "tools");
  forgetProject(first);
  const edits: readonly (readonly [object, RegExp])[] = [
    [{ ...services, cache: {} }, /it has no service shop_cache/],
    [{ db: DB, web }, /this project lacks its service shop_(copy|tools)/],
    [{ ...services, db: { ...DB, image: "mysql:1" } }, /shop_db has the image db:1/],
    [{ ...services, db: { ...DB, volumes: ["other:/data"] } }, /shop_db differ at \/data/],
    [{ ...services, db: { ...DB, volumes: [] } }, /shop_db differ at \/data/],
    [{ ...services, db: { ...DB, volumes: ["data:/data", "other:/x"] } }, /shop_db differ at \/x/],
    [{ ...services, web: { volumes: web.volumes.with(1, "./files:/uploads") } }, /shop_web differ at \/uploads/],
  ];
  for (const [edited, message] of edits) {
    second.edit({ ...edited }, VOLUMES);
    for (const command of ["up", "down"]) await fails(second, [command], message);
  }
  second.edit({ ...services, db: { ...DB, image: "docker.io/library/db:2" } }, VOLUMES);
  reportVolumes(first);
  await succeeds(second, "down");
  await fails(first, ["down"]);
});

test("while an older manager is left, nothing is stored, and the services are compared", async (t) => {
  const { fake, first, second } = open(t);
  fake.store.attach(fake.proposer, { rejection: ({ level }) => (level < LEVEL ? undefined : "an older manager") });
  fake.commit((tx) => tx.clusters.create(normalizeCluster(Cluster.create({ id: "cluster" }))));
  for (const project of [first, first]) await succeeds(project, "up");
  assert.equal(fake.view.stackProjects.count(), 0);
  second.edit({ web: {} });
  await fails(second, ["up"], /it has no service shop_web/);
});

test("a removed stack without a project is compared while its removal is known, and then needs -p", async (t) => {
  const { fake, first, second } = open(t);
  await succeeds(first, "up");
  reportVolumes(first);
  await succeeds(first, "down");
  forgetProject(first);
  second.edit({ db: { ...DB, image: "mysql:1" } }, VOLUMES);
  await fails(second, ["up"], /has the image db:1/);
  await succeeds(first, "up", "--plan");
  fake.nowMs += 8 * 86_400_000;
  first.cluster.until(() => fake.view.deployments.count() === 0);
  await fails(first, ["up"], /only its volumes are left \(shop_data\)/);
  await first.up();
  await succeeds(first, "up");
});

test("-p without a Git checkout leaves the stack to the repository", async (t) => {
  const { first, second } = open(t);
  setRemote(first, "git@git.example.com:acme/shop");
  await succeeds(first, "up");
  await second.up();
  await succeeds(first, "up");
  await fails(second, ["up"]);
});
