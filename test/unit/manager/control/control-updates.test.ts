// Tests service history in the control API: revisions and their authors, rollback, and manual control of an update.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterControl } from "../../../../manager/mechanisms/calls/cluster-control.ts";
import { createControl } from "../../../../manager/control/create-control.ts";
import type { Store } from "../../../../manager/persistence/store/store.ts";
import { isSwarmError } from "../../../../proto/base/errors.ts";
import { seededRandom } from "../../../../proto/base/random.ts";
import { SteerUpdateRequest_Action, UpdateServiceRequest } from "../../../../proto/gen/control.ts";
import { UpdateStatus, UpdateStatus_State } from "../../../../proto/gen/objects.ts";
import {
  type ContainerSpec,
  type Placement,
  type ServiceSpec,
  UpdateConfig,
  UpdateConfig_FailureAction,
} from "../../../../proto/gen/specs.ts";
import { DEFAULTS } from "../../../../proto/model/defaults.ts";
import { type NormalizedService, normalizeService } from "../../../../proto/model/objects.ts";
import type { CallContext } from "../../../../proto/rpc/caller.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { addNode, memoryStore, webSpec } from "../../../support/manager/cluster-state.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";
import { leaderDefaults } from "../../../support/clusters/leader-defaults.ts";

const LOCAL: CallContext = { caller: { kind: "local" }, signal: new AbortController().signal };
const { PAUSE, PROMOTE, RESUME } = SteerUpdateRequest_Action;
const { PAUSED, ROLLBACK_PAUSED, ROLLBACK_STARTED, UPDATING } = UpdateStatus_State;

interface Bench {
  readonly store: Store;
  readonly control: ClusterControl;
}

/** A manager m1 that leads, and a service web at web:1. */
async function bench(): Promise<Bench> {
  const clock = new ManualClock();
  const store = memoryStore(clock);
  for (const id of ["n1", "n2"]) await addNode(store, id);
  const leader = { nodeId: "n1", addr: "10.0.0.1:2377", isLeader: true, isReachable: true, isLearner: false };
  const control = createControl({
    ...leaderDefaults(),
    store,
    clock,
    random: seededRandom(5),
    leaderId: leader.nodeId,
    members: () => [leader],
    rotateTokens: (rootCa) => rootCa,
    streams: { connect: () => assert.fail("no stream is wanted here") },
  });
  await control.createService({ spec: webSpec({ image: "web:1" }) }, LOCAL);
  return { store, control };
}

async function web({ control }: Bench): Promise<NormalizedService> {
  return normalizeService(await control.getService({ ref: "web" }, LOCAL));
}

async function update(
  made: Bench,
  change: Partial<UpdateServiceRequest>,
  context: CallContext = LOCAL,
): Promise<NormalizedService> {
  const { meta } = await web(made);
  const request = { ...UpdateServiceRequest.create({ id: "web", version: meta.version }), ...change };
  const { service } = await made.control.updateService(request, context);
  assert.ok(service !== undefined);
  return normalizeService(service);
}

async function setStatus(made: Bench, status: Partial<UpdateStatus>): Promise<void> {
  const { id } = await web(made);
  await made.store.update((tx) => {
    const service = tx.services.get(id);
    assert.ok(service !== undefined);
    tx.services.update({ ...service, updateStatus: { ...UpdateStatus.create(), ...status } });
  });
}

async function history({ control }: Bench): Promise<readonly (readonly [number, string, string, string])[]> {
  const { revisions } = await collectPages(control.listRevisions({ ref: "web" }, LOCAL));
  return revisions.map(({ number, author, action, spec }) => [
    number,
    author,
    action,
    spec?.task?.container?.image ?? "",
  ]);
}

function refusal(code: Parameters<typeof isSwarmError>[1], message: RegExp): (error: unknown) => boolean {
  return (error) => {
    assert.ok(isSwarmError(error, code), String(error));
    assert.match(error.message, message);
    return true;
  };
}

test("every change is a revision with its author, wherever the call arrived", async () => {
  const made = await bench();
  const { store } = made;
  const hostname = store.view().nodes.get("n2")?.description.hostname ?? "";
  await update(made, { spec: webSpec({ image: "web:2" }) }, { ...LOCAL, forwardedBy: "n2" });
  const node = { kind: "node", nodeId: "n2", role: "manager", clusterId: "c1", addr: "10.0.0.2:9" } as const;
  await update(made, { rollbackTo: 0 }, { ...LOCAL, caller: node });
  await update(made, { rollbackTo: 2 });
  const first = store.view().nodes.get("n1")?.description.hostname ?? "";
  assert.deepEqual(await history(made), [
    [4, `root on ${first}`, "rollback to 2", "web:2"],
    [3, `node ${hostname} (n2)`, "rollback", "web:1"],
    [2, `root on ${hostname}`, "update", "web:2"],
    [1, `root on ${first}`, "create", "web:1"],
  ]);
});

test("keeps the newest revisions, and an update without changes adds none", async () => {
  const made = await bench();
  for (let image = 2; image <= DEFAULTS.revisionsMax + 3; image += 1) {
    await update(made, { spec: webSpec({ image: `web:${image}` }) });
    const { meta } = await web(made);
    const same = await update(made, { spec: webSpec({ image: `web:${image}` }) });
    assert.equal(same.meta.version, meta.version);
  }
  const numbers = (await history(made)).map(([number]) => number);
  assert.deepEqual(
    numbers,
    Array.from({ length: DEFAULTS.revisionsMax }, (_, index) => DEFAULTS.revisionsMax + 3 - index),
  );
  await assert.rejects(
    update(made, { rollbackTo: 1 }),
    refusal("FailedPrecondition", /^service web has no revision 1 \(available: 13, 12, /),
  );
  await assert.rejects(
    update(made, { rollbackTo: 13 }),
    refusal("FailedPrecondition", /^service web is already at revision 13$/),
  );
});

test("a manual rollback is marked as such, and rolling back again returns to the spec that it replaced", async () => {
  const made = await bench();
  await assert.rejects(
    update(made, { rollbackTo: 0 }),
    refusal("FailedPrecondition", /^service web does not have a previous spec$/),
  );
  await update(made, { spec: webSpec({ image: "web:2" }) });
  const back = await update(made, { rollbackTo: 0 });
  assert.equal(back.spec.task.container.image, "web:1");
  assert.equal(back.previousSpec?.task.container.image, "web:2");
  assert.equal(back.specVersion, 3);
  assert.deepEqual(
    [back.updateStatus?.state, back.updateStatus?.message],
    [ROLLBACK_STARTED, "manually requested rollback"],
  );
});

test("an intervening change that restarts nothing is not undone with the update in progress", async () => {
  const made = await bench();
  await update(made, { spec: webSpec({ image: "web:2" }) });
  await setStatus(made, { state: UPDATING });
  const mode = { $case: "replicated", value: { replicas: 9 } } as const;
  const scaled = await update(made, { spec: { ...webSpec({ image: "web:2" }), mode } });
  assert.equal(scaled.updateStatus?.state, UPDATING);
  assert.equal(scaled.previousSpec?.task.container.image, "web:1");
  assert.deepEqual(scaled.previousSpec.mode, mode);
});

test("an update stores its canary size, and rejects a size of 0 or a canary on a rollback", async () => {
  const made = await bench();
  const fresh = await update(made, { spec: webSpec({ image: "web:2" }), canary: 2 });
  assert.deepEqual([fresh.updateStatus?.state, fresh.updateStatus?.canary], [UpdateStatus_State.UNKNOWN, 2]);
  await assert.rejects(
    update(made, { spec: webSpec(), canary: 0 }),
    refusal("InvalidArgument", /^canary 0 is not valid: it must be a whole number from 1 to 100000$/),
  );
  await assert.rejects(update(made, { rollbackTo: 1, canary: 1 }), refusal("InvalidArgument", /applies to all tasks/));
});

test("pause, resume and promote work only on an update in the matching state", async () => {
  const made = await bench();
  const steer = async (action: SteerUpdateRequest_Action): Promise<UpdateStatus | undefined> =>
    (await made.control.steerUpdate({ ref: "web", action }, LOCAL)).updateStatus;
  const no = (words: RegExp): ((error: unknown) => boolean) => refusal("FailedPrecondition", words);
  await assert.rejects(steer(PAUSE), no(/^service web is not being updated: there is nothing to pause$/));
  await assert.rejects(steer(RESUME), no(/^the update of service web is not paused/));
  await assert.rejects(steer(PROMOTE), no(/^service web has no canary to promote$/));

  await setStatus(made, { state: UPDATING, failedSlots: ["1"], forgivenSlots: ["3"] });
  assert.deepEqual([(await steer(PAUSE))?.state, (await steer(RESUME))?.state], [PAUSED, UPDATING]);
  const { updateStatus } = await web(made);
  assert.deepEqual([updateStatus?.failedSlots, updateStatus?.forgivenSlots], [[], ["3", "1"]]);

  await setStatus(made, { state: ROLLBACK_STARTED });
  assert.deepEqual([(await steer(PAUSE))?.state, (await steer(RESUME))?.state], [ROLLBACK_PAUSED, ROLLBACK_STARTED]);

  await setStatus(made, { state: PAUSED, canary: 1 });
  await assert.rejects(steer(RESUME), no(/is held by its canary: continue with "service promote web"/));
  const promoted = await steer(PROMOTE);
  assert.deepEqual([promoted?.state, promoted?.canary], [UPDATING, 0]);
});

test("an update without changes resumes a paused one, as in Docker", async () => {
  const made = await bench();
  await setStatus(made, { state: PAUSED, message: "update paused by hand" });
  const { updateStatus } = await update(made, { spec: webSpec({ image: "web:1" }) });
  assert.deepEqual([updateStatus?.state, updateStatus?.message], [UPDATING, "update in progress"]);
});

test("a new update config resumes a paused update, but scaling or an unrelated config does not", async () => {
  const made = await bench();
  const base = webSpec({ image: "web:1" });
  const go = { ...UpdateConfig.create(), failureAction: UpdateConfig_FailureAction.CONTINUE };
  const after = async (spec: Partial<ServiceSpec>): Promise<UpdateStatus_State | undefined> =>
    (await update(made, { spec: { ...base, ...spec } })).updateStatus?.state;
  await setStatus(made, { state: PAUSED });
  assert.equal(await after({ rollback: go }), PAUSED);
  assert.equal(await after({ rollback: go, update: go }), UPDATING);
  await setStatus(made, { state: ROLLBACK_PAUSED });
  assert.equal(await after({ rollback: UpdateConfig.create(), update: go }), ROLLBACK_STARTED);
  await setStatus(made, { state: PAUSED, canary: 1 });
  assert.equal(await after({ rollback: go }), PAUSED);
});

test("an image's digest is kept while its name is unchanged, whichever client updates the service", async () => {
  const made = await bench();
  const [first, second] = ["ab", "cd"].map((hex) => `sha256:${hex.repeat(32)}`);
  const platforms = [{ os: "linux", architecture: "arm64" }];
  const spec = (container: Partial<ContainerSpec>, imagePlatforms: Placement["imagePlatforms"] = []): ServiceSpec => {
    const { task, ...rest } = webSpec(container);
    return { ...rest, task: { ...task, placement: { ...task.placement, imagePlatforms } } };
  };
  const after = async (change: Partial<UpdateServiceRequest>): Promise<readonly unknown[]> => {
    const { spec: now, specVersion } = await update(made, change);
    return [now.task.container.imageDigest, now.task.placement.imagePlatforms.length, specVersion];
  };
  assert.deepEqual(await after({ spec: spec({ imageDigest: first }, platforms) }), [first, 1, 2]);
  // An older client drops unknown fields.
  assert.deepEqual(await after({ spec: spec({}) }), [first, 1, 2], "nothing is different, and no task restarts");
  assert.deepEqual(await after({ spec: spec({ env: ["A=1"] }) }), [first, 1, 3]);
  assert.deepEqual(await after({ spec: spec({ image: "web:2" }) }), [undefined, 0, 4], "it was of another name");
  assert.deepEqual(await after({ rollbackTo: 0 }), [first, 1, 5]);
  // Other clients keep the digest and send it back with any change.
  const renamed = spec({ env: ["A=1"], image: "web:2", imageDigest: first }, platforms);
  assert.deepEqual(await after({ spec: renamed }), [undefined, 0, 6], "it was of another name");
  assert.deepEqual(await after({ rollbackTo: 0 }), [first, 1, 7]);
  assert.deepEqual(await after({ spec: renamed, imageResolved: true }), [first, 1, 8], "both names mean the same");
  assert.deepEqual(await after({ rollbackTo: 0 }), [first, 1, 9]);
  assert.deepEqual(await after({ spec: spec({ env: ["A=1"], imageDigest: second }, platforms) }), [second, 1, 10]);
  assert.deepEqual(await after({ spec: spec({ env: ["A=1"], imageDigest: "" }, platforms) }), [undefined, 0, 11]);
  await assert.rejects(
    update(made, { spec: spec({ imageDigest: "sha256:12" }) }),
    refusal(
      "InvalidArgument",
      /^task\.container\.image_digest "sha256:12" is not valid: it must be sha256: followed by 64/,
    ),
  );
  await assert.rejects(
    update(made, { spec: spec({ image: `web@${String(first)}`, imageDigest: second }) }),
    refusal("InvalidArgument", /does not match the digest in the image name/),
  );
});

test("rejects an invalid update config, naming the path, the value and the valid values", async () => {
  const made = await bench();
  const refused = (part: "update" | "rollback", config: Partial<UpdateConfig>, words: RegExp): Promise<void> =>
    assert.rejects(
      update(made, { spec: { ...webSpec(), [part]: { ...UpdateConfig.create(), ...config } } }),
      refusal("InvalidArgument", words),
    );
  await refused("update", { delayMs: -1 }, /^update\.delay_ms -1 is not valid: it must be a whole number from 0 /);
  await refused("update", { maxFailureRatio: 1.5 }, /^update\.max_failure_ratio 1\.5 is not valid: .* from 0 to 1$/);
  await refused("update", { maxFailureRatio: Number.NaN }, /^update\.max_failure_ratio /);
  await refused("update", { monitorMs: 1e12 }, /^update\.monitor_ms /);
  await refused("update", { progressDeadlineMs: 0.5 }, /^update\.progress_deadline_ms 0\.5 /);
  await refused("rollback", { failureAction: 9 as never }, /^rollback\.failure_action 9 is not valid: /);
});
