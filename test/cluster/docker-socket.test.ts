// Deploys Compose files whose tasks bind the Docker socket, and checks what a program finds through it.

import assert from "node:assert/strict";
import { statSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import type { ContainerSummary } from "../../deploy/docker/json/responses.ts";
import { Project } from "../compose/support/project.ts";
import { untilPasses } from "../support/time/until-passes.ts";
import { Scripts } from "./support/scripts.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "socket", workers: 0 });

const FILE = `services:
  look:
    image: tsswarm/demo:1
    command: sh -c 'ls -i /socket; grep outside /etc/hosts'
    volumes: [/var/run/docker.sock:/socket:ro]
    extra_hosts: [outside:host-gateway]
    x-pre-deploy: true
`;

test("a task of a stack has its own node's socket, and an address for host-gateway", async () => {
  writeFileSync(`${lab.scratch}/compose.yml`, FILE);
  await lab.run("stack", "deploy", "-c", `${lab.scratch}/compose.yml`, "app");
  const { ino } = statSync(new Scripts(lab).api.socketPath);
  assert.match(
    await lab.run("service", "logs", "--raw", "app_look"),
    new RegExp(`^ *${ino} /socket\\n[\\d.]+\\toutside\\n$`),
  );
  await lab.run("stack", "rm", "app");
});

const PROJECT = `x-demo: &demo {image: "tsswarm/demo:1", restart: always, stop_grace_period: 0s}
services:
  db: {<<: *demo, container_name: the-db, ports: ["8080:80"]}
  watcher: {<<: *demo, volumes: [/var/run/docker.sock:/socket:ro]}
`;

test("under up, the socket shows Compose's names, labels and networks, also after a task is replaced", async () => {
  const project = new Project(lab, "shop", { "compose.yml": PROJECT });
  const scripts = new Scripts(lab);
  const { api } = scripts;
  const filtered = (filters: object): string => `filters=${encodeURIComponent(JSON.stringify(filters))}`;
  const list = (filters: object): Promise<ContainerSummary[]> =>
    api.ok(`GET /containers/json?all=1&${filtered(filters)}`);
  const namesOf = async (filters: object): Promise<string[]> => (await list(filters)).flatMap(({ Names }) => Names);
  const ofDb = {
    label: ["project=shop", "service=db", "container-number=1", "oneoff=False"].map(
      (each) => `com.docker.compose.${each}`,
    ),
  };
  await project.run("up", "-q");
  assert.deepEqual(await namesOf({ name: ["^/shop-watcher-1$"] }), ["/shop-watcher-1"]);
  assert.deepEqual(await namesOf({ name: ["shop_db"] }), ["/the-db"]);
  assert.deepEqual(await list({ label: ["com.docker.compose.config-hash"] }), []);
  const [old = assert.fail()] = await list(ofDb);
  // A proxy takes any of these addresses, so it must be able to reach each.
  assert.deepEqual(Object.keys(old.NetworkSettings.Networks), ["shop_default"]);
  const reach = "wget -qO /dev/null http://the-db/ && echo reached";
  assert.equal(await scripts.run(reach, { NetworkMode: "shop_default" }), "reached");

  const copy = { Image: "tsswarm/demo:1" };
  assert.equal((await api.call("POST /containers/create?name=the-db", copy)).status, 409);
  assert.equal((await api.call("POST /containers/create", { ...copy, Labels: old.Labels })).status, 400);

  await lab.run("service", "update", "--detach", "--force", "shop_db");
  await untilPasses(async () => {
    const [current, ...others] = await list(ofDb);
    assert.deepEqual([current?.Names, current?.State, others], [["/the-db"], "running", []]);
    assert.notEqual(current?.Id, old.Id);
    assert.equal(await scripts.exec("the-db", "hostname"), current?.Id.slice(0, 12));
  });
  assert.equal((await api.call("GET /containers/the-db/logs?stdout=1")).status, 200);
  const deaths = filtered({ ...ofDb, container: ["the-db"], event: ["die"] });
  const { bytes } = await api.call(`GET /events?since=1&until=${Date.now() / 1_000}&${deaths}`);
  assert.ok(bytes.toString().includes(old.Id));
});
