// A lab with the container `near` on m1, the service `far` on w1, and the files `large` and `small`.

import assert from "node:assert/strict";
import { before } from "node:test";
import { BIN_DIR } from "../../../deploy/lab/process.ts";
import { openTestLab } from "../../cluster/support/test-lab.ts";

export const lab = await openTestLab({ name: "both", managers: 2, workers: 1 });
export const DEMO = "tsswarm/demo:1";
const SIZE_BYTES = 30_000_000;

/** Runs a shell script with the CLI on its PATH, and returns its output. */
export async function sh(node: string, script: string): Promise<string> {
  const env = { PATH: `${BIN_DIR}:${process.env["PATH"] ?? ""}` };
  const ran = await lab.on(node, ["bash", "-eo", "pipefail", "-c", `cd ${lab.scratch}; ${script}`], { env });
  assert.equal(ran.code, 0, ran.stderr);
  return ran.stdout;
}

before(async () => {
  await lab.create("far", "--constraint", "node.hostname==w1", "--stop-grace-period", "0s", DEMO, "sleep", "3600");
  await lab.run("run", "-d", "--name", "near", DEMO, "sleep", "3600");
  await lab.untilRunning("far", 1);
  await sh("m1", `head -c ${SIZE_BYTES} /dev/urandom >large; head -c 300000 large >small`);
});
