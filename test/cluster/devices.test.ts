// CDI devices in a real cluster: each task holds its own, and containers request them by name or with --gpus.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { TaskState } from "../../proto/model/task/state.ts";
import { openTestLab } from "./support/test-lab.ts";

const cdiSpecDir = mkdtempSync(join(tmpdir(), "tsswarm-cdi-"));
after(() => rmSync(cdiSpecDir, { recursive: true }));
writeFileSync(
  join(cdiSpecDir, "nvidia.yaml"),
  `cdiVersion: 0.5.0
kind: nvidia.com/gpu
devices:
  - {name: "0", containerEdits: {deviceNodes: [{path: /dev/card0, hostPath: /dev/zero}]}}
  - {name: "1", containerEdits: {deviceNodes: [{path: /dev/card1, hostPath: /dev/full}]}}
`,
);
const genericResources = ["gpu=nvidia.com/gpu=0", "gpu=nvidia.com/gpu=1"];
const lab = await openTestLab({ name: "cdi", workers: 0, cdiSpecDir, genericResources });
const SHELL = ["--entrypoint=sh", "tsswarm/demo:1", "-c"];

test("each task gets its own device, and another task waits until one is free", async () => {
  const flags = ["--generic-resource=gpu=1", "--stop-signal=KILL", ...SHELL, "sleep 600"];
  const seenBy = async ({ id }: { readonly id: string }): Promise<string> =>
    lab.run("exec", id, "sh", "-c", "echo $DOCKER_RESOURCE_GPU /dev/card*");
  await lab.create("train", "--replicas=2", ...flags);
  const seen = await Promise.all((await lab.untilRunning("train", 2)).map(seenBy));
  assert.deepEqual(seen.toSorted(), ["nvidia.com/gpu=0 /dev/card0\n", "nvidia.com/gpu=1 /dev/card1\n"]);
  await lab.create("infer", ...flags);
  await lab.until((view) => view.tasks("infer").find(({ status }) => status.state === TaskState.PENDING));
  await lab.run("service", "scale", "-d", "train=1");
  const tasks = [...(await lab.untilRunning("infer", 1)), ...(await lab.untilRunning("train", 1))];
  assert.deepEqual((await Promise.all(tasks.map(seenBy))).toSorted(), seen.toSorted());
});

test("a container gets the devices of --device and --gpus", async () => {
  const run = (flag: string): Promise<string> => lab.run("run", "--rm", flag, ...SHELL, "echo /dev/card*");
  assert.equal(await run("--device=nvidia.com/gpu=1"), "/dev/card1\n");
  assert.equal(await run("--gpus=2"), "/dev/card0 /dev/card1\n");
  await assert.rejects(run("--gpus=3"), /unresolvable CDI devices nvidia.com\/gpu=2/);
});
