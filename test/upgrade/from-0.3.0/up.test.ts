// `tsswarm up` beside 0.3.0: it waits for the managers, avoids older workers, and outlives updates by the older CLI.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../cluster/support/timeouts.ts";
import { Project } from "../../compose/support/project.ts";
import { MixedLab } from "../support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "upmix", release: "0.3.0", managers: 2, workers: 0 });
const { lab } = mixed;
const earlier = (line: string): Promise<string> => mixed.earlier("m1", ...line.split(" "));
const BASE = 'image: "tsswarm/demo:1", stop_grace_period: 0s';
const QUICK = "update_config: { monitor: 100ms }";
const released = new Project(lab, "old", {
  "data/": {},
  "compose.yml": `
services:
  web: { ${BASE}, container_name: site, volumes: [./data:/data, kept:/kept, /cache],
    ports: [{ target: 80, published: 8000, mode: host }],
    deploy: { ${QUICK}, placement: { constraints: [node.hostname==m2] } } }
volumes: { kept: {} }`,
});
const project = new Project(lab, "new", {
  "conf/a": "conf\n",
  "data/sub/b": "data\n",
  "compose.yml": `
services:
  web: { ${BASE}, container_name: front, external_links: ["old_web:peer"], ports: ["127.0.0.1:8080:80", "8081:80"],
    volumes: ["./conf:/conf:ro", ./conf/a:/a, ./data:/data, ./data/sub:/sub], deploy: { ${QUICK} } }
  side: { ${BASE}, network_mode: "service:web", environment: [PORT=81], deploy: { ${QUICK} } }
networks: { default: { name: old_default, external: true } }`,
});
const DEPLOY = `stack deploy --detach=false -c ${released.dir}/compose.yml old`;

async function assertRefused(older: RegExp): Promise<void> {
  const state = (): Promise<string[]> => Promise.all(["stack ls", "image ls -aq"].map(earlier));
  const before = await state();
  const { code, stderr } = await project.tsswarm(["up"]);
  assert.match(stderr, older);
  assert.equal(code, 1);
  assert.deepEqual(await state(), before);
}

test("up changes nothing while a manager runs 0.3.0", async () => {
  await earlier(DEPLOY);
  await assertRefused(/every manager: upgrade m\d, m\d first/);
  await mixed.upgrade("m1");
  await assertRefused(/every manager: upgrade m2 first/);
  await lab.run(...DEPLOY.split(" "));
  assert.match((await lab.tsswarm("m1", ["stack", "config", "--deployed", "old"])).stderr, /has no stored file/);
  await lab.run("node", "demote", "m2");
  await eventually(
    async () =>
      (await lab.tsswarm("m1", ["node", "ls", "--format", "{{.Hostname}}:{{.ManagerStatus}}"])).stdout ===
        "m1:Leader\nm2:\n" || undefined,
    () => "m2 is no longer a manager",
  );
});

test("its tasks avoid an older worker, whose tasks and ports reach them", async () => {
  await project.run("up");
  assert.equal(await project.nodeOf("web"), "m1");
  assert.ok(await released.exec("web", "wget -qO- http://front:81/"));
  assert.ok(await project.exec("side", "wget -qO- http://peer/"));
  assert.ok(await lab.http("m2", `http://${lab.address("m2")}:8081/`));
  for (const host of ["127.0.0.1", lab.address("m1")])
    assert.equal(await lab.http("m2", `http://${host}:8080/`), undefined);
});

test("the 0.3.0 CLI keeps the settings of up, and works with the newer Docker API", async () => {
  for (const name of ["new_web", "new_side"]) {
    const spec = (): Promise<object> => lab.until((view) => view.service(name)?.spec);
    const before = await spec();
    await earlier(`service update -d --label-add=a=1 ${name}`);
    await earlier(`service update -d --label-rm=a ${name}`);
    assert.deepEqual(await spec(), before);
  }
  assert.equal(await earlier("run --rm --entrypoint=echo tsswarm/demo:1 hello"), "hello\n");
});

test("a stack of 0.3.0 keeps its task and host port through an upgrade and a deploy by either CLI", async () => {
  const tasks = await released.taskIds("web");
  await mixed.replace("m2", "current");
  await lab.run(...DEPLOY.split(" "));
  await earlier(DEPLOY);
  assert.deepEqual(await released.taskIds("web"), tasks);
  assert.ok(await lab.http("m1", `http://${lab.address("m2")}:8000/`));
});
