// Sends every feature in FEATURES to a daemon of the release before it.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { createDaemonClient } from "../../../../deploy/client/client.ts";
import { ControlService } from "../../../../proto/gen/control.ts";
import { LocalService } from "../../../../proto/gen/local.ts";
import {
  ClusterSpec,
  Mount_Type,
  NetworkSpec,
  ServiceSpec,
  UpdateConfig_FailureAction,
} from "../../../../proto/gen/specs.ts";
import { FEATURES } from "../../../../proto/model/features.ts";
import { firstReleaseOfLevel } from "../../../../proto/model/levels.ts";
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
const route = (parts: object): Call[] => service({ routes: { routes: [{ hosts: ["example.com"], ...parts }] } });
const schedule = (parts: object): Call[] => [
  ...service({ backups: { schedules: [parts] } }),
  ["setBackupSchedule", parts],
];
const cluster = (parts: object): Call[] => calls(["swarmInit", "updateCluster"], { spec: ClusterSpec.create(parts) });
const network = (parts: object): Call[] => {
  const spec = NetworkSpec.create(parts);
  return [...calls(["createNetwork"], { spec }), ["deployStack", { part: { networks: [spec] } }]];
};
const DESTINATION_CALLS = ["addBackupDestination", "updateBackupDestination"];

/** The requests that ask for each feature. */
const REQUESTS: Record<string, Call[]> = {
  "using Redis": [["setRedis", { url: "redis://a" }]],
  "a separate Redis user for workers": [["setRedis", { workerUrl: "redis://a" }]],
  "a secret or a config": [...container({ secrets: [{}] }), ...container({ configs: [{}] })],
  "host-gateway as a host address": container({ hosts: ["host-gateway db"] }),
  "the redis log driver": container({ logDriver: "redis" }),
  "rotating the root CA": [["updateCluster", { rotateRoot: {} }]],
  "--on-volume-unavailable": [...service({ onVolumeUnavailable: 1 }), ...cluster({ onVolumeUnavailable: 1 })],
  "--anonymous-volumes": service({ anonymousVolumes: "keep" }),
  "a volume for a project's writable file": mount({ volumeLabels: { "tsswarm-file": "./a" } }),
  "a volume plugin": mount({ volumeDriver: "rclone" }),
  "a volume for a project's directory": [...mount({ volumeSeed: {} }), ...mount({ volumeCreateSubpath: true })],
  "an expiring stack": [
    ["deployStack", { options: { expiresMs: 1_000 } }],
    ["removeStack", { expire: true }],
  ],
  "a restore test": schedule({ test: {} }),
  "an SFTP destination": calls([...DESTINATION_CALLS, "fetchClusterState"], { repository: { ssh: {} } }),
  "moving, replicating or restoring a volume": [["updateNode", { spec: { drainMovesVolumes: true } }]],
  "volume restore with --stop, --all or --stack": [["restoreVolume", { stop: true }]],
  "a backup destination or schedule": schedule({ cron: "@daily" }),
  "a schedule for checking a destination": calls(DESTINATION_CALLS, { checkSchedule: "@daily" }),
  "a time zone for backups": schedule({ timeZone: "Europe/Paris" }),
  "a pre-backup command": schedule({ preCommand: {} }),
  "--reboot-window": cluster({ rebootWindow: "Sun 03:00-05:00" }),
  "--managers": cluster({ managers: { count: 3, constraints: ["node.labels.trusted==true"] } }),
  "--image-check": cluster({ imageCheck: true }),
  "--network-isolation": cluster({ networkIsolation: true }),
  "encrypting traffic between nodes": [
    ...cluster({ encryptDataPath: true }),
    ...cluster({ tunnelPort: 51_000 }),
    ["updateCluster", { rotateTunnelKeys: true }],
    ["updateNode", { spec: { relay: true } }],
  ],
  "an encrypted network": network({ options: { encrypted: "" } }),
  "a default log driver": cluster({ defaultLog: { driver: "journald" } }),
  "a mount of project files": mount({ image: { files: { path: "./conf" } } }),
  "an image mount, a tmpfs option or bind-recursive=writable": mount({ bindReadOnlyNonRecursive: true }),
  "a deployer's volume": mount({ volumeStack: "shop" }),
  "a constraint that no node can meet": service({ task: { placement: { constraints: ["color==red"] } } }),
  "a placement preference with an unknown key": service({ task: { placement: { preferences: [{ spread: "x" }] } } }),
  "reserving a generic resource by name": service({ task: { reservations: { generic: [{ names: ["a"] }] } } }),
  "a service on the network bridge": service({ task: { networks: [{ target: "bridge" }] } }),
  "a driver option on a service's network": service({ task: { networks: [{ driverOptions: { a: "b" } }] } }),
  "publishing more than 256 ports": service({ endpoint: { ports: Array(257).fill({}) } }),
  'a mount path with ".."': mount({ target: "/a/../b" }),
  "a volume with a size": mount({ source: "data", volumeOptions: { size: "1g" } }),
  'the rollback failure action "rollback"': service({
    rollback: { failureAction: UpdateConfig_FailureAction.ROLLBACK },
  }),
  "--privileged": container({ privileged: true }),
  "--device": container({ devices: [{}] }),
  "--shm-size": container({ shmBytes: 1 }),
  "--pid": container({ pidMode: "host" }),
  "--ipc": container({ ipcMode: "host" }),
  "a seccomp profile for a service": container({ seccomp: "unconfined" }),
  "--security-opt apparmor": container({ apparmor: "strict" }),
  "a secret as an environment variable": container({ secrets: [{ name: "db", env: "A" }] }),
  "--userns": container({ usernsMode: "host" }),
  "service discovery as in Compose": service({ task: { discovery: { links: {} } } }),
  "publishing a port on one address": service({ endpoint: { ports: [{ hostIp: "127.0.0.1" }] } }),
  "--acme-dns-job": cluster({ acme: { dns: { job: "dns" } } }),
  "a route": route({}),
  "this route option": route({ options: { exact: true } }),
  "a route with protocol=https or the default host": route({ hosts: ["*"] }),
  "a redirect without a service": cluster({ router: { redirects: { routes: [{}] } } }),
  "a router or ACME setting": [...cluster({ router: { accessLog: true } }), ...cluster({ acme: {} })],
  autoscaling: service({ autoscale: { max: 3 } }),
  "the mount option volume-shared": mount({ volumeShared: true }),
  "converting a plain volume": mount({ volumeStaysPlain: true }),
  "the mount option shared-storage": mount({ sharedStorage: true }),
  "the mount option per-node": mount({ volumePerNode: true }),
  "multi-writer or single-copy on a bind mount": mount({ type: 0, volumeShared: true }),
  "a volume with a single copy": mount({ volumeSingleCopy: true }),
  "sharing another service's network": service({ task: { networkOf: { service: "vpn" } } }),
  "starting services as in Compose": service({ task: { composeLifecycle: true } }),
  "a service that follows another": service({ task: { placement: { follows: ["vpn"] } } }),
  "--canary-traffic": calls(["updateService", "planService"], { trafficCanary: {} }),
  autolock: [...cluster({ autolock: true }), ["updateCluster", { rotateUnlockKey: true }]],
  "a label on the swarm": cluster({ labels: {} }),
  "pinning an image by digest": container({ imageDigest: "sha256:0" }),
  "the node that an image was built on": container({ localImage: {} }),
  "this log driver or log option": container({ logConfig: {} }),
  "mapping a bind of /var/lib/docker": mount({ bindMapped: true }),
  "the form in which a Docker client sent a service": service({ dockerForm: {} }),
  "the IPAM options of a network": network({ ipamOptions: {} }),
  "single sign-on": calls(["createUser", "updateUser"], { spec: { sso: ["group=a"] } }),
  "granting stacks by pattern": calls(["createUser", "updateUser"], { spec: { stacks: ["shop", "pr-*"] } }),
  "a limit on a user's volumes, backups or builds": ["volumeBytes", "backups", "builds"].flatMap((key) =>
    calls(["createUser", "updateUser"], { spec: { limits: { [key]: 1 } } }),
  ),
  "the volume option failover-max-loss": mount({ volumeOptions: { "failover-max-loss": "1m" } }),
  "a Raft setting": cluster({ raft: {} }),
};

/** Features that only a call of their own asks for. The older daemon rejects it. */
const OWN_CALLS: Record<string, string> = {
  "storing registry credentials in the cluster": "SetRegistryLogin",
  "deploying or removing a stack": "DeployStack",
  "service run": "RunService",
  "a webhook": "SetWebhook",
  "--cluster-check, --heartbeat-url or accepting a risk": "SetMonitoring",
  "a temporary join token": "CreateJoinToken",
  "a user": "CreateUser",
  "a recovered cluster": "RecoverCluster",
  "a managed upgrade or reboot": "StartUpgrade",
  "maintenance of a route": "SetRouteMaintenance",
};

/** No client's request asks for these: a manager or an agent that supports them chooses to store them. */
const NOT_REQUESTED = [
  "automatic failover",
  "removing a volume from another node",
  "storing registry credentials per service",
  "a certificate for a route",
  "a standalone container on a cluster network",
  // Older managers reject unknown events themselves.
  "--webhook-events routers",
];

function hasCall(level: number, name: string) {
  const image = new URL(`../../../releases/proto-${firstReleaseOfLevel(level)}.binpb.gz`, import.meta.url);
  return gunzipSync(readFileSync(image)).includes(name);
}

for (const { fields, level, otherwise, what } of FEATURES) {
  const isInSpec = fields.some((field) => /^(ServiceSpec|TaskSpec|\w+\.spec)\./.test(field));
  if (NOT_REQUESTED.includes(what) || (otherwise !== "refuse" && !isInSpec)) continue;
  test(`${what} is ${otherwise === "refuse" ? "rejected" : "optional"} with an older daemon`, async () => {
    // A comparison also finds the row under `mutants:reword`.
    const row = Object.keys({ ...OWN_CALLS, ...REQUESTS }).find((key) => key === what) ?? "";
    if (row in OWN_CALLS) {
      assert.ok(Object.values(METHODS).some(({ path }) => path.endsWith(`/${OWN_CALLS[row]}`)));
      assert.ok(hasCall(level - 1, "CreateService") && !hasCall(level - 1, OWN_CALLS[row]));
      return;
    }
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

test("a request that removes newer settings or turns them off reaches the first release", async () => {
  const resets: Call[] = [
    ...service({ routes: {}, autoscale: {}, backups: {}, onVolumeUnavailable: 0 }),
    ...cluster({ networkIsolation: false, autolock: false, router: {} }),
    ["updateNode", { spec: { relay: false } }],
  ];
  for (const call of resets) assert.deepEqual(await send(call, 1), { isSent: true }, call[0]);
});

test("stack deploy does not send a backup schedule to a daemon that would ignore it", async () => {
  const input = `
services: { db: { image: postgres, volumes: ["data:/data"] } }
volumes: { data: { x-tsswarm: { backup: { destination: s3, schedule: "@daily" } } } }`;
  const local = { version: () => Promise.resolve({ version: "0.2.0" }) };
  for (const plan of [[], ["--plan"]]) {
    const words = ["stack", "deploy", "-c", "-", "--resolve-image", "never", ...plan, "shop"];
    const { code, err } = await runCommand(words, { input: Buffer.from(input), local, control: {} });
    assert.match(err, /a backup destination or schedule needs tsswarm 0\.3\.0 or later/);
    assert.equal(code, 1);
  }
});

test("an invalid constraint is left to the managers, whose error names the service", async () => {
  for (const call of service({ task: { placement: { constraints: ["zone"] } } }))
    assert.deepEqual(await send(call, 2), { isSent: true }, call[0]);
});
