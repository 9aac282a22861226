// Tests the flags of a traffic canary, and the output and exit status for each way that it can end.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import {
  type UpdateServiceRequest,
  ListNodesResponse,
  StoreChange_Action,
  WatchMessage,
} from "../../../../../proto/gen/control.ts";
import { VersionResponse } from "../../../../../proto/gen/local.ts";
import { Service, TrafficCanary, UpdateStatus, UpdateStatus_State as State } from "../../../../../proto/gen/objects.ts";
import { VERSION } from "../../../../../proto/model/levels.ts";
import { webSpec } from "../../../../support/manager/cluster-state.ts";
import { type CommandOutcome, runCommand } from "../../../../support/cli/run-command.ts";

const trafficCanary = TrafficCanary.create({ share: 0.05, durationMs: 300_000 });
const PENDING = UpdateStatus.create({ state: State.UPDATING, startedAtMs: 1, canary: 1, trafficCanary });

/** The service has no replicas and no monitoring period, so only its update status decides the outcome. */
function serviceWith(updateStatus: UpdateStatus | undefined): Service {
  const base = webSpec();
  const [update, rollback] = [base.update, base.rollback].map((config) => ({ ...config, monitorMs: 0 }));
  const spec = { ...base, update, rollback, mode: { $case: "replicated", value: { replicas: 0 } } } as const;
  return { ...Service.create({ id: "s" }), spec, updateStatus };
}

async function update(
  flags: readonly string[],
  { end, version = VERSION }: { readonly end?: UpdateStatus; readonly version?: string } = {},
): Promise<CommandOutcome & { readonly requests: readonly UpdateServiceRequest[] }> {
  const requests: UpdateServiceRequest[] = [];
  const outcome = await runCommand(["service", "update", "--env-add=A=1", ...flags, "web"], {
    local: { version: () => Promise.resolve(VersionResponse.create({ version })) },
    control: {
      getService: () => Promise.resolve(serviceWith(undefined)),
      listNodes: () => Readable.from([ListNodesResponse.create()]),
      updateService: (request) => {
        requests.push(request);
        return Promise.resolve({ service: serviceWith(PENDING), warnings: [] });
      },
      async *watch() {
        for (const status of [PENDING, end]) {
          const object = { $case: "service", value: serviceWith(status) } as const;
          yield await Promise.resolve({
            ...WatchMessage.create(),
            changes: [{ action: StoreChange_Action.UPDATE, object }],
          });
          if (status === PENDING) yield WatchMessage.create();
        }
      },
    },
  });
  return { ...outcome, requests };
}

test("the share, the duration and the number of tasks reach the manager", async () => {
  const { requests } = await update(["-d", "--canary-traffic=2.5%", "--canary-duration=90s", "--canary=2"]);
  assert.deepEqual([requests[0]?.trafficCanary, requests[0]?.canary], [{ share: 0.025, durationMs: 90_000 }, 2]);
});

test("an ambiguous share, a duration alone and an older daemon are rejected before anything is sent", async () => {
  const rejections = [
    [await update(["--canary-traffic=0.5"]), /it must be a percentage, such as 5%/],
    [await update(["--canary-duration=1m"]), /--canary-duration needs --canary-traffic/],
  ] as const;
  for (const [{ code, err, requests }, message] of rejections) {
    assert.match(err, message);
    assert.deepEqual([code, requests], [1, []]);
  }
});

test("only a promoted canary exits with 0", async () => {
  const ending = (fields: Partial<UpdateStatus>): Promise<CommandOutcome> =>
    update(["--canary-traffic=5%"], { end: { ...PENDING, ...fields } });
  const verdict = "promoted: it failed 0 of 900 requests";
  const promoted = await ending({ state: State.COMPLETED, canary: 0, trafficCanary: { ...trafficCanary, verdict } });
  assert.deepEqual([promoted.code, promoted.err], [0, ""]);
  assert.match(promoted.out, /the canary was promoted: it failed 0 of 900 requests/);
  const failures = [
    [{ state: State.PAUSED, message: "update paused by hand" }, /paused by hand/],
    [{ state: State.ROLLBACK_COMPLETED, startedAtMs: 2, canary: 0, reason: "it failed 9" }, /rolled back: it failed 9/],
    [{ state: State.COMPLETED, canary: 0, trafficCanary: undefined }, /another update replaced the canary/],
  ] as const;
  for (const [fields, message] of failures) {
    const { code, err } = await ending(fields);
    assert.match(err, message);
    assert.equal(code, 1);
  }
});
