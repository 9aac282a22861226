// Tests the files that deploys store: `stack config --deployed`, and deploying them again as text.

import assert from "node:assert/strict";
import { chmodSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { OperationClient } from "../../../../../deploy/client/operation.ts";
import {
  type StackDeployRequest,
  deployStack,
  planStack,
} from "../../../../../deploy/client/operations/stack/deploy.ts";
import { isForUp, localInputNotes, redeployOf } from "../../../../../deploy/client/operations/stack/redeploy.ts";
import { stackVersions } from "../../../../../deploy/client/operations/stack/versions.ts";
import { systemClock } from "../../../../../proto/base/clock.ts";
import { StoredSource } from "../../../../../proto/gen/stack-versions.ts";
import { Action } from "../../../../../proto/model/service/stack.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { BoundProject } from "./support/bound-project.ts";

const ignore = (): void => undefined;

function clientOf({ cluster, digest }: BoundProject): OperationClient {
  const local = { resolveImage: () => Promise.resolve({ digest, platforms: [], warning: "", volumes: { paths: [] } }) };
  const watchDeployment: typeof cluster.client.watchDeployment = (request, options) => {
    cluster.finish();
    return cluster.client.watchDeployment(request, options);
  };
  return {
    control: () => Promise.resolve({ ...cluster.client, watchDeployment }),
    local: () => Promise.resolve(local),
    signal: new AbortController().signal,
    clock: systemClock,
    now: Date.now,
  } as unknown as OperationClient;
}

async function sourceOf(project: BoundProject): Promise<StoredSource> {
  return (await stackVersions(clientOf(project), { name: "shop" })).source ?? assert.fail("no source");
}

/** Returns what a deploy of the stored files would change. */
async function changes(project: BoundProject, more: Partial<StackDeployRequest> = {}): Promise<readonly string[]> {
  const request = { name: "shop", prune: true, ...redeployOf(await sourceOf(project)), ...more };
  const { steps } = await planStack(clientOf(project), request, ignore);
  return steps.filter(({ action }) => action !== Action.KEEP).map(({ name }) => name);
}

test("--deployed prints the exact file, earlier versions and the differences, and no variable's value", async (t) => {
  const text = "\uFEFF# größe\r\nservices:\r\n  web: {image: 'web:${TAG:-latest}'}";
  const project = new BoundProject(t, {}, { "compose.yml": text });
  project.env = { TAG: "hunter2" };
  await project.stackDeploy("--plan");
  assert.match((await project.deployed()).err, /stack shop has no stored file/);
  await project.stackDeploy("--prune");
  const first = await project.deployed();
  assert.equal(first.out, text);
  assert.match(first.err, /^Release 1, .* with "stack deploy --prune"\nVariables that were set: TAG\n$/);
  for (const { fingerprints } of project.cluster.fake.view.stackVersions.all())
    assert.ok(!Buffer.from(fingerprints).includes("hunter2"));
  assert.ok(!Buffer.from(StoredSource.encode(await sourceOf(project)).finish()).includes("hunter2"));

  project.edit({ web: { image: "sick:1" } });
  assert.equal((await project.stackDeploy()).code, 1);
  assert.deepEqual(await project.deployed(), first);
  assert.match((await project.deployed("--history")).out, /\n2 +failed, rolled back .*\n1 +running .*\n$/);
  assert.match((await project.deployed("--stack-version", "2")).out, /sick:1/);
  assert.match((await project.deployed("--stack-version", "3")).err, /has no release 3/);
  await project.cluster.client.removeService({ ref: "shop_web" }, LOCAL);
  assert.match((await project.deployed()).err, /differs from this file:\n {2}service shop_web was removed/);
});

test("a file that is too large to store still deploys, and the earlier one is not taken for it", async (t) => {
  const project = new BoundProject(t, { web: {} });
  await project.stackDeploy();
  project.edit({ web: {} }, `# ${"x".repeat(997)}\n`.repeat(300));
  const { code, err } = await project.stackDeploy();
  assert.equal(code, 0, err);
  assert.match(err, /files are not stored/);
  assert.match((await project.deployed()).err, /not available, because the files are larger than 256 KiB/);
});

test("text must get every variable that was set, and may lack those that were not", async (t) => {
  const environment = { EMPTY: "", BARE: null, UNSET: "$UNSET", PASSWORD: "${PASSWORD}" };
  const project = new BoundProject(t, { web: { image: "web:${TAG:-latest}", environment } });
  project.env = { TAG: "2", EMPTY: "filled", PASSWORD: "p" };
  await project.stackDeploy("--ignore=UNSET");
  assert.deepEqual(await changes(project, { variables: project.env }), []);
  for (const name of Object.keys(project.env))
    await assert.rejects(
      changes(project, { variables: { ...project.env, [name]: undefined } }),
      new RegExp(`compose.yml:2: .* ${name} `),
    );
});

for (const isUp of [false, true]) {
  test(`text keeps the override, profiles, secrets and configs of ${isUp ? "up" : "stack deploy"}`, async (t) => {
    const project = new BoundProject(t, {}, { "run.sh": "true", "prod/over.yml": "services: {web: {user: app}}" });
    project.edit(
      {
        web: { secrets: ["key"], configs: ["run"], hostname: isUp ? "${COMPOSE_PROJECT_NAME}" : "shop" },
        debug: { profiles: ["dev"] },
      },
      "secrets: {key: {environment: KEY}}\nconfigs: {run: {file: run.sh}}",
    );
    chmodSync(join(project.dir, "run.sh"), 0o755);
    project.env = { KEY: "k", COMPOSE_PROFILES: "dev" };
    const over = join(project.dir, "prod/over.yml");
    await (isUp ? project.up("-f", over) : project.stackDeploy("-c", over));
    assert.match((await project.deployed()).err, /with -c: compose.yml, prod\/over.yml/);
    assert.equal((await project.deployed("-c", "prod/over.yml")).out, "services: {web: {user: app}}");
    assert.deepEqual(await changes(project), []);
    assert.deepEqual(await changes(project, { variables: { KEY: "new" } }), ["shop_key", "shop_web"]);

    const source = await sourceOf(project);
    const events: unknown[] = [];
    await deployStack(clientOf(project), { name: "shop", ...redeployOf(source) }, (event) => events.push(event));
    assert.match(JSON.stringify(events), /config run keeps its current content/);
    assert.deepEqual(await sourceOf(project), source);

    const text = `services: {web: {image: web, secrets: [other]}}\nsecrets: {other: {file: ${over}}}`;
    await assert.rejects(changes(project, { texts: [{ name: "a.yml", text }] }), /cannot read the local file/);
    await assert.rejects(changes(project, { name: "other" }), /no content for it to keep/);
  });

  test(`text keeps the image that ${isUp ? "up" : "stack deploy"} built, and cannot build another`, async (t) => {
    const project = new BoundProject(t, { web: { image: undefined, build: "." } }, { Dockerfile: "FROM scratch" });
    const pinned = { digest: `sha256:${"1".repeat(64)}`, platforms: [], volumes: { paths: [] } };
    const build: StackDeployRequest["build"] = (builds) =>
      Promise.resolve(new Map(builds.map(({ image }) => [image, pinned])));
    await deployStack(
      clientOf(project),
      { name: "shop", up: isUp, files: [join(project.dir, "compose.yml")], build },
      ignore,
    );
    project.digest = `sha256:${"2".repeat(64)}`;
    assert.deepEqual(await changes(project), []);
    const edited = (text: string): Promise<unknown> => changes(project, { texts: [{ name: "a.yml", text }] });
    await assert.rejects(edited("services: {web: {build: ., image: new}}"), /does not run new/);
    await assert.rejects(edited("services: {api: {build: .}}"), /build needs local files/);
  });
}

test("local files that cannot be kept are listed, and fail a deploy from text", async (t) => {
  const files = { "a.env": "A=1", "base.yml": "services: {base: {image: base}}" };
  const device = "volumes: {v: {driver_opts: {type: none, o: bind, device: ./d}}}";
  for (const [web, rest, note] of [
    [{ env_file: [{ path: "a.env", required: false }] }, "", /env file of service web/],
    [["./a.env:/a:ro"], "", /service web mounts a local path/],
    [{ extends: { file: "base.yml", service: "base" } }, "", /^extends/],
    [{}, "include: [base.yml]", /^include/],
    [["v:/v"], device, /device/],
  ] as const) {
    const project = new BoundProject(t, {}, files);
    project.edit({ web }, rest);
    await project.up();
    assert.match(localInputNotes(await sourceOf(project)).find(({ isKept }) => !isKept)?.text ?? "", note);
    await assert.rejects(changes(project), /local file|no directory/);
  }
});

test("a version that stack deploy of 0.4.0 read with Compose's rules redeploys with the same data", async (t) => {
  const mounts = { volumes: ["data:/data", "/srv/shop:/srv"] };
  for (const [web, isUp] of [
    [{ ...mounts, mem_limit: "64m" }, false],
    [{ extends: "db" }, true],
  ] as const) {
    const project = new BoundProject(t, {});
    project.edit({ db: mounts, web: mounts }, "volumes: {data: }");
    assert.equal((await project.stackDeploy()).code, 0);
    const before = project.mounts("web");
    project.edit({ db: mounts, web }, "volumes: {data: }\nsecrets: {unused: {file: absent}}");
    const files = [{ name: "compose.yml", data: readFileSync(join(project.dir, "compose.yml")) }];
    const stored = { ...(await sourceOf(project)), files };
    assert.equal(isForUp(stored, {}), isUp);
    await deployStack(clientOf(project), { name: "shop", ...redeployOf({ ...stored, up: isUp }) }, ignore);
    assert.deepEqual(project.mounts("web"), before);
  }
});

test("a version stays with stack deploy while one of its variables is missing", () => {
  const files = [{ name: "a.yml", data: Buffer.from("services: {web: {image: web, user: $COMPOSE_PROJECT_NAME}}") }];
  const variables = [{ name: "COMPOSE_PROJECT_NAME", isSet: true }];
  assert.equal(isForUp(StoredSource.create({ files, variables }), {}), false);
});
