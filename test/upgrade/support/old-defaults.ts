// Services that rely on the defaults of 0.4.0 that 0.5.0 changed. Every task appends its ID to /data/writers, so that
// its successor can show whose data it has.

import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { type TestContext, after } from "node:test";
import { labNodePaths } from "../../../deploy/lab/lab.ts";
import { DEMO } from "../../cluster/support/network-probes.ts";
import { MockPlugin } from "../../support/servers/mock-plugin.ts";
import type { MixedLab } from "./mixed-lab.ts";

type Cluster = Pick<MixedLab, "earlier" | "lab">;

/** The services and their replicas. */
export const OLD_DEFAULTS = {
  pair: 2,
  hostpath: 1,
  device: 1,
  declared: 1,
  unnamed: 1,
  overlap: 1,
  sized: 1,
  unpublished: 1,
  reader: 1,
  remote: 1,
  preview_app: 1,
  blog_app: 1,
  owner_app: 1,
  guest_app: 1,
} as const;

/** All but `pair` start on this node, so that the scheduler prefers any other once the constraint is removed. */
const NODE = "m3";
const ON_ONE_NODE = `node.hostname==${NODE}`;
const WRITERS = "/data/writers";
const COMMAND = ["sh", "-c", `echo $TASK >>${WRITERS}; exec sleep 100000`];
const FLAGS = ["--env=TASK={{.Task.ID}}", "--stop-signal=SIGKILL", "--update-monitor=100ms"];
const APP = {
  image: DEMO,
  command: COMMAND.map((word) => word.split("$").join("$$")),
  environment: { TASK: "{{.Task.ID}}" },
  stop_signal: "SIGKILL",
  deploy: { placement: { constraints: [ON_ONE_NODE] }, update_config: { monitor: "100ms" } },
};

export function composeFile({ lab }: Cluster, stack: string): string {
  return `${lab.scratch}/${stack}/compose.yml`;
}

export async function relyOnOldDefaults(mixed: Cluster): Promise<void> {
  const steps = [createServices, ignoreSize, writeSharedStorage, shareVolume, deployPreview, bindFile];
  await Promise.all(steps.map((rely) => rely(mixed)));
}

/** Replaces the tasks of these services, and lets them run on any node. Each must find what its predecessor wrote. */
export async function assertDataSurvivesUpdates(
  { lab }: Cluster,
  t: TestContext,
  services: Readonly<Record<string, number>> = OLD_DEFAULTS,
): Promise<void> {
  const update = async (name: string, count: number): Promise<void> => {
    const before = await lab.untilRunning(name, count);
    const anywhere = name === "pair" ? [] : ["--constraint-rm", ON_ONE_NODE];
    await lab.run("service", "update", "-q", "--force", ...anywhere, name);
    if (name === "blog_app") assert.equal(await lab.run("exec", "blog_app.1", "cat", "/app.ini"), "color=red\n");
    for (const { id, nodeId, slot } of await lab.untilRunning(name, count)) {
      const old = before.find((task) => task.slot === slot);
      assert.ok(old !== undefined && old.id !== id, "the task was replaced");
      // A lab's nodes share the host's paths, so only the node shows that those have a home. Shared storage has none.
      assert.equal(nodeId === old.nodeId, name !== "remote");
      assert.match(await lab.run("exec", `${name}.${slot}`, "cat", WRITERS), new RegExp(old.id));
    }
  };
  await Promise.all(Object.entries(services).map(([name, count]) => t.test(name, () => update(name, count))));
}

function create({ earlier }: Cluster, name: string, flags: readonly string[], image = DEMO): Promise<string> {
  const placement = name === "pair" ? [] : ["--constraint", ON_ONE_NODE];
  return earlier(NODE, "service", "create", "-d", "--name", name, ...FLAGS, ...placement, ...flags, image, ...COMMAND);
}

function write(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
}

async function createServices(mixed: Cluster): Promise<void> {
  const { scratch } = mixed.lab;
  for (const dir of ["hostpath", "device"]) mkdirSync(`${scratch}/${dir}`);
  const device = `volume-opt=type=none,volume-opt=o=bind,volume-opt=device=${scratch}/device`;
  await create(mixed, "pair", ["--replicas=2", "--mount=source=pair,target=/data"]);
  await create(mixed, "hostpath", [`--mount=type=bind,source=${scratch}/hostpath,target=/data`]);
  await create(mixed, "device", [`--mount=source=device,target=/data,${device}`]);
  await create(mixed, "unnamed", ["--mount=type=volume,target=/data"]);
  await create(mixed, "overlap", ["--update-order=start-first", "--mount=source=overlap,target=/data"]);
  await mixed.earlier(NODE, "network", "create", "-d", "overlay", "--internal", "inner");
  const port = "--publish=mode=host,published=8091,target=80";
  await create(mixed, "unpublished", ["--network=inner", port, "--mount=source=unpublished,target=/data"]);
  const missing = `--mount=type=bind,source=${scratch}/missing,target=/conf,readonly,bind-create-src`;
  await create(mixed, "reader", [missing, "--mount=source=reader,target=/data"]);
  write(`${scratch}/image/Dockerfile`, `FROM ${DEMO}\nVOLUME /data\n`);
  await mixed.earlier(NODE, "build", "-t", "declared:1", `${scratch}/image`);
  await create(mixed, "declared", [], "declared:1");
}

/** The volume exists before it gets a size, so it stays a plain directory. */
async function ignoreSize(mixed: Cluster): Promise<void> {
  const mount = "source=sized,target=/data";
  await create(mixed, "sized", ["--mount", mount]);
  await mixed.lab.untilRunning("sized", 1);
  await mixed.earlier(NODE, "service", "update", "-q", "--mount-add", `${mount},volume-opt=size=256M`, "sized");
}

/** The only writer of a volume that a plugin offers on every node. */
async function writeSharedStorage(mixed: Cluster): Promise<void> {
  const { lab, scratch } = mixed.lab;
  for (const { name } of lab.nodes) {
    const socket = `${labNodePaths(lab.name, name).runDir}/plugins/nas.sock`;
    const plugin = new MockPlugin({ socket, dir: `${scratch}/nas` });
    after(() => plugin.stop());
    await plugin.start();
  }
  await create(mixed, "remote", ["--mount=source=remote,target=/data,volume-driver=nas"]);
}

/** Two stacks write to one volume without `external`. The first has a log driver and a health check without effect. */
async function shareVolume(mixed: Cluster): Promise<void> {
  const ignored = { logging: { driver: "awslogs" }, healthcheck: { test: ["wget", "http://127.0.0.1/"] } };
  for (const [stack, settings] of Object.entries({ owner: ignored, guest: {} })) {
    const app = { ...APP, ...settings, volumes: ["common:/data"] };
    write(composeFile(mixed, stack), JSON.stringify({ services: { app }, volumes: { common: { name: "common" } } }));
    await mixed.earlier(NODE, "stack", "deploy", "-d", "--resolve-image=never", "-c", composeFile(mixed, stack), stack);
    await mixed.lab.untilRunning(`${stack}_app`, 1);
  }
}

/** It has a fixed port, and a Traefik router without its stack's name. */
async function deployPreview(mixed: Cluster): Promise<void> {
  const file = composeFile(mixed, "preview");
  const labels = { "traefik.http.routers.web.rule": "Host(`next.test`)" };
  const app = { ...APP, labels, ports: ["8090:80"], volumes: ["data:/data"] };
  write(file, JSON.stringify({ services: { app }, volumes: { data: {} } }));
  await mixed.earlier(NODE, "stack", "deploy", "-d", "--resolve-image=never", "--expires=1d", "-c", file, "preview");
}

/** A project with a writable bound file and a bound directory. */
async function bindFile(mixed: Cluster): Promise<void> {
  const file = composeFile(mixed, "blog");
  write(file, JSON.stringify({ services: { app: { ...APP, volumes: ["./data:/data", "./app.ini:/app.ini"] } } }));
  write(`${dirname(file)}/data/seed`, "of the project\n");
  write(`${dirname(file)}/app.ini`, "color=blue\n");
  await mixed.earlier(NODE, "up", "--resolve-image=never", "-f", file);
  await mixed.earlier(NODE, "exec", "blog_app.1", "sh", "-c", "echo color=red >/app.ini");
}
