// Each sample project looks the same from inside under Docker Compose on one host and under `up` on three nodes.

import assert from "node:assert/strict";
import { after, suite, test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { startDockerd } from "../docker/support/dockerd.ts";
import { LOADING_SAMPLES } from "./samples/loading.ts";
import { MOUNT_SAMPLES } from "./samples/mounts.ts";
import { NETWORK_SAMPLES } from "./samples/networks.ts";
import { underCompose, underUp } from "./support/observe.ts";

const dockerd = await startDockerd({ hasFirewall: true });
after(() => dockerd.stop());
const lab = await openTestLab({ name: "same", workers: 2 });

suite("as under Docker Compose", { concurrency: 4 }, () => {
  for (const sample of [...NETWORK_SAMPLES, ...MOUNT_SAMPLES, ...LOADING_SAMPLES])
    test(sample.title, async () => {
      const expected = await underCompose(sample, dockerd, lab.scratch);
      assert.deepEqual(await underUp(sample, lab), expected);
    });
});
