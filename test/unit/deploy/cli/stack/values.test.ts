// Plans, diffs and errors name a setting that may hold a password, and show its value only on request.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { shownDifferences } from "../../../../../proto/model/service/hidden-values.ts";
import { BoundProject } from "./support/bound-project.ts";

const WEB = {
  environment: { PASSWORD: "${P}-env", 12: "${P}-digits" },
  entrypoint: ["serve", "${P}-entrypoint"],
  command: ["--token", "${P}-command"],
  healthcheck: { test: "check ${P}-health" },
  labels: { auth: "${P}-label" },
  deploy: { labels: { auth: "${P}-servicelabel" } },
  logging: { driver: "json-file", options: { tag: "${P}-log" } },
  volumes: ["share:/share"],
  "x-tsswarm": { routes: ['shop.test:80,"request-header=A:a,${P}-header",request-header=B:${P}-plain,hsts'] },
};
const VOLUMES = 'volumes:\n  share: {driver_opts: {type: cifs, device: //nas/a, o: "user=a,password=${P}-mount"}}\n';
const PLACES = "command digits entrypoint env header health label log mount plain servicelabel".split(" ");

function placesIn(text: string, password: string): readonly string[] {
  return [...new Set(text.match(new RegExp(`(?<=${password}-)[a-z]+`, "g")))].sort();
}

test("a stack's plans, diffs and revisions hide an interpolated password wherever it is", async (t) => {
  const project = new BoundProject(t, {});
  project.edit({ web: WEB }, VOLUMES);
  project.env = { P: "hunter1" };
  assert.equal((await project.stackDeploy()).code, 0);
  project.env = { P: "hunter2" };
  const file = join(project.dir, "compose.yml");
  const check = async (...words: readonly string[]): Promise<void> => {
    const { code, err, out } = await project.run(words);
    assert.equal(code, 0, err);
    assert.doesNotMatch(out + err, /hunter/, words.join(" "));
    assert.match(out, /~ task\.container\.env\[PASSWORD\]: <hidden>\n/);
    assert.match(out, /\+ routes: shop\.test:80,"request-header=a:<hidden>",request-header=b:<hidden>,hsts\n/);
    assert.match(out, /\+ task\.container\.mounts: type=volume,source=shop_share,target=\/share,/);
    const shown = await project.run([...words, "--show-values"]);
    for (const password of ["hunter1", "hunter2"]) assert.deepEqual(placesIn(shown.out, password), PLACES);
  };
  await check("stack", "deploy", "--plan", "-c", file, "shop");
  await check("stack", "diff", "-c", file, "shop");
  await check("up", "--plan", "-f", file, "-p", "shop");
  const { code, err, out } = await project.stackDeploy("--yes");
  assert.equal(code, 0, err);
  assert.doesNotMatch(out + err, /hunter/);
  await check("service", "diff", "shop_web");
});

test("a stack's drift hides the values that were set by hand", async (t) => {
  const project = new BoundProject(t, { web: {} });
  await project.stackDeploy();
  assert.equal((await project.run(["service", "update", "-d", "--env-add", "A=hunter2", "shop_web"])).code, 0);
  assert.match((await project.deployed()).err, /\+ task\.container\.env\[A\]: <hidden>\n/);
  assert.match((await project.deployed("--show-values")).err, /\+ task\.container\.env\[A\]: hunter2\n/);
});

test("an error names the variable, and quotes no part of its value", async (t) => {
  const project = new BoundProject(t, { web: { environment: { PASSWORD: "${P}" }, command: ["${Q}"] } });
  for (const P of ["a{{hunter2}}", "hunter2".repeat(30_000)]) {
    project.env = { P, Q: "" };
    const { code, err } = await project.stackDeploy();
    assert.equal(code, 1);
    assert.match(err, /PASSWORD/);
    assert.doesNotMatch(err, /hunter/);
  }
});

test("lines keep everything that is not free text", () => {
  const lines = {
    "~ task.container.image: web:1 -> web:2": "",
    "+ task.container.secrets: db as PASSWORD": "",
    "~ task.container.healthcheck.retries: 1 -> 2": "",
    "~ labels[com.docker.stack.image]: web:1 -> web:2": "",
    "+ task.container.mounts: source=db,volume_options=size=1.5G,replicas=2": "",
    "+ mounts: volume_options=size=1G,volume_labels=com.docker.stack.namespace=shop": "",
    "+ mounts: volume_options=size=1G,volume_labels=key=1": "+ mounts: volume_options=size=1G,volume_labels=<hidden>",
    "+ mounts: volume_labels=com.docker.a=b,key=1": "+ mounts: volume_labels=com.docker.a=b,<hidden>",
    "+ labels[key]: 1": "+ labels[key]: <hidden>",
    "+ options.key: 1": "+ options.key: <hidden>",
    "+ ipam_options.values.key: 1": "+ ipam_options.values.key: <hidden>",
    "+ options.com.docker.network.driver.mtu: 1400": "",
    "its unfinished update continues": "",
    "+ task.container.env: A=1\n2": "+ task.container.env: A=<hidden>",
    "~ task.container.env: A=1, B=2 -> B=2, A=1": "~ task.container.env: A=<hidden>",
    "+ default_log.options.token: 1": "+ default_log.options.token: <hidden>",
    "+ routes: a.test:80,forward-auth=sso:80/?key=1,hsts": "+ routes: a.test:80,forward-auth=sso:80/?<hidden>,hsts",
    '+ backups: db to s3, keeping 3, after ["dump","-p1"]': "+ backups: db to s3, keeping 3, after <hidden>",
    '+ backups: db to s3, tested at "@daily" with ["-p1"]': '+ backups: db to s3, tested at "@daily" with <hidden>',
  };
  for (const [line, shown] of Object.entries(lines)) assert.deepEqual(shownDifferences([line]), [shown || line]);
});
