// A stack remembers its files, profiles and grants, and `up` asks before it changes that set.

import assert from "node:assert/strict";
import { cpSync, rmSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { StackSettings } from "../../../../../proto/gen/stack-projects.ts";
import { BoundProject } from "./support/bound-project.ts";
import { failsIn, runIn } from "./support/run-in.ts";

const PROD = "services: {web: {environment: {TIER: prod}, ports: ['8080:80']}}\n";
const BOTH = ["-f", "compose.yml", "-f", "prod.yml"];
const GIT = { ".git/config": '[remote "origin"]\n\turl = https://git.example.com/shop\n' };

function open(t: TestContext, services: Readonly<Record<string, object>> = { web: {} }) {
  const project = new BoundProject(t, services, { "prod.yml": PROD, "src/a": "", ...GIT });
  return {
    project,
    up: (...flags: readonly string[]) => runIn(project, ["up", ...flags]),
    fails: (flags: readonly string[], message: RegExp) => failsIn(project, ["up", ...flags], message),
    env: () => project.cluster.service("shop_web").spec.task.container.env,
  };
}

/** Stores what another user's client could have sent. */
function store({ cluster: { fake } }: BoundProject, settings: Partial<StackSettings> | undefined): void {
  fake.commit((tx) => {
    for (const record of tx.stackProjects.all())
      tx.stackProjects.update({
        ...record,
        nextDeploymentId: "",
        settings: settings && StackSettings.create(settings),
      });
  });
}

test("a bare up repeats the files, also from a subdirectory and from a clone with an override", async (t) => {
  const { env, project, up } = open(t);
  await up(...BOTH);
  assert.match(await up(), /^Using the settings of stack shop: -f compose.yml -f prod.yml\n.*up to date/s);
  assert.match(await runIn(project, ["up", "--plan"], "src"), /0 to update/);
  cpSync(project.dir, join(dirname(project.dir), "clone"), { recursive: true });
  project.write({ "../clone/compose.override.yml": "services: {web: {environment: {DEBUG: '1'}}}" });
  assert.match(await runIn(project, ["up", "-p", "shop", "--yes"], "../clone"), /without compose.override.yml/);
  assert.deepEqual(env(), ["TIER=prod"]);
});

test("files in a directory of their own are found by the stack's name", async (t) => {
  const { env, fails, project, up } = open(t);
  project.write({ "ops/compose.yml": "services: {web: {image: 'web:1', environment: {TIER: ops}}}" });
  await up("-p", "shop", "-f", "ops/compose.yml");
  assert.match(await up("-p", "shop"), /up to date/);
  await fails(["-p", "shop", "-f", "compose.yml"], /drops ops\/compose.yml/);
  rmSync(join(project.dir, "compose.yml"));
  await up("-p", "shop");
  assert.deepEqual(env(), ["TIER=ops"]);
});

test("dropping a file shows what goes, and needs consent", async (t) => {
  const { env, fails, project, up } = open(t);
  await up(...BOTH);
  for (const flags of [["-f", "compose.yml"], ["--reset"]])
    await fails(flags, /drops prod.yml:\n~ service shop_web\n.*- endpoint.ports: .*8080.*add --yes/s);
  rmSync(join(project.dir, "prod.yml"));
  await fails(["--yes"], /was deployed with prod.yml, which .*shop lacks: restore it, name the files with -f/);
  await up("--reset", "--yes");
  assert.deepEqual(env(), []);
  assert.doesNotMatch(await up(), /Using the settings/);
});

test("a new override is asked about once, and -f keeps it out", async (t) => {
  const { env, fails, project, up } = open(t);
  await up();
  project.write({ "compose.override.yml": PROD });
  await fails([], /adds compose.override.yml from this checkout:.*\+ endpoint.ports/s);
  await up("--yes");
  assert.match(await up(), /up to date/);
  await up("-f", "compose.yml", "--yes");
  assert.match(await up(), /without compose.override.yml/);
  assert.deepEqual(env(), []);
});

test("profiles, env files and --ignore are remembered, and a local .env changes none of them", async (t) => {
  const web = { environment: ["TIER=${TIER}"], cpuset: "0" };
  const { env, fails, project, up } = open(t, { web, cron: { profiles: ["jobs"] }, debug: { profiles: ["dev"] } });
  project.write({ "prod.env": "TIER=prod", ".env": "TIER=dev\nCOMPOSE_PROFILES=dev" });
  await up("--profile", "jobs", "--env-file", "prod.env", "--ignore", "cpuset,unavailable");
  assert.match(await up("--remove-orphans"), /shop: --env-file prod.env --profile jobs --ignore cpuset\n.*up to date/s);
  await fails(["--profile", ""], /drops profile jobs:\n! service shop_cron/);
  await fails(["--profile", "", "--remove-orphans"], /drops profile jobs:\n- service shop_cron/);
  await up("--profile", "", "--remove-orphans", "--yes");
  await up();
  assert.deepEqual([Object.keys(project.cluster.running()), env()], [["shop_web"], ["TIER=prod"]]);
});

test("a profile that only the local .env enables is asked about", async (t) => {
  const { fails, project, up } = open(t, { web: {}, debug: { profiles: ["dev"] } });
  await up();
  project.write({ ".env": "COMPOSE_PROFILES=dev" });
  await fails([], /adds profile dev from this checkout:\n\+ service shop_debug/);
});

test("a remembered --allow covers only what each service had", async (t) => {
  const vpn = { devices: ["/dev/net/tun"] };
  const { fails, project, up } = open(t, { web: {}, vpn });
  await up("--allow", "devices,privileged");
  assert.match(await up(), /shop: --allow devices\n/);
  for (const services of [
    { web: vpn, vpn },
    { web: {}, vpn: { devices: ["/dev/sda"] } },
  ]) {
    project.edit(services);
    await fails(["--yes"], /asks for other devices access than in the last deploy: add --allow devices/);
  }
  await up("--allow", "devices");
  project.edit({ web: { privileged: true } });
  await fails(["--yes"], /add --allow privileged/);
});

test("the managers discard privileges that a client claims", async (t) => {
  const { project, up } = open(t);
  const { cluster } = project;
  await up();
  const privileges = [{ name: "privileged", service: "shop_web", value: "any" }];
  const settings = StackSettings.create({ files: ["other.yml"], privileges });
  await cluster.deploy({ name: "shop", networks: [], secrets: [], configs: [], services: [] }, { settings });
  const stored = await cluster.client.getStackVersions({ stack: "shop", number: 0 }, {});
  assert.deepEqual([stored.settings?.files, stored.settings?.privileges], [["other.yml"], []]);
});

test("consent to read local files is not remembered, and stored paths stay in the project", async (t) => {
  const { fails, project, up } = open(t, { web: { env_file: "../secret.env" } });
  project.write({ "../secret.env": "A=1", "../other/compose.yml": "services: {web: {image: 'other:1'}}" });
  await up("--allow", "fs.read=..");
  await fails([], /outside the project: if that is intended, add --allow/);
  project.edit({ web: {} });
  symlinkSync("../other", join(project.dir, "link"));
  for (const name of ["../other/compose.yml", join(project.dir, "../other/compose.yml"), "link/compose.yml"]) {
    store(project, { files: ["compose.yml", name], hasNamedFiles: true });
    await fails(["--yes"], /which is outside the project/);
  }
  store(project, { files: ["compose.yml"], envFiles: ["../secret.env"] });
  await fails(["--yes"], /secret.env, which is outside the project/);
  store(project, { files: ["compose.yml"], directory: "../other" });
  await up("-p", "shop", "--yes");
  assert.equal(project.cluster.service("shop_web").spec.task.container.image, "web:1");
});

test("the settings survive a failed deploy, a rollback, a service update and down", async (t) => {
  const { env, fails, project, up } = open(t, { web: ["data:/data"] });
  const { fake } = project.cluster;
  project.edit({ web: ["data:/data"] }, "volumes: {data: }\n");
  project.write({ "bad.yml": "services: {web: {image: 'sick:1'}}" });
  await up();
  await up(...BOTH);
  await fails([...BOTH, "-f", "bad.yml"], /rolled back/);
  await runIn(project, ["rollback"]);
  await runIn(project, ["service", "update", "-d", "--label-add", "a=b", "shop_web"]);
  fake.commit((tx) => {
    for (const copy of tx.volumes.all()) tx.volumes.update({ ...copy, stack: "shop", reported: true });
  });
  await runIn(project, ["down"]);
  await up();
  assert.deepEqual(env(), ["TIER=prod"]);
  project.control = { removeStackVolume: () => Promise.resolve({}) };
  assert.match(await runIn(project, ["down", "-v"]), /-f compose.yml -f prod.yml\n.*Removed volume shop_data/s);
});

test("a stack without settings gets them from its stored files, also after down", async (t) => {
  const { env, project, up } = open(t);
  project.edit({ web: { privileged: true, volumes: ["data:/data"] } }, "volumes: {data: }\n");
  await up(...BOTH, "--allow", "privileged");
  store(project, undefined);
  assert.match(await up("--plan"), /-f compose.yml -f prod.yml --allow privileged\n/);
  project.cluster.fake.commit((tx) => {
    for (const copy of tx.volumes.all()) tx.volumes.update({ ...copy, stack: "shop", reported: true });
  });
  await runIn(project, ["down"]);
  await up();
  assert.deepEqual(env(), ["TIER=prod"]);
});

test("stack deploy asks about a forgotten file, but not about another one", async (t) => {
  const { env, project } = open(t);
  const deploy = (...files: readonly string[]) => ["stack", "deploy", ...files.flatMap((each) => ["-c", each]), "shop"];
  await runIn(project, deploy("compose.yml", "prod.yml"));
  await failsIn(project, deploy("compose.yml"), /drops prod.yml:.*add --yes/s);
  project.write({ "v2.yml": "services: {web: {image: 'web:2'}}" });
  await runIn(project, deploy("v2.yml"));
  assert.deepEqual(env(), []);
});

test("stored variables replace a remembered env file, and env set keeps the files", async (t) => {
  const { env, project, up } = open(t, { web: { environment: ["MODE=${MODE}"] } });
  project.write({ "prod.env": "MODE=a" });
  await up(...BOTH, "--env-file", "prod.env");
  await runIn(project, ["env", "set", "MODE=b"]);
  rmSync(join(project.dir, "prod.env"));
  await up();
  assert.deepEqual(env(), ["MODE=b", "TIER=prod"]);
});
