// Creates the objects in every fixture: an image, a network, a volume, and services of each mode that 0.1.0 has.

import assert from "node:assert/strict";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { eventually } from "../cluster/support/timeouts.ts";
import { runProgram } from "../cluster/support/program.ts";
import { BUSYBOX, type FixtureLab } from "./fixture-lab.ts";

export async function useLevel1(lab: FixtureLab): Promise<void> {
  await importImage(lab);
  await createServices(lab);
}

async function importImage({ on, onM1, scratch }: FixtureLab): Promise<void> {
  await mkdir(join(scratch, "root/data"), { recursive: true });
  await writeFile(join(scratch, "root/hello.txt"), "hello\n");
  await writeFile(join(scratch, "root/data/first.txt"), "of the image\n");
  const tar = join(scratch, "root.tar");
  const owner = ["--owner=0", "--group=0", "--numeric-owner", "--mtime=@0", "--sort=name"];
  assert.equal((await runProgram(["tar", "-C", join(scratch, "root"), ...owner, "-cf", tar, "."])).code, 0);
  for (const node of ["m1", "w1"]) await on(node, "image", "import", "-c", "VOLUME /data", tar, "small:1");
  await onM1("image", "rm", "tsswarm/demo:1", "tsswarm/demo:2");
}

async function createServices({ onM1 }: FixtureLab): Promise<void> {
  await onM1("network", "create", "-d", "overlay", "--subnet", "10.50.0.0/24", "--label", "kind=kept", "app");
  await onM1("volume", "create", "--label", "kind=kept", "rows");
  await onM1("node", "update", "--label-add", "disk=fast", "w1");
  const web = [
    ...["--name", "web", "--mode", "global", "--network", "app", "--env", "COLOR=blue", "--label", "kind=kept"],
    ...["--publish", "8080:80", "--publish", "published=8081,target=81,mode=host", "--limit-memory", "64M"],
    ...[
      "--mount",
      "type=volume,source=rows,target=/rows",
      ...BUSYBOX,
      "--health-cmd",
      "true",
      "--health-interval",
      "1s",
    ],
  ];
  const work = "echo a line of the log; echo 1 >/rows/count; exec sleep 100000";
  await onM1("service", "create", ...web, "small:1", "sh", "-c", work);
  await onM1("service", "update", "-d", "--label-add", "changed=yes", "web");
  const job = ["--mode", "replicated-job", "--restart-condition", "none", ...BUSYBOX];
  const here = ["--constraint", "node.hostname==m1"];
  await onM1(
    "service",
    "create",
    "-d",
    "--name",
    "once",
    ...job,
    ...here,
    "small:1",
    "sh",
    "-c",
    "echo no luck; exit 3",
  );
  await onM1("service", "create", "-d", "--name", "yearly", ...job, "--schedule", "@yearly", "small:1", "true");
  await eventually(async () => ((await onM1("service", "ps", "once")).includes("Failed") ? true : undefined));
}
