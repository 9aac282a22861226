// `up --from` deploys the images that another stack runs. The fake cluster cannot build, so a build fails its test.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { imageWithDigest } from "../../../../../proto/model/image/service-image.ts";
import { BoundProject } from "./support/bound-project.ts";
import { failsIn, runIn } from "./support/run-in.ts";

const digest = (n: number): string => `sha256:${String(n).repeat(64)}`;
const FROM = ["up", "-p", "shop", "--from", "staging"];
const BUILT = { image: "app:1", build: "." };
/** The directory above the project has no Compose file. */
const ELSEWHERE = "..";

function open(t: TestContext) {
  const project = new BoundProject(t, {}, { Dockerfile: "FROM scratch" });
  const deploy = (stack: string, version: number, services: Readonly<Record<string, object>>, ...flags: string[]) => {
    project.edit(services);
    project.digest = digest(version);
    return runIn(project, ["up", "-p", stack, "--pull", "always", "--no-build", ...flags]).finally(() => {
      project.digest = digest(9);
    });
  };
  const specOf = (service: string) => project.cluster.service(`shop_${service}`).spec;
  return { project, deploy, specOf, imageOf: (service: string) => imageWithDigest(specOf(service).task.container) };
}

test("the target gets the source's digests with its own files, and keeps them", async (t) => {
  const { deploy, imageOf, project, specOf } = open(t);
  await deploy("staging", 1, { web: { image: "app:1" }, db: {}, mail: {} }, "-m", "fix checkout");
  project.edit({ web: { ...BUILT, environment: ["TIER=${TIER}"] }, worker: BUILT, db: {} });
  project.write({ ".env": "TIER=prod" });
  assert.match(await runIn(project, [...FROM, "--plan"]), /\+ service shop_worker/);
  assert.match(await runIn(project, FROM), /service mail of stack staging is not added to stack shop/);
  const images = () => ["web", "worker", "db"].map(imageOf);
  const promoted = ["app:1", "app:1", "db:1"].map((name) => `${name}@${digest(1)}`);
  assert.deepEqual([images(), specOf("web").task.container.env], [promoted, ["TIER=prod"]]);
  assert.match(await runIn(project, ["releases", "shop"]), /promote staging release 1.*fix checkout/);
  assert.match(await runIn(project, FROM), /up to date/);
  await runIn(project, ["stack", "rm", "staging"]);
  await runIn(project, ["env", "set", "TIER=live"]);
  assert.match(await runIn(project, ["up"]), /keeps the images that were promoted from staging.*up to date/s);
  assert.deepEqual([images(), specOf("web").task.container.env], [promoted, ["TIER=live"]]);
  assert.match(await runIn(project, ["up", "--build", "--plan"]), /Would build app:1/);
  project.edit({ web: BUILT, worker: BUILT, db: { image: "db:2" } });
  await runIn(project, ["up"]);
  assert.deepEqual(images(), [...promoted.slice(0, 2), `db:2@${digest(9)}`]);
});

test("without a checkout only the images change, and migrations run even after a rollback", async (t) => {
  const { deploy, imageOf, project, specOf } = open(t);
  const migrate = { image: "once:1", deploy: { mode: "replicated-job" } };
  const web = { depends_on: { migrate: { condition: "service_completed_successfully" } } };
  await deploy("shop", 1, { migrate, web: { ...web, environment: ["TIER=prod"] }, backup: {} });
  await deploy("shop", 2, { migrate, web: { ...web, environment: ["TIER=prod"] }, backup: {} });
  await runIn(project, ["rollback"]);
  await deploy("staging", 3, { migrate, web }, "-m", "theirs");
  const output = await runIn(project, [...FROM, "-m", "mine"], ELSEWHERE);
  assert.match(output, /stack staging has no service backup, so it keeps backup:1/);
  assert.deepEqual(
    [imageOf("web"), imageOf("backup"), specOf("web").task.container.env],
    [`web:1@${digest(3)}`, `backup:1@${digest(1)}`, ["TIER=prod"]],
  );
  const runs = project.cluster.fake.view.tasks.byService(project.cluster.service("shop_migrate").id);
  assert.ok(runs.some(({ spec }) => spec.container.imageDigest === digest(3)));
  assert.match(await runIn(project, ["releases", "shop"]), /promote staging release 1.*mine/);
  await runIn(project, ["rollback"]);
  assert.equal(imageOf("web"), `web:1@${digest(1)}`);
});

test("a source that is missing, the target, changing or failed is rejected", async (t) => {
  const { deploy, project } = open(t);
  await deploy("shop", 1, { web: {} });
  await failsIn(project, FROM, /stack staging is not deployed/);
  await failsIn(project, ["up", "--from", "shop"], /cannot be promoted to itself/);
  await failsIn(project, ["up", "--from", ""], /promote from is empty/);
  await deploy("staging", 1, { web: {} });
  await failsIn(project, [...FROM, "--build"], /leave out --build/);
  await assert.rejects(deploy("staging", 2, { web: { image: "sick:1" } }, "--no-rollback"));
  await failsIn(project, FROM, /release 2 of stack staging failed/);
  await project.cluster.send(
    { name: "staging", networks: [], secrets: [], configs: [], services: [] },
    { prune: true },
  );
  await failsIn(project, FROM, /stack staging is being changed/);
});

test("a service without a counterpart or with another program is never promoted by accident", async (t) => {
  const { deploy, imageOf, project } = open(t);
  await deploy("staging", 2, { web: {}, mail: { image: "mailhog:1" } });
  project.edit({ web: {}, cache: {} });
  await failsIn(project, FROM, /no service cache, and stack shop does not run it yet/);
  await deploy("shop", 1, { web: {}, mail: { image: "postfix:1" }, worker: {} });
  await failsIn(project, FROM, /service mail changes from postfix:1 to mailhog:1.*add --yes/s);
  project.edit({ web: {}, worker: { image: "worker:2" } });
  await failsIn(project, FROM, /runs worker:1 instead of worker:2/);
  project.edit({ web: {}, worker: { build: "." } });
  await failsIn(project, FROM, /no service worker, so it keeps its earlier build.*add --yes/s);
  await runIn(project, [...FROM, "--yes"]);
  assert.deepEqual(["web", "worker"].map(imageOf), [`web:1@${digest(2)}`, `worker:1@${digest(1)}`]);
});

test("a source without digests is rejected", async (t) => {
  const { project } = open(t);
  project.edit({ web: {} });
  await runIn(project, ["up", "-p", "staging"]);
  await failsIn(project, FROM, /service web of stack staging has no digest/);
});
