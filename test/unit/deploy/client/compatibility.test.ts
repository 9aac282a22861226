// Sends every feature in FEATURES to a daemon of the release before it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { createDaemonClient } from "../../../../deploy/client/client.ts";
import { ControlService } from "../../../../proto/gen/control.ts";
import { LocalService } from "../../../../proto/gen/local.ts";
import { Mount_Type, ServiceSpec } from "../../../../proto/gen/specs.ts";
import { FEATURES } from "../../../../proto/model/features.ts";
import { firstReleaseOfLevel, OLDEST_LEVEL } from "../../../../proto/model/levels.ts";
import { MIGRATED_LEVEL } from "../../../../proto/model/migrated.ts";
import { REQUEST_OBJECTS } from "../../../../proto/model/request-objects.ts";
import { runCommand } from "../../../support/cli/run-command.ts";

type Call = readonly [name: keyof typeof METHODS, request: object];

const METHODS = { ...ControlService, ...LocalService };
const { signal } = new AbortController();

/** Returns the error, if any, and whether the daemon got the call. */
async function send([name, request]: Call, level: number) {
  const { requestStream, responseStream } = METHODS[name];
  let isSent = false;
  const daemon = () =>
    Promise.resolve({
      version: () => Promise.resolve({ version: firstReleaseOfLevel(level) }),
      [name]: () => {
        isSent = true;
        return responseStream ? ReadableStream.from([]) : Promise.resolve({});
      },
    });
  const client = createDaemonClient({ local: daemon, control: daemon, signal });
  const api = await (name in ControlService ? client.control() : client.local());
  try {
    const method = Reflect.get(api, name) as (request: object, options: object) => unknown;
    const answer = method(requestStream ? ReadableStream.from([{}, request]) : request, { signal });
    await (responseStream ? Array.fromAsync(answer as AsyncIterable<unknown>) : answer);
    return { isSent };
  } catch (error) {
    return { isSent, error: (error as Error).message };
  }
}

const calls = (names: readonly Call[0][], request: object): Call[] => names.map((name) => [name, request]);
const service = (parts: object): Call[] => {
  const spec = ServiceSpec.create(parts);
  return [
    ...calls(["createService", "updateService", "planService"], { spec }),
    ["deployStack", { part: { services: [{ spec }] } }],
  ];
};
const container = (parts: object): Call[] => service({ task: { container: parts } });
const mount = (parts: object): Call[] => container({ mounts: [{ type: Mount_Type.VOLUME, ...parts }] });
const FAILOVER = { size: "1G", replicas: "2", "failover-max-loss": "5m" };

/** The requests that ask for each feature. */
const REQUESTS: Record<string, Call[]> = {
  "--allow-metadata": container({ allowMetadata: true }),
  "--anonymous-volumes": service({ anonymousVolumes: "keep" }),
  "x-tsswarm.failover": service({ failover: { maxLossMs: 30_000 } }),
  "x-tsswarm.scrub": service({ scrub: { command: ["true"] } }),
  "--data-from": [["deployStack", { options: { dataFrom: { stack: "production" } } }]],
  "service run --at": [["runService", { earlier: {} }]],
  "--renew-anon-volumes": [
    ...service({ task: { volumeRenewal: "past" } }),
    ["deployStack", { part: { services: [{ spec: ServiceSpec.create({ task: {} }), renewsVolumes: true }] } }],
  ],
  "a volume for a project's writable file": mount({ volumeLabels: { "tsswarm-file": "./a" } }),
  "ports that bypass the firewall": service({ endpoint: { bypassFirewall: true } }),
  "applying the nodes' firewalls to published ports": service({ endpoint: { ports: [{ behindFirewall: true }] } }),
  "keeping services on one node, which --ignore same_node turns off,": service({
    task: { placement: { beside: "shop_proxy" } },
  }),
  container_name: service({ task: { discovery: { containerName: "db" } } }),
  "private secret files": container({ secrets: [{ access: {} }] }),
  "sending a project's edits": mount({ filesChange: {} }),
  "remembering up --keep": mount({ keptPaths: {} }),
  "a process limit of -1": service({ task: { limits: { pids: -1 } } }),
  "an inherited process limit": service({ task: { limits: { inheritsPids: true } } }),
  "converting a plain volume": mount({ volumeStaysPlain: true }),
  "the mount option shared-storage": mount({ sharedStorage: true }),
  "pinning an image to its first pull": container({ pinsLater: true }),
  "a rollback with data": [["deployStack", { options: { redeploy: { data: {} } } }]],
  "the trash": [["updateCluster", { spec: { trashPeriodMs: 1_000 } }]],
  "protecting a stack": [["deployStack", { part: { isProtected: true } }]],
  "the volume option snapshots": mount({ volumeOptions: { size: "1G", snapshots: "false" } }),
  "the volume option failover-group": mount({ volumeOptions: { ...FAILOVER, "failover-group": "shop" } }),
  "such a short replica-interval or failover-max-loss": mount({
    volumeOptions: { ...FAILOVER, "failover-max-loss": "15s" },
  }),
  "automatic failover with several volumes or replicas": container({
    mounts: ["data", "wal"].map((source) => ({ type: Mount_Type.VOLUME, source, volumeOptions: FAILOVER })),
  }),
  "the volume option size=auto": mount({ volumeOptions: { size: "auto" } }),
  "the mount option per-node": mount({ volumePerNode: true }),
  "multi-writer or single-copy on a bind mount": mount({ type: 0, volumeShared: true }),
};

/** No client's request asks for these: a manager or an agent that supports them chooses to store them. */
const NOT_REQUESTED = [
  MIGRATED_LEVEL.what,
  "short leases and the failover of a group",
  "limits that nodes may ignore",
  "blocking metadata services",
  "a task that renews its volumes",
  "the snapshots of a release",
  "inherited registry credentials",
  "logins over plain HTTP",
  "shared DNS names of deployers",
  "former deployers of a network",
];
/** The preceding release always behaves as these ask, so it may drop them. */
const OLD_BEHAVIOR = ["--router-behind-firewall", "the route option also-published"];
/** The preceding release rejects these requests itself. */
const OLD_REFUSAL = [
  "a rollback of a stack with jobs",
  "storing the variables of a stack",
  "limiting a viewer to stacks",
  "restoring from a snapshot or the trash",
];

for (const { fields, level, otherwise, what } of FEATURES) {
  const isInSpec = fields.some((field) => /^(ServiceSpec|TaskSpec|\w+\.spec)\./.test(field));
  if ([...NOT_REQUESTED, ...OLD_BEHAVIOR, ...OLD_REFUSAL].includes(what) || (otherwise !== "refuse" && !isInSpec))
    continue;
  test(`${what} is ${otherwise === "refuse" ? "rejected" : "optional"} with an older daemon`, async () => {
    // A comparison also finds the row under `mutants:reword`.
    const row = Object.keys(REQUESTS).find((key) => key === what) ?? "";
    assert.ok(row in REQUESTS, "add the requests that ask for this feature");
    const error = `${what} needs tsswarm ${firstReleaseOfLevel(level)} or later, and the local daemon runs ${firstReleaseOfLevel(level - 1)}: upgrade it first`;
    for (const call of REQUESTS[row]) {
      const expected = otherwise === "refuse" ? { isSent: false, error } : { isSent: true };
      assert.deepEqual(await send(call, level - 1), expected, call[0]);
      assert.deepEqual(await send(call, level), { isSent: true }, call[0]);
    }
  });
}

test("every checked call is tried", () => {
  const tried = Object.values(REQUESTS).flatMap((list) => list.map(([name]) => name));
  assert.deepEqual(new Set(tried), new Set(Object.keys(REQUEST_OBJECTS)));
});

test("a request that turns a newer setting off reaches the preceding release", async () => {
  for (const call of service({ anonymousVolumes: "" }))
    assert.deepEqual(await send(call, OLDEST_LEVEL), { isSent: true }, call[0]);
});

test("stack deploy does not send a setting to a daemon that would ignore it", async () => {
  const input = `
services: { db: { image: postgres, volumes: ["data:/data"], x-tsswarm: { per_node_volumes: [data] } } }
volumes: { data: {} }`;
  const local = { version: () => Promise.resolve({ version: firstReleaseOfLevel(OLDEST_LEVEL) }) };
  for (const plan of [[], ["--plan"]]) {
    const words = ["stack", "deploy", "-c", "-", "--resolve-image", "never", ...plan, "shop"];
    const { code, err } = await runCommand(words, { input: Buffer.from(input), local, control: {} });
    assert.match(err, /the mount option per-node needs tsswarm 0\.5\.0 or later/);
    assert.equal(code, 1);
  }
});
