// A sidecar stays in the network namespace of its target through crashes, updates, daemon restarts and drains.

import assert from "node:assert/strict";
import { test } from "node:test";
import { TaskState, isFailed } from "../../proto/model/task/state.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { Project } from "./support/project.ts";

const lab = await openTestLab({ name: "side", workers: 2 });
const project = new Project(lab, "arr", {
  "compose.yml": `
x-common: &common { image: "tsswarm/demo:1", userns_mode: private }
services:
  vpn:
    <<: *common
    hostname: gateway
    ports: ["8080:9091"]
    healthcheck: { test: "wget -qO- http://127.0.0.1:9091/", interval: 300ms, retries: 200 }
    deploy:
      placement: { constraints: [node.role==worker] }
      restart_policy: { delay: 100ms }
      update_config: { order: start-first, monitor: 100ms }
  app:
    <<: *common
    network_mode: service:vpn
    environment: [PORT=9091]
    restart: "no"
    deploy: { update_config: { monitor: 100ms } }`,
});
const IDENTITY = "readlink /proc/self/ns/net; hostname; cat /etc/hosts /etc/resolv.conf";

/** Waits for one task of each service that is not in `gone`, and returns their IDs. */
async function untilJoined(gone: readonly string[] = []): Promise<readonly string[]> {
  for (const name of ["arr_vpn", "arr_app"]) {
    await lab.until((view) => view.wanted(name).every(({ id }) => !gone.includes(id)) || undefined);
    await lab.untilRunning(name, 1);
  }
  assert.equal(await project.exec("app", IDENTITY), await project.exec("vpn", IDENTITY));
  assert.match(await project.exec("app", "wget -qO- http://vpn:9091/"), /gateway/);
  assert.match((await lab.http("m1", `http://${lab.address("m1")}:8080/`)) ?? "", /gateway/);
  for (const { restarts, status } of await lab.until((view) => view.tasks("arr_app")))
    assert.deepEqual([restarts, isFailed(status.state), status.container?.addresses ?? []], [0, false, []]);
  return project.taskIds("vpn", "app");
}

test("a sidecar serves its target's port and health check, and a second up changes nothing", async () => {
  await project.useDeployer("port=8080");
  await project.run("up");
  const ids = await untilJoined();
  await project.run("up");
  assert.deepEqual(await project.taskIds("vpn", "app"), ids);
});

test("it outlives a daemon restart, and then follows a crash", async () => {
  const [node, ids] = [await project.nodeOf("vpn"), await project.taskIds("vpn", "app")];
  const container = await lab.until((view) => view.wanted("arr_vpn")[0]?.status.container?.containerId);
  await lab.kill(node);
  await lab.start(node);
  assert.deepEqual(await untilJoined(), ids);
  assert.equal((await lab.tsswarm(node, ["container", "kill", container])).code, 0);
  await untilJoined(ids);
});

test("it follows a drain, and a start-first update on one node", async () => {
  const ids = await project.taskIds("vpn", "app");
  await lab.run("node", "drain", await project.nodeOf("vpn"));
  const moved = await untilJoined(ids);
  await project.run("service", "update", "--force", "arr_vpn");
  await untilJoined(moved);
});

test("it has no container while its target has none", async () => {
  await project.run("service", "scale", "arr_vpn=0");
  const waiting = await lab.until((view) =>
    view.wanted("arr_app").find(({ status }) => status.state === TaskState.STARTING),
  );
  assert.equal(waiting.status.container, undefined);
  assert.match(await lab.run("why", "arr_app"), /shares the network of service arr_vpn, which is not running/);
  await project.run("down");
});

test("a routed sidecar with data survives a failed deploy, and moves with its target's volumes", async () => {
  const file = (command: string): string => `
services:
  vpn:
    image: tsswarm/demo:1
    command: "${command}"
    deploy: { update_config: { monitor: 100ms } }
    volumes: ["./vpn:/state"]
    healthcheck: { test: "wget -qO- http://127.0.0.1/", interval: 200ms }
    x-tsswarm: { routes: "films.test:9091" }
  app:
    image: tsswarm/demo:1
    network_mode: service:vpn
    environment: [PORT=9091]
    volumes: ["./app:/state"]
    deploy: { update_config: { monitor: 100ms } }
    depends_on: { vpn: { condition: service_healthy } }`;
  const films = new Project(lab, "films", { "compose.yml": file("/httpd") });
  const assertServed = async (): Promise<void> => {
    await lab.untilRunning("films_vpn", 1);
    await lab.untilRunning("films_app", 1);
    const request = `wget -qO- --header "Host: films.test" http://${lab.address("m1")}/`;
    await films.exec("app", `cat /state/a && for i in 1 2 3 4 5; do ${request} && exit; sleep 1; done; false`);
  };
  await films.run("up");
  await films.exec("app", "echo saved >/state/a");
  films.write({ "compose.yml": file("false") });
  const failed = await films.tsswarm(["up"]);
  assert.match(failed.stderr, /rolled back/);
  await assertServed();
  const node = await films.nodeOf("app");
  await lab.run("node", "drain", "--move-volumes", "--wait", node);
  await assertServed();
  assert.notEqual(await films.nodeOf("app"), node);
  await lab.run("node", "update", "--availability", "active", node);
});

test("volumes_from shares the binds and the anonymous and image volumes of a container that has exited", async () => {
  const site = new Project(lab, "site", {
    "compose.yml": `
x-common: &common { image: "tsswarm/demo:1", deploy: { update_config: { monitor: 100ms } } }
services:
  data: { build: ., command: "true", volumes: [/cache, "./conf:/conf:ro", "./uploads:/uploads"] }
  web: { <<: *common, volumes_from: [data], tmpfs: [/conf/run] }
  backup: { <<: *common, volumes_from: ["web:ro"] }`,
    Dockerfile: "FROM tsswarm/demo:1\nRUN mkdir /code && echo built >/code/a\nVOLUME /code",
    "conf/a": "local\n",
  });
  await site.run("up");
  await site.exec("web", "echo written | tee /cache/a /uploads/a");
  const seen = await site.exec("backup", "! touch /code/b 2>/dev/null && cat /code/a /conf/a /cache/a /uploads/a");
  assert.deepEqual(seen.trim().split("\n"), ["built", "local", "written", "written"]);
  const ids = await site.taskIds("web", "backup");
  await site.run("up");
  assert.deepEqual(await site.taskIds("web", "backup"), ids);
});

test("a volume that volumes_from shares gets each new image's files, and keeps what was written", async () => {
  const image = (code: string): string => `FROM tsswarm/demo:1\nRUN mkdir /code && echo ${code} >/code/a\nVOLUME /code`;
  const file = (command: string): string => `
x-common: &common { image: "tsswarm/demo:1", deploy: { update_config: { monitor: 100ms } } }
services:
  app: { build: ., command: "${command}", deploy: { update_config: { monitor: 1s } } }
  web: { <<: *common, volumes_from: [app], restart: "no" }
  backup: { <<: *common, volumes_from: ["web:ro"] }`;
  const shop = new Project(lab, "shop", { "compose.yml": file("/httpd"), Dockerfile: image("one") });
  const names = ["app", "web", "backup"];
  const assertSeen = async (code: string): Promise<void> => {
    for (const name of names) assert.equal(await shop.exec(name, "cat /code/a /code/upload"), `${code}\nsaved\n`, name);
  };
  await shop.run("up");
  await shop.exec("web", "echo saved >/code/upload");
  for (const code of ["two", "three"]) {
    shop.write({ Dockerfile: image(code) });
    await shop.run("up");
    await assertSeen(code);
  }

  const ids = await shop.taskIds("web", "backup");
  shop.write({ Dockerfile: `${image("three")}\nENV RELEASE=4` });
  await shop.run("up");
  assert.deepEqual(await shop.taskIds("web", "backup"), ids, "an image with the same files restarts no sidecar");

  shop.write({ "compose.yml": file("false"), Dockerfile: image("broken") });
  assert.match((await shop.tsswarm(["up"])).stderr, /rolled back/);
  for (const name of names) await lab.untilRunning(`shop_${name}`, 1);
  await assertSeen("three");

  await shop.exec("web", "echo edited >/code/a");
  const before = await shop.taskIds(...names);
  shop.write({ "compose.yml": file("/httpd"), Dockerfile: image("five") });
  const conflict = await shop.tsswarm(["up"]);
  assert.equal(conflict.code, 1);
  assert.match(conflict.stderr, /both a task and the image have changed \/code\/a/);
  assert.deepEqual(await shop.taskIds(...names), before);
  await assertSeen("edited");

  assert.match(conflict.stderr, /"tsswarm up --renew-anon-volumes"/);
  await shop.run("up", "--renew-anon-volumes", "--yes");
  assert.equal(await shop.exec("web", "cat /code/*"), "five\n");
});
