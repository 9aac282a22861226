// Tests how failure reasons are redacted before they leave the cluster.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Capsule, CapsuleCheck } from "../../../../proto/gen/streams.ts";
import { capsuleFromRecord, offerCapsule } from "../../../../proto/model/monitoring/capsules.ts";
import { redactReason } from "../../../../proto/model/monitoring/redact-reason.ts";
import { MemorySink } from "../../../support/agent/memory-sink.ts";

test("a reason keeps the program and the device, without arguments and credentials", () => {
  const plain = 'exec: "db": executable file not found in $PATH';
  for (const [reason, told] of [
    [
      "health check failed 3 times in a row, last exit code 1: bad hunter2",
      "health check failed 3 times in a row, last exit code 1",
    ],
    [plain, plain],
    ['web.1: exec: "/db -p pw": stat /db -p pw: no such file', 'web.1: exec: "/db ...": cannot be run'],
    ['exec: ""db"\n-p pw', 'exec: ""db" ...": cannot be run'],
    ['exec: "KEY=pw": executable file not found in $PATH', 'exec: "KEY ...": cannot be run'],
    ["mounting //me:p@w@nas/share: invalid argument", "mounting //nas/share: invalid argument"],
  ] as const)
    assert.equal(redactReason(reason), told);
});

test("redacts a capsule whose health check could not be run", () => {
  const archive = new MemorySink();
  const error = 'exec: "ping -p hunter2": executable file not found in $PATH';
  offerCapsule(archive, {
    nodeId: "",
    nodeName: "",
    capsule: { ...Capsule.create({ error }), checks: [CapsuleCheck.create({ output: error })] },
  });
  const kept = JSON.stringify(archive.records.map(capsuleFromRecord));
  assert.deepEqual(kept.match(/ping|hunter2/g), ["ping", "ping", "ping"]);
});
