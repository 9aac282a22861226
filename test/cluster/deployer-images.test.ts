// A deployer builds and deploys over TLS, and uses a private registry only with credentials that they are entitled to.

import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { runningImage, startLabRegistry } from "./support/lab-registry.ts";
import type { Ran } from "./support/program.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "depimg", workers: 1 });
const registry = await startLabRegistry(lab, { kind: "basic", username: "anna", password: "word" });
after(() => registry.close());
for (const name of ["one", "two"]) registry.mock.content.add(name, "1", runningImage(name));
const TSSWARM_CONTEXT_DATA = await lab.run("user", "create", "--role", "deployer", "--stack", "shop", "ci");
const LOGIN = ["-u", "anna", "--password-stdin", registry.host];

/** Runs on the worker, with a credential store of its own. */
function ci(words: readonly string[], input?: string): Promise<Ran> {
  const env = { TSSWARM_CONTEXT_DATA, DOCKER_CONFIG: `${lab.scratch}/ci` };
  return lab.on("w1", ["env", "-u", "TSSWARM_HOST", "-u", "TSSWARM_CONTEXT", `${BIN_DIR}/tsswarm`, ...words], {
    env,
    input,
  });
}

function deploy(service: object, ...flags: string[]): Promise<Ran> {
  const path = `${lab.scratch}/compose.yml`;
  writeFileSync(path, JSON.stringify({ services: { web: { ...service, stop_grace_period: "0s" } } }));
  return ci(["stack", "deploy", "-d", "-c", path, ...flags, "shop"]);
}

function assertOk({ code, stderr }: Ran): void {
  assert.equal(code, 0, stderr);
}

test("stack deploy --build runs the build on every node, and an admin's build is denied", async () => {
  mkdirSync(`${lab.scratch}/app`);
  writeFileSync(`${lab.scratch}/app/Dockerfile`, "FROM tsswarm/demo:1\nRUN echo built >/note\n");
  assertOk(await deploy({ build: "app", deploy: { mode: "global" } }, "--build"));
  await lab.untilRunning("shop_web", 2);
  assertOk(await ci(["stack", "wait", "shop"]));
  const image = `${registry.host}/bank-api`;
  await lab.run("build", "-t", image, `${lab.scratch}/app`);
  assert.match((await deploy({ image })).stderr, /without the grant image=\S+bank-api/);
});

test("the cluster's and the host's credentials need a grant, and the deployer's own need none", async () => {
  const create = (name: string, ...flags: string[]): Promise<Ran> =>
    ci([
      ...["service", "create", "-d", "--name", `shop_${name}`, "-l", "com.docker.stack.namespace=shop"],
      ...[...flags, `${registry.host}/${name}:1`],
    ]);
  const build = (): Promise<Ran> => ci(["build", "-t", "shop-x", "-"], `FROM ${registry.host}/one:1\n`);
  for (const flags of [[], ["--cluster"]])
    assertOk(await lab.tsswarm("m1", ["login", ...flags, ...LOGIN], { input: "word" }));
  await lab.run("pull", `${registry.host}/one:1`);
  const denial = /registry did not provide it.*grant login=10\.77\.0\.1:5000/s;
  assert.match((await create("one")).stderr, denial);
  assert.match((await build()).stderr, denial);
  await lab.run("user", "update", "--allow-add", `login=${registry.host}`, "ci");
  assertOk(await create("one"));
  assertOk(await build());
  await lab.run("user", "update", "--allow-rm", `login=${registry.host}`, "ci");
  await lab.run("logout", "--cluster", registry.host);
  await lab.run("logout", registry.host);
  assertOk(await ci(["login", ...LOGIN], "word"));
  assert.match((await create("two")).stderr, denial);
  assertOk(await create("two", "--with-registry-auth"));
  await lab.untilRunning("shop_two", 1);
});
