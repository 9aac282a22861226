// CDI devices with a real daemon: containers request them by name or with --gpus.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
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
const lab = await openTestLab({ name: "cdi", workers: 0, cdiSpecDir });
const SHELL = ["--entrypoint=sh", "tsswarm/demo:1", "-c"];

test("a container gets the devices of --device and --gpus", async () => {
  const run = (flag: string): Promise<string> => lab.run("run", "--rm", flag, ...SHELL, "echo /dev/card*");
  assert.equal(await run("--device=nvidia.com/gpu=1"), "/dev/card1\n");
  assert.equal(await run("--gpus=2"), "/dev/card0 /dev/card1\n");
  await assert.rejects(run("--gpus=3"), /unresolvable CDI devices nvidia.com\/gpu=2/);
});
