// Tests that each service flag sets the same field as docker's, and that errors name the flag.

import assert from "node:assert/strict";
import { test } from "node:test";
import { createSpec } from "../../../../../deploy/cli/service/create.ts";
import { missingRemovals } from "../../../../../deploy/cli/service/flags/list-flags.ts";
import { parseMount } from "../../../../../deploy/cli/service/flags/parse-mount.ts";
import { parsePublish } from "../../../../../deploy/cli/service/flags/parse-port.ts";
import { updatedSpec } from "../../../../../deploy/cli/service/update.ts";
import {
  Mount_Type,
  Placement_Strategy,
  PortConfig_Protocol,
  PortConfig_PublishMode,
  RestartPolicy_Condition,
  UpdateConfig_FailureAction,
  UpdateConfig_Order,
} from "../../../../../proto/gen/specs.ts";
import { normalizeServiceSpec } from "../../../../../proto/model/objects.ts";
import { replicasOf } from "../../../../../proto/model/service/mode.ts";
import { splitWords } from "../../../../../proto/parse/words.ts";
import { editedSpec } from "../../../../../deploy/client/operations/service/update.ts";

function spec(given: Record<string, unknown>, args: readonly string[] = []): ReturnType<typeof normalizeServiceSpec> {
  return normalizeServiceSpec(
    createSpec({ image: "web:1", args, given: { name: "web", ...given }, shell: { HOME: "/root" } }),
  );
}

test("a bare create is one replica of the image, with the arguments after it", () => {
  const made = spec({}, ["httpd", "-p", "80"]);
  assert.equal(made.name, "web");
  assert.deepEqual(made.mode, { $case: "replicated", value: { replicas: 1 } });
  assert.equal(made.task.container.image, "web:1");
  assert.deepEqual(made.task.container.args, ["httpd", "-p", "80"]);
});

test("value flags set their field in the unit of the field", () => {
  const made = spec({
    replicas: "3",
    limitCpu: "0.5",
    limitMemory: "64m",
    stopGracePeriod: "1m30s",
    restartCondition: "on-failure",
    restartMaxAttempts: "4",
    entrypoint: '/bin/sh -c "echo hi"',
    readOnly: true,
  });
  assert.equal(replicasOf(made), 3);
  assert.equal(made.task.limits.nanoCpus, 500_000_000);
  assert.equal(made.task.limits.memoryBytes, 67_108_864);
  assert.equal(made.task.container.stopGraceMs, 90_000);
  assert.equal(made.task.restart.condition, RestartPolicy_Condition.ON_FAILURE);
  assert.equal(made.task.restart.maxAttempts, 4);
  assert.deepEqual(made.task.container.command, ["/bin/sh", "-c", "echo hi"]);
  assert.equal(made.task.container.readOnly, true);
});

test("list flags accumulate, the last value of a key wins, and a bare name takes the shell's value", () => {
  const made = spec({
    env: ["A=1", "A=2", "HOME", "UNSET"],
    label: ["x=y"],
    ulimit: ["nofile=10:20"],
    host: ["db:10.0.0.1"],
  });
  assert.deepEqual(made.task.container.env, ["A=2", "HOME=/root"]);
  assert.deepEqual(made.labels, { x: "y" });
  assert.deepEqual(made.task.container.ulimits, [{ name: "nofile", soft: 10, hard: 20 }]);
  assert.deepEqual(made.task.container.hosts, ["10.0.0.1 db"]);
});

test("update adds, replaces and removes", () => {
  const before = spec({
    env: ["A=1", "B=2"],
    publish: ["published=8080,target=80,mode=host"],
    constraint: ["node.labels.zone==a"],
  });
  const given = { envAdd: ["C=3", "B=4"], envRm: ["A"], publishRm: ["80"], constraintRm: ["node.labels.zone == a"] };
  const after = editedSpec(updatedSpec(before, given, {}), { image: "web:2", force: true });
  assert.deepEqual(after.task.container.env, ["B=4", "C=3"]);
  assert.deepEqual(after.endpoint.ports, []);
  assert.deepEqual(after.task.placement.constraints, []);
  assert.equal(after.task.container.image, "web:2");
  assert.equal(after.task.forceUpdate, 1);
});

test("placement flags set their fields, and update adds and removes them", () => {
  const before = spec({
    strategy: "binpack",
    placementPref: ["spread=node.labels.zone", "spread = node.labels.rack"],
    platform: ["linux/amd64", "windows"],
    affinity: ["service == db", "service.labels.tier!=web"],
    genericResource: ["gpu=2", "gpu=3"],
  });
  assert.deepEqual(before.task.placement, {
    ...before.task.placement,
    strategy: Placement_Strategy.BINPACK,
    preferences: [{ spread: "node.labels.zone" }, { spread: "node.labels.rack" }],
    platforms: [
      { os: "linux", architecture: "amd64" },
      { os: "windows", architecture: "" },
    ],
    affinities: ["service==db", "service.labels.tier!=web"],
  });
  assert.deepEqual(before.task.reservations.generic, [{ kind: "gpu", count: 3, names: [] }]);
  const changes = {
    strategy: "spread",
    placementPrefRm: ["spread=node.labels.zone"],
    placementPrefAdd: ["spread=node.hostname"],
    platformRm: ["windows"],
    affinityRm: ["service==db"],
    genericResourceRm: ["gpu"],
    genericResourceAdd: ["fpga=1"],
  };
  const { task } = normalizeServiceSpec(updatedSpec(before, changes, {}));
  assert.equal(task.placement.strategy, Placement_Strategy.SPREAD);
  assert.deepEqual(task.placement.preferences, [{ spread: "node.labels.rack" }, { spread: "node.hostname" }]);
  assert.deepEqual(task.placement.platforms, [{ os: "linux", architecture: "amd64" }]);
  assert.deepEqual(task.placement.affinities, ["service.labels.tier!=web"]);
  assert.deepEqual(task.reservations.generic, [{ kind: "fpga", count: 1, names: [] }]);
  for (const [given, message] of [
    [{ strategy: "random" }, /"random" for --strategy: it must be one of spread, binpack/],
    [{ placementPref: ["node.labels.zone"] }, /"node\.labels\.zone": it must have the form spread=KEY/],
    [{ platform: ["linux/arm64/v8"] }, /"linux\/arm64\/v8": it must have the form OS\[\/ARCHITECTURE\]/],
    [{ affinity: ["service=db"] }, /"service=db": it must have the form service==NAME/],
    [{ affinity: ["service==no name"] }, /"no name" is not a valid service name/],
    [{ genericResource: ["gpu=UUID1"] }, /"gpu=UUID1": a service must request a number/],
    [{ genericResource: ["gpu"] }, /"gpu": it must have the form KIND=NUMBER/],
  ] as const)
    assert.throws(() => spec(given), { code: "InvalidArgument", message });
});

test("an update without flags changes nothing", () => {
  const before = spec({ env: ["A=1"], limitCpu: "1" });
  assert.deepEqual(updatedSpec(before, {}, {}), before);
});

test("the error for a bad value has the flag or field, the value and the valid forms", () => {
  assert.throws(() => spec({ replicas: "many" }), { message: /"many" for --replicas: it must be a whole number/ });
  assert.throws(() => spec({ restartCondition: "sometimes" }), {
    message: /"sometimes" for --restart-condition: it must be one of any, on-failure, none/,
  });
  assert.throws(() => spec({ limitMemory: "lots" }), { code: "InvalidArgument", message: /lots/ });
  assert.throws(() => spec({ ulimit: ["nofile"] }), { message: /NAME=SOFT\[:HARD\]/ });
  assert.throws(() => spec({ env: ["=x"] }), { message: /invalid environment variable: =x/ });
});

test("mounts are read in docker's form", () => {
  assert.deepEqual(parseMount("type=bind,source=/a,target=/b,readonly"), {
    ...parseMount("type=bind,src=/a,dst=/b"),
    readOnly: true,
  });
  const tmpfs = parseMount("type=tmpfs,target=/t,tmpfs-size=1m,tmpfs-mode=700");
  assert.equal(tmpfs.type, Mount_Type.TMPFS);
  assert.equal(tmpfs.tmpfsSizeBytes, 1_048_576);
  assert.equal(tmpfs.tmpfsMode, 0o700);
  assert.throws(() => parseMount("type=npipe,source=a,target=/b"), {
    message: /it must be volume, bind, tmpfs or image/,
  });
  assert.throws(() => parseMount("source=a"), { message: /target is required/ });
  assert.throws(() => parseMount("type=bind,source=/a,target=/b,colour=red"), { message: /unexpected key 'colour'/ });
});

test("a mount without a type is a volume, with docker's options", () => {
  const plain = parseMount("source=data,target=/var/lib/db");
  assert.deepEqual([plain.type, plain.source, plain.target], [Mount_Type.VOLUME, "data", "/var/lib/db"]);
  const full = parseMount(
    'type=volume,src=data,dst=/a,ro,volume-nocopy,volume-label=a=1,volume-label=b,volume-driver=local,volume-opt=type=tmpfs,volume-opt=device=tmpfs,"volume-opt=o=size=1m,mode=700",volume-subpath=x/y',
  );
  assert.deepEqual(full, {
    ...parseMount("type=volume,source=data,target=/a,readonly=true"),
    volumeNoCopy: true,
    volumeLabels: { a: "1", b: "" },
    volumeDriver: "local",
    volumeOptions: { type: "tmpfs", device: "tmpfs", o: "size=1m,mode=700" },
    volumeSubpath: "x/y",
  });
  assert.throws(() => parseMount("source=a,target=/b,tmpfs-size=1m"), {
    message: /cannot mix 'tmpfs-\*' options with mount type 'volume'/,
  });
  assert.throws(() => parseMount("target=/b,volume-opt==x"), { message: /must be KEY=VALUE/ });
});

test("ports are read in the short and the long form", () => {
  assert.deepEqual(
    parsePublish("8000-8001:80-81/udp").map((port) => [port.publishedPort, port.targetPort, port.protocol]),
    [
      [8000, 80, PortConfig_Protocol.UDP],
      [8001, 81, PortConfig_Protocol.UDP],
    ],
  );
  const [port] = parsePublish("published=8080,target=80,protocol=tcp,mode=host");
  assert.equal(port?.publishMode, PortConfig_PublishMode.HOST);
  for (const text of ["3868:80/sctp", "published=3868,target=80,protocol=sctp"])
    assert.equal(parsePublish(text)[0]?.protocol, PortConfig_Protocol.SCTP);
  assert.throws(() => parsePublish("80:80/dccp"), { message: /'dccp'; valid values are tcp, udp and sctp/ });
  assert.throws(() => parsePublish("8080:99999"), { message: /invalid port 99999/ });
  assert.throws(() => parsePublish("8000-8002:80-81"), { message: /same length/ });
  assert.throws(() => parsePublish("127.0.0.1:8080:80"), { message: /a listen address is not supported/ });
  assert.throws(() => parsePublish("published=1,mode=host"), { message: /target/ });
});

test("update and rollback flags set their field of the update and of the rollback config", () => {
  const made = spec({
    updateParallelism: "0",
    updateDelay: "10s",
    updateMonitor: "0",
    updateMaxFailureRatio: ".25",
    updateFailureAction: "rollback",
    updateOrder: "start-first",
    updateProgressDeadline: "1m",
    rollbackParallelism: "2",
    rollbackFailureAction: "continue",
  });
  assert.deepEqual(made.update, {
    parallelism: 0,
    delayMs: 10_000,
    monitorMs: 0,
    maxFailureRatio: 0.25,
    failureAction: UpdateConfig_FailureAction.ROLLBACK,
    order: UpdateConfig_Order.START_FIRST,
    progressDeadlineMs: 60_000,
  });
  assert.equal(made.rollback.parallelism, 2);
  assert.equal(made.rollback.failureAction, UpdateConfig_FailureAction.CONTINUE);
  assert.throws(() => spec({ rollbackFailureAction: "retry" }), {
    message: 'invalid value "retry" for --rollback-failure-action: it must be one of pause, continue, rollback',
  });
  assert.throws(() => spec({ updateOrder: "sideways" }), { message: /it must be one of start-first, stop-first/ });
  for (const ratio of ["1.5", "-1", "x", ""])
    assert.throws(() => spec({ updateMaxFailureRatio: ratio }), { message: /it must be a number from 0 to 1/ });
});

test("without a published port, or with 0, the managers choose one", () => {
  for (const text of ["80", ":80", "0:80", "target=80", "target=80,published=0"])
    assert.deepEqual(
      parsePublish(text).map((port) => [port.publishedPort, port.targetPort]),
      [[0, 80]],
      text,
    );
});

test("a range of published ports can map to one target port, which -rm accepts", () => {
  const ports = parsePublish("8000-8001:80");
  assert.deepEqual(
    ports.map((port) => [port.publishedPort, port.targetPort]),
    [
      [8_000, 80],
      [8_001, 80],
    ],
  );
  const before = spec({ publish: ["8000-8001:80", "53:53/udp", "54:53"] });
  const left = (...publishRm: readonly string[]): readonly number[] =>
    normalizeServiceSpec(updatedSpec(before, { publishRm }, {})).endpoint.ports.map((port) => port.publishedPort);
  assert.deepEqual(left("80"), [53, 54]);
  // The protocol defaults to TCP.
  assert.deepEqual(left("80/tcp", "53"), [53]);
  assert.deepEqual(left("53/udp"), [8_000, 8_001, 54]);
  // Matches the published port if no target port matches.
  assert.deepEqual(left("8001"), [8_000, 53, 54]);
  assert.deepEqual(missingRemovals(before, { publishRm: ["8001", "9", "53/udp"], envRm: ["FOO"] }), [
    "--env-rm FOO: not found in service web, nothing was removed",
    "--publish-rm 9: not found in service web, nothing was removed",
  ]);
});

test("quotes must enclose a whole field, and others are rejected", () => {
  assert.equal(parseMount('"dst=/a,b",src=x').target, "/a,b");
  assert.equal(parseMount('dst=/a,"src=x""y"').source, 'x"y');
  for (const text of ['dst=/mnt,"source=mydata', 'dst=/mnt,source="mydata"', '"dst=/mnt"x'])
    assert.throws(() => parseMount(text), {
      code: "InvalidArgument",
      message: /misplaced double quote in .*: quote the whole field/,
    });
});

test("removes a host by name, or by name and one of its addresses", () => {
  const before = spec({ host: ["db:10.0.0.1", "db:10.0.0.2", "mydb:10.0.0.1"] });
  const left = (text: string): readonly string[] =>
    normalizeServiceSpec(updatedSpec(before, { hostRm: [text] }, {})).task.container.hosts;
  assert.deepEqual(left("db"), ["10.0.0.1 mydb"]);
  assert.deepEqual(left("db:10.0.0.1"), ["10.0.0.2 db", "10.0.0.1 mydb"]);
});

test("a capability that is dropped is no longer added, and the other way round", () => {
  const capabilities = (before: ReturnType<typeof spec>, given: Record<string, unknown>): readonly unknown[] => {
    const { capabilityAdd, capabilityDrop } = normalizeServiceSpec(updatedSpec(before, given, {})).task.container;
    return [capabilityAdd, capabilityDrop];
  };
  const before = spec({ capAdd: ["net_admin", "SYS_TIME"], capDrop: ["CAP_CHOWN", "SYS_TIME"] });
  assert.deepEqual(capabilities(before, {}), [["CAP_NET_ADMIN", "CAP_SYS_TIME"], ["CAP_CHOWN"]]);
  assert.deepEqual(capabilities(before, { capDrop: ["NET_ADMIN"] }), [
    ["CAP_SYS_TIME"],
    ["CAP_CHOWN", "CAP_NET_ADMIN"],
  ]);
  assert.deepEqual(capabilities(before, { capAdd: ["CHOWN"] })[1], []);
  assert.deepEqual(capabilities(before, { capAdd: ["RESET"], capDrop: ["RESET", "ALL"] }), [[], ["ALL"]]);
});

test("a command line splits as a shell would", () => {
  assert.deepEqual(splitWords(`a "b c" 'd "e' f\\ g`), ["a", "b c", 'd "e', "f g"]);
  assert.deepEqual(splitWords("  "), []);
  assert.throws(() => splitWords('a "b'), { message: /a quote is not closed/ });
});

test("--affinity-rm takes any spelling of a valid rule, and other -rm flags take the exact item", () => {
  const before = spec({ affinity: ["service==db", "service.labels.tier==a b"], group: ["webadmins"] });
  const { task } = updatedSpec(
    before,
    { affinityRm: ["service == db", "service.labels.tier==ab"], groupRm: ["web admins"] },
    {},
  );
  assert.deepEqual([task.placement.affinities, task.container.groups], [["service.labels.tier==a b"], ["webadmins"]]);
  assert.throws(() => updatedSpec(before, { affinityRm: ["service=db"] }, {}), { code: "InvalidArgument" });
});
