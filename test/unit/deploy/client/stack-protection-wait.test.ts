// A deploy's wait until the stack's volumes are protected.

import assert from "node:assert/strict";
import { test } from "node:test";
import { unavailable } from "../../../../proto/base/errors.ts";
import type { StackVolumeProtection } from "../../../../proto/gen/stack-failover.ts";
import { DeploymentProgress } from "../../../../proto/gen/stacks.ts";
import { DeploymentState } from "../../../../proto/model/service/stack.ts";
import { runCommand } from "../../../support/cli/run-command.ts";
import { skippingClock } from "../../../support/cli/skipping-clock.ts";

async function wait(stateAt: (ms: number) => Partial<StackVolumeProtection>) {
  const clock = skippingClock();
  const watchDeployment = () => {
    const protection = [{ volume: "shop_data", standbyHostname: "m2", ...stateAt(clock.now()) }];
    const deployment = { state: DeploymentState.COMPLETE };
    return ReadableStream.from([DeploymentProgress.fromPartial({ deployment, protection })]);
  };
  const control = { watchDeployment, listServices: () => ReadableStream.from([{ services: [] }]) };
  return { ...(await runCommand(["stack", "wait", "shop"], { control, clock })), tookMs: clock.now() };
}

test("it outlasts a long first copy and a leader change, and then names the standby", async () => {
  const { code, err, out } = await wait((ms) => {
    if (ms > 5_000 && ms < 10_000) throw unavailable("there is no leader");
    return ms < 100_000 ? { problem: "no replica is complete", isCopying: ms < 90_000 } : {};
  });
  assert.equal(code, 0, err);
  assert.match(out, /^Waiting for the standby of volume shop_data\nVolume shop_data is protected by m2\nStack shop/);
});

test("it fails with the reason once nothing has been copied for a minute", async () => {
  const { code, err, tookMs } = await wait(() => ({ problem: "m2 has no room" }));
  assert.deepEqual([code, tookMs], [1, 60_000]);
  assert.match(err, /deployed, but not protected yet:\nvolume shop_data cannot fail over, because m2 has no room/);
});
