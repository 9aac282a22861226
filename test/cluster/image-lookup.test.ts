// Tests which image a service resolves to through the CLI, stacks and the Docker API, on the manager that built it and
// on another. Most services have no replicas, so the tests read their specs.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { isServing } from "../../proto/model/task/state.ts";
import { ApiClient } from "../support/servers/api-client.ts";
import { bound } from "./support/timeouts.ts";
import { runningImage, startLabRegistry } from "./support/lab-registry.ts";
import type { Ran } from "./support/program.ts";
import { openTestLab } from "./support/test-lab.ts";

interface ApiService {
  readonly Version: { readonly Index: number };
  readonly Spec: { readonly TaskTemplate: { readonly ContainerSpec: object; readonly ForceUpdate: number } };
}

const lab = await openTestLab({ name: "lookup", managers: 3, workers: 0 });
const registry = await startLabRegistry(lab, { kind: "basic", username: "ci", password: "word", isPublic: false });
after(() => registry.close());
const [one, two] = [runningImage("one"), runningImage("two")];
const DOCKER = { "User-Agent": "Docker-Client/28.2.2 (linux)" };

async function ok(node: string, words: readonly string[], input = ""): Promise<Ran> {
  const ran = await lab.tsswarm(node, words, { input });
  assert.equal(ran.code, 0, `${words.join(" ")}: ${ran.stdout}${ran.stderr}`);
  return ran;
}

/** The arguments that deploy a stack with one service, STACK_web. */
function deploying(stack: string, image: string, ...flags: readonly string[]): readonly string[] {
  const path = `${lab.scratch}/${stack}.yml`;
  writeFileSync(path, JSON.stringify({ services: { web: { image, deploy: { replicas: 0 } } } }));
  return ["stack", "deploy", ...flags, "-c", path, stack];
}

async function digestOf(service: string): Promise<string | undefined> {
  return (await lab.control.getService({ ref: service }, { signal: bound() })).spec?.task?.container?.imageDigest;
}

/** Returns the image's digest. */
async function build(node: string, name: string, version: string): Promise<string> {
  await ok(node, ["build", "-q", "-t", name, "-"], `FROM tsswarm/demo:1\nRUN echo ${version} > /version\n`);
  return (await apiOf(node).ok<{ Descriptor: { digest: string } }>(`GET /distribution/${name}/json`)).Descriptor.digest;
}

function apiOf(node: string): ApiClient {
  return new ApiClient(labNodePaths(lab.lab.name, node).socket);
}

/**
 * Updates as the docker CLI does: with an image it queries /distribution first, and without one it forces. Returns the
 * response body.
 */
async function dockerUpdate(node: string, service: string, image?: string): Promise<string> {
  const api = apiOf(node);
  const { Spec, Version } = await api.ok<ApiService>(`GET /services/${service}`);
  const task = Spec.TaskTemplate;
  let change: object = { ForceUpdate: task.ForceUpdate + 1 };
  if (image !== undefined) {
    const { status, text } = await api.call(`GET /distribution/${image}/json`, undefined, DOCKER);
    const digest = status === 200 ? `@${/"digest":"(.*?)"/.exec(text)?.[1] ?? ""}` : "";
    change = { ContainerSpec: { ...task.ContainerSpec, Image: image + digest } };
  }
  const body = { ...Spec, TaskTemplate: { ...task, ...change } };
  return (await api.call(`POST /services/${service}/update?version=${Version.Index}`, body, DOCKER)).text;
}

const WEB = `${registry.host}/team/web:latest`;

test("a manager without its own credentials resolves a tag with the cluster's", async () => {
  const login = ["login", "--cluster", "-u", "ci", "--password-stdin", registry.host];
  const env = { DOCKER_CONFIG: `${lab.scratch}/elsewhere` };
  assert.equal((await lab.tsswarm("m1", login, { input: "word", env })).code, 0);
  registry.mock.content.add("team/web", "latest", one);
  assert.equal((await lab.tsswarm("m2", ["pull", WEB], { env })).code, 0);
  await ok("m2", deploying("shop", WEB));
  assert.equal(await digestOf("shop_web"), one.root.digest);
  registry.mock.content.add("team/web", "latest", two);
  await dockerUpdate("m3", "shop_web", WEB);
  assert.equal(await digestOf("shop_web"), two.root.digest);
});

test("while the registry is down no service moves to the manager's older copy, and the command fails", async (t) => {
  await ok("m2", ["service", "create", "-d", "--name", "other", "--replicas", "0", "tsswarm/demo:1"]);
  await registry.down();
  t.after(() => registry.up());
  const update = ["service", "update", "-d", "--image", WEB];
  for (const words of [deploying("shop", WEB), deploying("shop", WEB, "--plan"), [...update, "shop_web"]]) {
    const { code, stderr, stdout } = await lab.tsswarm("m2", words);
    assert.equal(code, 1, words.join(" "));
    assert.match(stderr, /connection refused.*\nimage \S+ was not updated/);
    assert.doesNotMatch(stdout + stderr, /up to date/);
  }
  const { specVersion } = await lab.control.getService({ ref: "shop_web" }, { signal: bound() });
  assert.match(await dockerUpdate("m2", "shop_web", WEB), /was not updated/);
  assert.equal((await lab.control.getService({ ref: "shop_web" }, { signal: bound() })).specVersion, specVersion);
  assert.equal(await digestOf("shop_web"), two.root.digest);
  await ok("m2", deploying("shop", WEB, "--resolve-image", "changed"));

  await build("m2", "newer", "0");
  await ok("m2", ["service", "update", "-d", "--image", "newer", "other"]);
  const refused = await lab.tsswarm("m2", [...update, "other"]);
  assert.equal(refused.code, 1);
  assert.match(refused.stderr, /the cluster's copy may be older/);
  assert.match(await dockerUpdate("m2", "other", WEB), /the cluster's copy may be older/);
  await ok("m2", ["service", "update", "-d", "--image", `${WEB}@${one.root.digest}`, "other"]);
});

test("a locally built name does not resolve to a third party's image on another manager, and --force follows a rebuild", async () => {
  const name = `${registry.host}/acme/app:1`;
  registry.mock.content.add("acme/app", "1", one);
  const first = await build("m1", name, "1");
  await ok("m3", ["service", "create", "-d", "--name", "second", "--replicas", "0", name]);
  const calls = registry.mock.calls(/acme/).length;
  await ok("m1", deploying("own", name));
  assert.equal(registry.mock.calls(/acme/).length, calls, "the manager that built it asks no registry");
  assert.match((await ok("m2", deploying("own", name))).stderr, /was built, loaded or tagged on m1/);
  await dockerUpdate("m2", "own_web", name);
  assert.deepEqual([await digestOf("own_web"), await digestOf("second")], [first, first]);

  const second = await build("m1", name, "2");
  await ok("m1", ["service", "update", "-d", "--env-add", "A=1", "own_web"]);
  assert.equal(await digestOf("own_web"), first);
  assert.match((await ok("m1", ["service", "update", "-d", "--force", "own_web"])).stderr, /has changed on this node/);
  await dockerUpdate("m1", "second");
  assert.deepEqual([await digestOf("own_web"), await digestOf("second")], [second, second]);

  const env = { DOCKER_CONFIG: `${lab.scratch}/elsewhere` };
  assert.equal((await lab.tsswarm("m1", ["push", name], { env })).code, 0);
  registry.mock.content.add("acme/app", "1", two);
  await ok("m2", deploying("own", name));
  assert.equal(await digestOf("own_web"), two.root.digest, "once it is pushed, the registry decides");
  await build("m1", name, "3");
  await ok("m1", ["service", "update", "-d", "--force", "own_web"]);
  assert.equal(await digestOf("own_web"), two.root.digest, "a registry's digest stays pinned");
  assert.match(
    (await ok("m1", deploying("own", name))).stderr,
    /switches to the image \S+ that was built, loaded or tagged/,
  );
});

test("a service that was created before its image was pushed keeps the first image that a node pulls", async () => {
  const name = `${registry.host}/team/late:1`;
  await ok("m1", ["service", "create", "-d", "--name", "late", "--restart-delay", "100ms", name]);
  registry.mock.content.add("team/late", "1", one);
  const runningTasks = (count: number): Promise<readonly NormalizedTask[]> =>
    lab.until((view) => {
      const running = view.tasks("late").filter(isServing);
      return running.length === count ? running : undefined;
    });
  const [first] = await runningTasks(1);
  await lab.until((view) => view.service("late")?.firstPull);
  registry.mock.content.add("team/late", "1", two);
  await ok("m1", ["service", "scale", "-d", "late=3"]);
  const later = (await runningTasks(3)).filter(({ id }) => id !== first?.id);
  assert.deepEqual(
    later.map(({ spec }) => spec.container.imageDigest),
    [one.root.digest, one.root.digest],
  );
});
