// Deployers, previews, secret variables and debugging commands at each stage of an upgrade from 0.3.0.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { BIN_DIR } from "../../../deploy/lab/process.ts";
import { runningImage, startLabRegistry } from "../../cluster/support/lab-registry.ts";
import { Project } from "../../compose/support/project.ts";
import { buildRelease } from "../../releases/build.ts";
import { untilPasses } from "../../support/time/until-passes.ts";
import { MixedLab } from "../support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "teams", release: "0.3.0", managers: 2, workers: 1 });
const { lab } = mixed;
const OLD_BIN_DIR = (await buildRelease(mixed.from.commit)).binDir;
const registry = await startLabRegistry(lab);
after(() => registry.close());
const on = (node: string): string =>
  `stop_grace_period: 0s, deploy: { update_config: { monitor: 100ms }, placement: { constraints: [node.hostname==${node}] } }`;
const { dir } = new Project(lab, "shop", {
  "app/Dockerfile": "FROM tsswarm/demo:1\nARG V\nRUN echo $V >/version\n",
  "shop.yml": `
services:
  web: { build: { context: app, args: [V] }, image: shop-web, ${on("w1")} }
  pulled: { image: "${registry.host}/app:$V", ${on("m2")} }`,
  "pr.yml": `{ services: { db: { build: app, image: pr-1-db, volumes: ["data:/data"], ${on("w1")} } }, volumes: { data: {} } }`,
  password: "hunter2\n",
});
const context = JSON.parse(await mixed.earlier("m1", "user", "create", "--role=deployer", "--stack=shop", "ci")) as {
  readonly endpoints: readonly string[];
};
const endpoints = context.endpoints.filter((url) => new URL(url).hostname === lab.address("m2"));
const env = { V: "0", CI_CONTEXT: JSON.stringify({ ...context, endpoints }) };
const PRELUDE = `cd ${dir}; exec 2>&1
new() { ${BIN_DIR}/tsswarm "$@"; }
old() { ${OLD_BIN_DIR}/tsswarm "$@"; }
ci() (unset TSSWARM_HOST TSSWARM_CONTEXT; export TSSWARM_CONTEXT_DATA="$CI_CONTEXT"; "$@")`;

/** In the script, `new` and `old` are the two CLIs, and the prefix `ci` acts as the deployer through m2. */
async function run(script: string, expected = /^/, { fails = false, node = "m2" } = {}): Promise<string> {
  const { code, stdout } = await lab.on(node, ["sh", "-ec", `${PRELUDE}\n${script}`], { env });
  assert.ok((code !== 0) === fails && expected.test(stdout), `${script} exited with ${code}: ${stdout}`);
  return stdout;
}

const refused = (script: string, why: RegExp, node = "m2"): Promise<string> => run(script, why, { fails: true, node });

async function deployerWorks(cli: "old" | "new", version: string): Promise<void> {
  registry.mock.content.add("app", version, runningImage(version));
  await run(`export V=${version}; ci ${cli} stack deploy --build --detach=false -c shop.yml shop`);
  await run(`ci ${cli} exec shop_web.1 cat /version`, new RegExp(`^${version}\n$`));
  await run(`echo FROM ${registry.host}/app:${version} | ci ${cli} build -q -t shop-base -`);
  await run(`ci ${cli} image tag shop-web shop-copy; ci ${cli} image rm shop-copy; ci ${cli} image ls`, /shop-web/);
}

test("with a 0.3.0 daemon or leader, deployers keep working and new requests change nothing", async () => {
  await deployerWorks("old", "1");
  await run("old secret create db password; old user update --allow-add secret=db ci");
  await mixed.upgrade("m2");
  await mixed.lead("m1");
  await deployerWorks("new", "2");
  const state = "old service inspect shop_web; old stack ls; old user inspect ci; old image ls -aq";
  const before = await run(state);
  for (const command of [
    "service run shop_web true",
    "port-forward shop_web 8080:80",
    "cp shop_web.1:/version copied",
    "service update -d --secret-add source=db,env=DB shop_web",
    "stack deploy --build --expires 1d -c pr.yml pr-1",
    "stack expire shop",
    "down -v -f shop.yml -p shop",
    "user update --stack-add 'pr-*' ci",
    "user update --limit-builds 1 ci",
    "swarm update --image-check",
    "service ls --outdated",
    "alert ls",
  ])
    await Promise.all(["m1", "m2"].map((node) => refused(`new ${command}`, /upgrade/, node)));
  assert.equal(await run(state), before);
});

test("a deployer's usual work does not prevent a downgrade", async () => {
  await mixed.upgrade("m1");
  await deployerWorks("new", "2.1");
  await run("ci new stack config --deployed shop", /services/);
  await deployerWorks("old", "3");
  await run("new alert ls; new service ls --outdated; ci new volume ls");
  await mixed.takeBack("m2");
  await run("ci old image ls", /shop-web/);
  await mixed.upgrade("m2");
});

test("commands that need more of a 0.3.0 worker say so, and its task keeps running", async () => {
  await refused("ci new port-forward shop_web 8080:80", /w1.*upgrade/);
  await refused("ci new cp shop_web.1:/version copied", /w1.*upgrade/);
  await run("ci new service update -d --secret-add source=db,env=DB shop_web");
  await untilPasses(() => run("new service ps --no-trunc shop_web", /older than 0\.4\.0/));
  await refused("ci new service run shop_web true", /older than 0\.4\.0/);
  await run("ci new exec shop_web.1 cat /version", /^3\n$/);
});

test("updates by the 0.3.0 CLI keep variables, patterns, quotas and expiries", async () => {
  await run("new service create -d --name vars --secret source=db,env=DB tsswarm/demo:1");
  await run("new user update --stack-add 'pr-*' --limit-builds 2 --limit-backups 9 ci; new swarm update --image-check");
  await run("ci new stack deploy --build --detach=false --expires 1d -c pr.yml pr-1");
  const settings = (): Promise<unknown> =>
    run("new service inspect -f '{{json .Spec}}' vars; new user inspect -f '{{json .Spec}}' ci");
  const before = await settings();
  await run("ci old service update -d --label-add a=1 shop_web");
  await run("old service update -d --label-add a=1 vars; old service update -d --label-rm a vars");
  await run("old user update --stack-add x ci; old user update --stack-rm x ci");
  await run("old swarm update --task-history-limit 4");
  assert.equal(await settings(), before);
  await run("new info", /Image Check: +daily/);
  await run("ci old stack deploy -c pr.yml pr-1; ci new stack ls --expiring", /^pr-1 +1 +1d/m);
  await run("old exec vars.1 sh -c 'echo $DB'; old events --since 5m --until 0s", /^hunter2\n/);
});

test("an expiry names the volume that it leaves on a 0.3.0 worker, whose upgrade lets the rest finish", async () => {
  await run("ci new stack expire pr-1", /pr-1_data on w1/);
  await refused("ci new volume rm pr-1_data", /upgrade node w1/);
  await mixed.upgrade("w1");
  await untilPasses(() => run("ci new volume rm pr-1_data"));
  await untilPasses(() => run("ci new exec shop_web.1 sh -c 'echo $DB'", /^hunter2\n$/));
});
