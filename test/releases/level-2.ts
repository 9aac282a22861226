// Creates the objects in fixtures from 0.2.0 on: one of each newly stored kind, and a service with data in a volume.

import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { readLab } from "../../deploy/lab/lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { startLabRegistry } from "../cluster/support/lab-registry.ts";
import { BUSYBOX, type FixtureLab, LAB } from "./fixture-lab.ts";

export async function useLevel2(lab: FixtureLab): Promise<void> {
  await createDatabase(lab);
  await deployStack(lab);
  await runContainers(lab);
  await logIn(lab);
  await lab.onM1("swarm", "update", "--webhook", "http://10.77.0.1:9/alerts", "--webhook-events", "disk");
}

/** One replica with a named volume, a secret and a config. It runs on m1 without a constraint. */
async function createDatabase(lab: FixtureLab): Promise<void> {
  const { onM1 } = lab;
  await onM1("secret", "create", "--label", "kind=kept", "password", await file(lab, "password", "hush"));
  await onM1("config", "create", "settings", await file(lab, "settings", "size=1"));
  await onM1("node", "update", "--availability", "pause", "w1");
  const flags = ["--mount", "type=volume,source=tables,target=/data", "--secret", "password", "--config", "settings"];
  const work = "echo a row >/data/table; exec sleep 100000";
  await onM1("service", "create", "--name", "db", ...flags, ...BUSYBOX, "small:1", "sh", "-c", work);
  await onM1("node", "update", "--availability", "active", "w1");
}

async function deployStack(lab: FixtureLab): Promise<void> {
  const compose = { services: { idle: { image: "small:1", deploy: { replicas: 0 } } } };
  const path = await file(lab, "compose.yml", JSON.stringify(compose));
  await lab.onM1("stack", "deploy", "--resolve-image", "never", "-c", path, "shop");
}

/** Builds an image and runs two containers: one is on a local and an attachable network, and the other has exited. */
async function runContainers(lab: FixtureLab): Promise<void> {
  const { onM1, scratch } = lab;
  await mkdir(join(scratch, "context"));
  await file(lab, "context/built.txt", "built\n");
  await file(lab, "context/Dockerfile", "FROM scratch\nCOPY built.txt /\nLABEL kind=kept\n");
  await onM1("build", "-t", "built:1", join(scratch, "context"));
  await onM1("network", "create", "--scope", "local", "--subnet", "10.60.0.0/24", "--label", "kind=kept", "near");
  await onM1("network", "create", "-d", "overlay", "--attachable", "--subnet", "10.51.0.0/24", "open");
  const flags = ["--network", "near", "--restart", "unless-stopped", "--env", "COLOR=red", ...BUSYBOX];
  await onM1("run", "-d", "--name", "tool", ...flags, "built:1", "sh", "-c", "echo at work; exec sleep 100000");
  await onM1("network", "connect", "open", "tool");
  await onM1("run", "-d", "--name", "ended", ...BUSYBOX, "built:1", "sh", "-c", "exit 4");
  await eventually(async () => (await onM1("ps", "-a")).includes("Exited (4)") || undefined);
}

async function logIn({ onM1, scratch }: FixtureLab): Promise<void> {
  const login = { username: "ann", password: "word" };
  const registry = await startLabRegistry({ lab: await readLab(LAB), scratch }, { kind: "basic", ...login });
  try {
    await onM1("login", "--cluster", "-u", login.username, "-p", login.password, registry.host);
  } finally {
    await registry.close();
  }
}

async function file({ scratch }: FixtureLab, name: string, text: string): Promise<string> {
  await writeFile(join(scratch, name), text);
  return join(scratch, name);
}
