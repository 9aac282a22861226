// Creates the objects in fixtures from 0.4.0 on: a project deployed by `up`, the settings that 0.4.0 began to store, and
// a service for each of its defaults that later releases changed.

import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { BUSYBOX, BUSYBOX_PATH, type FixtureLab } from "./fixture-lab.ts";

/** Nothing but the second replica of `pair` runs on w1, so that m1's state directory has the containers and volumes. */
export async function useLevel4(lab: FixtureLab): Promise<void> {
  const { onM1 } = lab;
  await create(lab, "pair", "/pair", "--replicas=2", "--replicas-max-per-node=1", "--mount=source=pair,target=/pair");
  await onM1("node", "update", "--availability", "pause", "w1");
  await relyOnDefaults(lab);
  await deployProject(lab);
  await onM1("node", "update", "--availability", "active", "w1");
  await useSettings(lab);
}

/** Creates a service whose tasks write the file `note` in a directory. */
async function create({ onM1 }: FixtureLab, name: string, dir: string, ...flags: readonly string[]): Promise<void> {
  const work = `echo ${name} >${dir}/note; exec sleep 100000`;
  await onM1("service", "create", "--name", name, ...flags, ...BUSYBOX, "small:1", "sh", "-c", work);
}

/** A writable host path, a volume on a local device, and the image's VOLUME. */
async function relyOnDefaults(lab: FixtureLab): Promise<void> {
  const [path, device] = [join(lab.scratch, "host-path"), join(lab.scratch, "device")];
  await Promise.all([mkdir(path), mkdir(device)]);
  const options = `volume-opt=type=none,volume-opt=o=bind,volume-opt=device=${device}`;
  await Promise.all([
    create(lab, "hostpath", "/data", `--mount=type=bind,source=${path},target=/data`),
    create(lab, "device", "/data", `--mount=source=device,target=/data,${options}`),
    create(lab, "unnamed", "/data"),
  ]);
}

/** The stack `blog` binds a writable directory, a writable file and a read-only file. */
async function deployProject({ onM1, scratch }: FixtureLab): Promise<void> {
  const dir = join(scratch, "blog");
  const app = {
    image: "small:1",
    command: ["sh", "-c", "echo a post >/data/post; echo changed=yes >>/app.ini; exec sleep 100000"],
    ports: ["127.0.0.1:8090:80"],
    volumes: [
      "./data:/data",
      "./app.ini:/app.ini",
      "./motd:/motd:ro",
      `${BUSYBOX_PATH}:/bin/sh:ro`,
      `${BUSYBOX_PATH}:/bin/busybox:ro`,
    ],
  };
  await mkdir(join(dir, "data"), { recursive: true });
  await writeFile(join(dir, "data/seed"), "of the project\n");
  await writeFile(join(dir, "app.ini"), "changed=no\n");
  await writeFile(join(dir, "motd"), "welcome\n");
  await writeFile(join(dir, "compose.yml"), JSON.stringify({ services: { app } }));
  await onM1("up", "--resolve-image", "never", "-f", join(dir, "compose.yml"));
  await onM1("volume", "backup", "blog_dir.data", "--schedule", "@yearly", "--pre-command", "true");
  await onM1("volume", "backup", "blog_dir.data");
}

async function useSettings({ onM1 }: FixtureLab): Promise<void> {
  await onM1("user", "create", "--role", "deployer", "--stack", "pr-*", "--limit-builds", "2", "previews");
  await onM1("swarm", "update", "--reboot-window", "Sun 03:00-05:00");
  const settings = ["--route-add", "options.internal:80,compress", "--secret-add", "source=password,env=PASSWORD"];
  await onM1("service", "update", "-d", ...settings, "shop_idle");
}
