// Tests the output and exit codes of `volume move` and `node drain --move-volumes` against a scripted leader.

import assert from "node:assert/strict";
import { test } from "node:test";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { PlanServiceResponse, WatchMessage } from "../../../../../proto/gen/control.ts";
import { Node } from "../../../../../proto/gen/objects.ts";
import { VolumeJob } from "../../../../../proto/gen/volume-jobs.ts";
import { VolumeMove, VolumeMove_Phase } from "../../../../../proto/gen/volume-moves.ts";
import { type CommandSetup, runCommand } from "../../../../support/cli/run-command.ts";

const { COMPLETE, COPYING, FAILED } = VolumeMove_Phase;
const ROUTE = { sourceNodeId: "n1", sourceHostname: "w1", targetHostname: "w2" };
const MOVE = VolumeMove.create({ id: "m", volumes: ["data"], jobIds: ["j"], phase: COPYING, ...ROUTE });
const JOB = VolumeJob.fromPartial({ id: "j", status: { doneBytes: 12e6, totalBytes: 300e6 } });

/** Each watch lists the next set of moves, and then breaks as it does in a leader change. */
function leader(
  listings: readonly (readonly VolumeMove[])[],
  onBreak?: () => void,
): NonNullable<CommandSetup["control"]> {
  const rest = [...listings];
  return {
    moveVolume: () => Promise.resolve({ move: MOVE }),
    getNode: () => Promise.resolve(Node.create({ id: "n1" })),
    updateNode: () => Promise.resolve(Node.create()),
    planDrain: () => Promise.resolve(PlanServiceResponse.create({ moves: { volumes: [] } })),
    async *watch() {
      const moves = (rest.shift() ?? []).map((value) => ({ object: { $case: "volumeMove", value } as const }));
      yield WatchMessage.fromPartial({ changes: [...moves, { object: { $case: "volumeJob", value: JOB } }] });
      yield await Promise.resolve(WatchMessage.create());
      onBreak?.();
      throw new SwarmError("Unavailable", "the leader changed");
    },
  };
}

test("volume move shows its progress across a leader change", async () => {
  const control = leader([[MOVE], [{ ...MOVE, phase: COMPLETE }]]);
  assert.deepEqual(await runCommand(["volume", "move", "data", "w2"], { control }), {
    out: "data (w1 -> w2): copying, 12MB of 300MB\ndata (w1 -> w2): complete\nMoved volume data from w1 to w2.\n",
    err: "",
    code: 0,
  });
});

test("volume move fails if the move fails or is gone, and Ctrl-C only detaches", async () => {
  const words = ["volume", "move", "data", "w2"];
  const failed = await runCommand(words, { control: leader([[{ ...MOVE, phase: FAILED, error: "no space" }]]) });
  assert.equal(failed.code, 1);
  assert.match(failed.err, /failed to move volume data from w1 to w2: no space/);
  assert.equal((await runCommand(words, { control: leader([[]]) })).code, 1);
  const interrupt = new AbortController();
  const detached = await runCommand(words, {
    control: leader([[MOVE]], () => interrupt.abort()),
    signal: interrupt.signal,
  });
  assert.match(detached.out, /Operation continuing in background/);
});

test("a drain waits for its own moves and fails if one fails", async () => {
  const earlier = { ...MOVE, id: "old", phase: FAILED, error: "from an earlier drain" };
  const control = leader([[earlier, { ...MOVE, drain: true, phase: FAILED, error: "no space" }]]);
  const { code, err } = await runCommand(["node", "drain", "--move-volumes", "--wait", "w1"], { control });
  assert.equal(code, 1);
  assert.match(err, /1 of 1 volume move failed\n {2}failed to move volume data from w1 to w2: no space\n/);
});

test("a move to the volume's own node prints a note, and fails only if its task does not run", async () => {
  const words = ["volume", "move", "data", "w2"];
  const move = { ...MOVE, targetNodeId: "n1", phase: VolumeMove_Phase.STARTING };
  const done = { moveVolume: () => Promise.resolve({ move: { ...move, phase: COMPLETE } }) };
  assert.deepEqual(await runCommand(words, { control: { ...leader([]), ...done } }), {
    out: "Volume data is already on w2.\n",
    err: "",
    code: 0,
  });
  const failing = leader([[{ ...move, phase: FAILED, error: "db.1 keeps failing" }]]);
  const { code, err } = await runCommand(words, {
    control: { ...failing, moveVolume: () => Promise.resolve({ move }) },
  });
  assert.equal(code, 1);
  assert.match(err, /w2 already has volume data, but db.1 keeps failing/);
});
