// A stack moves from Docker Swarm to tsswarm and back under traffic, on a VM that is the only node of both clusters.
// Docker's routing mesh needs IPVS, which a lab's kernel may lack. Each test builds on the earlier ones.

import assert from "node:assert/strict";
import { afterEach, test } from "node:test";
import { demoImage } from "../../deploy/lab/demo-image.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { buildPackage } from "./support/builds.ts";
import { PATIENCE_MS } from "./support/machine.ts";
import { LINK_NODE, copyNode, patchWith } from "./support/maintenance.ts";
import { IN_SWARM, bootMachines } from "./support/pair.ts";
import { isRunning, tasksOn } from "./support/tasks.ts";
import { Traffic } from "./support/traffic.ts";
import { DEMO } from "./support/web-service.ts";

type Side = "docker" | "tsswarm";

const SERVICE = "shop_web";
const REPLICAS = 2;
/** For each port. At four, the requests take half of the emulated CPU and starve the daemon. */
const PER_SECOND = 1;
/** For each port. They take longer than the mesh needs to notice a port that Docker has released. */
const ANSWERS_AFTER = 15 * PER_SECOND;
/** Traffic reports answers in batches, so this many may be older than the command's exit. */
const ANSWERS_LATE = PER_SECOND + 1;
/** Under Docker, the demo server reports its host name in place of the task. */
const STACK = `version: "3.8"
services:
  web:
    image: ${DEMO}
    hostname: "web.{{.Task.ID}}"
    networks: [app]
    ports: ["8080:80", "80"]
    healthcheck:
      test: [CMD, wget, -qO-, "http://127.0.0.1/health"]
      interval: 30s
      timeout: 2m
    deploy:
      replicas: ${REPLICAS}
      endpoint_mode: vip
networks:
  app:
    driver: overlay`;
const DOCKER_PS = `docker ps --filter label=com.docker.swarm.service.name=${SERVICE}`;

const { net, machines } = await bootMachines("debian-12-docker", 1, async ([only], dir) => {
  const deb = buildPackage(dir, { format: "deb", revision: 1, patch: patchWith(LINK_NODE) });
  // Docker starts many short processes. At fixed addresses, QEMU translates their code only once.
  await only?.editDisk(`echo kernel.randomize_va_space=0 > etc/sysctl.d/emulation.conf
    ${copyNode()}; cp ${deb} ${demoImage()} root; chroot . dpkg -i /root/1.deb`);
});
const machine = machines[0] ?? assert.fail();
let urls: readonly string[] = [];

afterEach(async (t) => {
  if (t.passed) return;
  const script = `for unit in docker tsswarmd; do journalctl --unit $unit --lines 60; done
    docker service ps --no-trunc ${SERVICE}; ss -ltnp; nft list ruleset`;
  console.log((await machine.run(script)).stdout);
});

const lines = (text: string): string[] => text.match(/.+/g) ?? [];

/** The IDs of the service's running tasks. */
async function runningTasks(): Promise<Record<Side, string[]>> {
  const tasks = (await tasksOn(machine)).filter((task) => isRunning(task) && task.Name.includes(SERVICE));
  const docker = lines(await machine.must(`${DOCKER_PS} --format '{{.Label "com.docker.swarm.task.id"}}'`));
  return { docker: docker.sort(), tsswarm: tasks.map(({ ID }) => ID).sort() };
}

/** No request may fail during `work` or soon after it. Once it ends, only this side has tasks, and they answer. */
async function assertServedAfter(side: Side, work: () => Promise<unknown>): Promise<void> {
  assert.notDeepEqual(urls, [], "the stack was not deployed");
  const routes = urls.map((url) => ({ url, perSecond: PER_SECOND }));
  const { answers, failures } = await Traffic.during(net, routes, async (traffic) => {
    const responders = (url: string): string[] =>
      traffic.answers.filter((answer) => answer.url === url).map(({ taskId }) => taskId);
    await work();
    const ports = urls.map((url) => ({ url, start: responders(url).length + ANSWERS_LATE }));
    const running = await runningTasks();
    assert.deepEqual(running[side === "docker" ? "tsswarm" : "docker"], []);
    assert.equal(running[side].length, REPLICAS);
    for (const { url, start } of ports) {
      const isDone = (): boolean => responders(url).length >= start + ANSWERS_AFTER || traffic.failures.length > 0;
      await eventually(() => isDone() || undefined, undefined, { boundMs: PATIENCE_MS, stepMs: 1000 });
      assert.deepEqual(traffic.failures, []);
      assert.deepEqual([...new Set(responders(url).slice(start))].sort(), running[side], url);
    }
  });
  console.log(`${answers.length} requests were answered`);
  assert.deepEqual(failures, []);
}

async function migrate(command: string): Promise<string> {
  const output = await machine.must(`tsswarm migrate ${command}`, 2 * PATIENCE_MS);
  console.log(output);
  return output;
}

test("Docker's mesh serves both ports beside tsswarm", async () => {
  // Only Docker has the image, and no registry is reachable.
  await machine.must(`set -e; systemctl start docker
    docker load --input /root/demo-image.tar
    docker swarm init --advertise-addr ${machine.address} --dispatcher-heartbeat 60s
    docker stack deploy --resolve-image never --compose-file - shop <<'END'\n${STACK}\nEND`);
  await machine.until(`sleep 5; docker service ls --format '{{.Replicas}}'`, (count) => count === "2/2\n");
  const init = "tsswarm swarm init --listen-addr 0.0.0.0:2378 --dispatcher-heartbeat 60s";
  await machine.until(`${init} || ${IN_SWARM}`, () => true);
  const format = "{{range .Endpoint.Ports}}{{println .PublishedPort}}{{end}}";
  const ports = lines(await machine.must(`docker service inspect --format '${format}' ${SERVICE}`));
  assert.deepEqual(ports.toSorted(), ["30000", "8080"]);
  urls = ports.map((port) => `http://${machine.address}:${port}/`);
  await assertServedAfter("docker", () => Promise.resolve());
});

test("the plan lists the stack and changes nothing", async () => {
  await assertServedAfter("docker", async () => assert.match(await migrate("plan"), /\bshop\b/));
});

test("the stack moves to tsswarm without a failed request", async () => {
  await assertServedAfter("tsswarm", () => migrate("stack shop --timeout 10m"));
});

test("it moves back to Docker", async () => {
  await assertServedAfter("docker", () => migrate("back shop --timeout 10m"));
});

test("it moves to tsswarm again", async () => {
  await assertServedAfter("tsswarm", () => migrate("stack shop --timeout 10m"));
});
