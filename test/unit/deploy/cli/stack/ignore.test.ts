// Settings that cannot be applied fail a deploy until `--ignore` names them.

import assert from "node:assert/strict";
import { test } from "node:test";
import { BoundProject } from "./support/bound-project.ts";

const LOST = { cpuset: "0", logging: { driver: "gelf" }, pull_policy: "never" };

for (const command of ["stackDeploy", "tryUp"] as const)
  test(`${command} names all lost settings in one flag, and changes nothing without it`, async (t) => {
    const project = new BoundProject(t, { web: LOST });
    for (const flags of [[], ["--plan"], ["--ignore=cpuset,logging"]]) {
      const { code, err } = await project[command](...flags);
      assert.equal(code, 1);
      assert.match(err, /compose.yml:2: pull_policy is ignored/);
      assert.match(err, /add --ignore cpuset,logging,pull_policy$/m);
    }
    assert.deepEqual(project.cluster.fake.view.deployments.all(), []);
    const { code, err } = await project[command]("--ignore=cpuset,logging", "--ignore=pull_policy");
    assert.equal(code, 0, err);
    assert.match((await project.deployed()).err, /--ignore cpuset,logging,pull_policy/);
  });

test("a variable that only an unread .env sets needs --env-file or --ignore, even if it has a default", async (t) => {
  const web = { environment: { PASSWORD: "${PASSWORD:-weak}" } };
  const project = new BoundProject(t, { web }, { ".env": "PASSWORD=strong" });
  const env = (): unknown => project.cluster.service("shop_web").spec.task.container.env;
  assert.match((await project.stackDeploy()).err, /add --env-file .*\n.*add --ignore \.env$/m);
  await project.stackDeploy("--ignore=.env");
  assert.deepEqual(env(), ["PASSWORD=weak"]);
  await project.stackDeploy(`--env-file=${project.dir}/.env`);
  assert.deepEqual(env(), ["PASSWORD=strong"]);
});

test("the output of stack config deploys only with the flag that its files needed", async (t) => {
  const web = { environment: { PASSWORD: "${PASSWORD}", TOKEN: "${TOKEN}" } };
  const project = new BoundProject(t, { web }, { ".env": "PASSWORD=strong" });
  const printed = await project.config();
  assert.equal(printed.code, 0);
  project.write({ "compose.yml": printed.out });
  const { code, err } = await project.stackDeploy();
  assert.match(err, /"stack config" printed this file despite .*add --env-file .*add --ignore \.env,TOKEN$/ms);
  assert.equal(code, 1);
  assert.equal((await project.stackDeploy("--ignore=.env,TOKEN")).code, 0);
});

for (const file of [".env", "web.env"])
  test(`a $ that cuts a password in ${file} fails up, without showing it, and does not fail down`, async (t) => {
    const web = { env_file: "web.env", environment: { KEY: "${KEY:-}" } };
    const project = new BoundProject(t, { web }, { "web.env": "", [file]: "KEY=top$ecret" });
    const { code, err } = await project.tryUp();
    assert.match(err, /env:1: a \$ starts a variable.*add --ignore env_file$/ms);
    assert.deepEqual([code, err.includes("ecret")], [1, false]);
    await project.up("--ignore=env_file");
    assert.equal((await project.down()).code, 0);
  });

test("a missing read-only bind needs no flag if the file says to create it", async (t) => {
  const bind = { type: "bind", source: "./none", target: "/x", read_only: true, bind: { create_host_path: true } };
  assert.equal((await new BoundProject(t, { web: [bind] }).tryUp()).code, 0);
});

test("harmless keys need no flag, and neither does pull_policy: never for an image that is built", async (t) => {
  const web = { container_name: "web", expose: [80], links: ["db"], cpu_shares: 2, pull_policy: "missing" };
  const project = new BoundProject(t, { web, db: {} }, { Dockerfile: "FROM scratch" });
  assert.equal((await project.stackDeploy()).code, 0);
  project.edit({ web: { build: ".", pull_policy: "never" }, db: { image: "web:1", pull_policy: "never" } });
  await project.up("--plan");
  assert.match((await project.tryUp("--plan", "--no-build")).err, /--ignore pull_policy/);
});

test("a preview builds its images under names of its own", async (t) => {
  const services = { web: { build: { context: ".", tags: ["web:latest"] } }, worker: { image: "web:1" } };
  const project = new BoundProject(t, services, { Dockerfile: "FROM scratch" });
  assert.match(await project.up("--plan"), /Would build web:1 /);
  assert.match(await project.up("--plan", "--expires=1h"), /Would build shop-web:latest /);
  project.edit({ db: {} });
  await project.up("--expires=1h");
  project.edit(services);
  assert.match(await project.up("--plan"), /Would build shop-web:latest /);
  assert.match(await project.up("--plan", "--expires=never"), /Would build web:1 /);
});

const SPREAD = "deploy: {replicas: 2, placement: {max_replicas_per_node: 1}}";
const FIXED_ADDRESS = `  db: {image: 'db:1', networks: {default: {ipv4_address: 10.213.7.249}}}
networks: {default: {ipam: {config: [{subnet: 10.213.7.0/24}]}}}\n`;
const BACKUP = "volumes: {data: {x-tswarm: {backup: {destination: d, schedule: '@daily'}}}}\n";
const MISTAKES: readonly (readonly [name: string, command: "stackDeploy" | "tryUp", web: object, rest?: string])[] = [
  ["documents", "stackDeploy", {}, "---\nservices: {db: {image: db}}\n"],
  ["sub_path", "stackDeploy", [{ type: "volume", target: "/data", volume: { sub_path: "a", "x-own": 1 } }]],
  ["x-tswarm", "stackDeploy", ["data:/data"], BACKUP],
  ["x-tswarm", "tryUp", ["data:/data"], BACKUP],
  ["extra_hosts", "tryUp", { extra_hosts: ["db"] }],
  ["healthcheck", "stackDeploy", { healthcheck: { test: ["curl", "localhost"] } }],
  ["healthcheck", "tryUp", { healthcheck: { test: ["CMD"] } }],
  ["PASSWORD", "stackDeploy", { environment: { KEY: "${PASSWORD}", OPTIONAL: "${OTHER:-}" } }],
  ["PASSWORD", "tryUp", { environment: { KEY: "$PASSWORD" } }],
  ["missing_binds", "tryUp", ["./stie:/site:ro"]],
  ["same_node", "tryUp", ["/var/run/docker.sock:/var/run/docker.sock"], `  db: {image: 'db:1', ${SPREAD}}\n`],
  ["host_access", "tryUp", { network_mode: "host" }, FIXED_ADDRESS],
  ["propagation", "tryUp", ["./site:/site:ro,rslave"]],
];

for (const [name, command, web, rest] of MISTAKES)
  test(`${command} needs --ignore ${name} for a setting that would have no effect`, async (t) => {
    const project = new BoundProject(t, {}, { "site/index.html": "" });
    project.cluster.fake.createNetwork("host", { driver: "host" });
    project.edit({ web }, rest);
    const rejected = await project[command]();
    assert.equal(rejected.code, 1);
    assert.match(rejected.err, new RegExp(`add --ignore ${name}$`, "m"));
    assert.deepEqual(project.cluster.fake.view.deployments.all(), []);
    const { code, err } = await project[command](`--ignore=${name}`);
    assert.equal(code, 0, err);
  });

test("a file that only begins and ends with --- needs no flag", async (t) => {
  const project = new BoundProject(t, {}, { "compose.yml": "---\nservices: {web: {image: web}}\n---\n" });
  const { code, err } = await project.stackDeploy();
  assert.equal(code, 0, err);
});
