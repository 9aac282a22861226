// `service ls --outdated` and the daily check, through a follower and against a real registry with a password.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { startRegistry } from "../support/registry/real-registry.ts";
import { untilPasses } from "../support/time/until-passes.ts";

const lab = await openTestLab({ name: "outdat", managers: 2, workers: 0 });
const registry = await startRegistry({ auth: "basic", netns: labNodePaths(lab.lab.name, "m1").netns });
after(() => registry.stop());
const APP = `${registry.host}/app:1`;
const OUTDATED = ["service", "ls", "--outdated"];
const env = { TSSWARM_CONFIG_DIR: `${lab.scratch}/config` };

async function push(version: number): Promise<void> {
  await lab.run("image", "tag", `tsswarm/demo:${version}`, APP);
  await lab.run("image", "push", APP);
}

async function onFollower(...args: string[]): Promise<string> {
  const { code, stderr, stdout } = await lab.tsswarm("m2", args, { env });
  return `${code} ${stdout}${stderr}`;
}

test("a service is outdated as soon as its tag is pushed again", async () => {
  await lab.run("login", "-u", registry.login.username, "-p", registry.login.password, registry.host);
  await push(1);
  await lab.create("web", "--replicas", "0", "--with-registry-auth", APP);
  await lab.create("local", "--replicas", "0", "tsswarm/demo:1");
  assert.equal(await onFollower(...OUTDATED, "-q"), "0 ");
  await push(2);
  await lab.run("logout", registry.host);
  assert.match(await onFollower(...OUTDATED), /^0 ID .*LATEST\n\w+ +web +\S+app:1 +\w{12} +\w{12}\n$/);
  assert.equal(await onFollower(...OUTDATED, "-q", "--filter", "name=local"), "0 ");
  assert.match(await onFollower(...OUTDATED, "--at", "1s"), /^[1-9].*--at/);
});

test("a viewer sees the daily check's alert until the service is updated, but cannot use its credentials", async () => {
  const file = JSON.parse(await lab.run("user", "create", "vera", "--role", "viewer")) as object;
  const input = JSON.stringify({ ...file, endpoints: [`tcp://${lab.address("m2")}:2377`] });
  await lab.tsswarm("m2", ["context", "import", "vera", "-"], { env, input });
  assert.equal(await onFollower("-c", "vera", "alert", "ls", "-q"), "0 ");
  await lab.run("swarm", "update", "--image-check");
  await untilPasses(async () =>
    assert.match(await onFollower("-c", "vera", "alert", "ls"), /image-outdated +firing +service +web +there is a new/),
  );
  assert.match(await onFollower("-c", "vera", ...OUTDATED, "-q"), /^1 .*could not check \S+ of service web.*<hidden>/s);
  assert.match(await lab.run("audit", "-f", "user=vera"), /list +alerts.*list +outdated images/s);
  await lab.run("service", "update", "-d", "--image", APP, "web");
  assert.equal(await onFollower("alert", "ls", "-q"), "0 ");
});

test("a registry that is down is an error", async () => {
  await registry.stop();
  assert.match(await onFollower(...OUTDATED, "-q"), /^1 could not check \S+ of service web: .*refused/);
});
