// Tests that no secret leaves the managers. Every secret field of every stored kind gets a marker, and all control API
// responses and errors are searched for the markers.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterControl } from "../../../../manager/mechanisms/calls/cluster-control.ts";
import { createControl } from "../../../../manager/control/create-control.ts";
import { KINDS, KIND_NAMES, type Kind } from "../../../../manager/persistence/store/kinds.ts";
import type { Writes } from "../../../../manager/persistence/store/tx.ts";
import { seededRandom } from "../../../../proto/base/random.ts";
import { SteerUpdateRequest_Action } from "../../../../proto/gen/control.ts";
import { Issuer_Kind } from "../../../../proto/gen/certificates.ts";
import { FileKind } from "../../../../proto/gen/files.ts";
import { BackupRepository } from "../../../../proto/gen/backup-specs.ts";
import { ClusterSpec, FileSpec, NetworkSpec, NodeSpec, RegistryLogin } from "../../../../proto/gen/specs.ts";
import { UpdateUserRequest, UserSpec } from "../../../../proto/gen/users.ts";
import type { Caller } from "../../../../proto/rpc/caller.ts";
import { memoryStore, webSpec } from "../../../support/manager/cluster-state.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";
import { newUserKey } from "../../../support/manager/users.ts";
import { SetSsoRequest, SignInRequest } from "../../../../proto/gen/sso.ts";
import { RunServiceRequest } from "../../../../proto/gen/one-off.ts";
import { leaderDefaults } from "../../../support/clusters/leader-defaults.ts";
import { ImageSources } from "../../../../manager/mechanisms/dispatcher/images/sources.ts";

const OPERATOR: Caller = { kind: "local" };
const WORKER: Caller = { kind: "node", nodeId: "n1", role: "worker", clusterId: "c1", addr: "10.0.0.2:1" };

interface Mark {
  readonly path: string;
  readonly text: string;
  readonly toOperators: boolean;
}

const marks = (kind: Kind): readonly Mark[] =>
  Object.entries(KINDS[kind].secrets).map(([path, rule]) => ({
    path,
    text: `secret-${kind}-${path}`,
    toOperators: rule === "shown to operators",
  }));

/** Returns the value with the marker set at the path, as text or bytes according to the field. */
function marked(value: unknown, [step, ...rest]: readonly string[], text: string): unknown {
  if (step === undefined) return typeof value === "string" ? text : Buffer.from(text);
  assert.ok(typeof value === "object" && value !== null && step in value, `there is a field ${step}`);
  return { ...value, [step]: marked((value as Readonly<Record<string, unknown>>)[step], rest, text) };
}

/** Builds an object of the kind with all its secrets set. Its id is the kind's name. */
function secretive(kind: Kind): { readonly id: string } {
  const base = {
    id: kind,
    ...(kind === "cluster" && { autolock: {}, rootCa: { rotation: {} } }),
    ...(kind === "certificate" && { order: {} }),
    ...(kind === "backupDestination" && { repository: { ssh: {} } }),
    ...(kind === "issuer" && { kind: Issuer_Kind.INTERNAL }),
  };
  const whole = KINDS[kind].normalize(KINDS[kind].message.create(base) as never);
  return marks(kind).reduce<unknown>(
    (object, { path, text }) => marked(object, path.split("."), text),
    whole,
  ) as typeof whole;
}

const CONTENT = Buffer.from("secret-fileVersion-data");

/** One request for each call, about the object whose id is its kind. */
const REQUESTS: { readonly [Call in keyof ClusterControl]: Parameters<ClusterControl[Call]>[0] } = {
  getCluster: {},
  getUnlockKey: {},
  getRestore: {},
  applyRestore: {},
  getRecovery: {},
  resumeRecovery: { skip: [] },
  startUpgrade: { version: "9.0.0-1", packages: [], times: undefined, plan: true },
  startReboot: { nodeRefs: [], all: true, force: true, allowDowntime: false, monitorMs: 0, plan: true },
  endMaintenance: { id: "", finish: false },
  getMaintenance: {},
  updateCluster: { version: 1, spec: ClusterSpec.create(), rotateWorkerToken: false, rotateManagerToken: false },
  setWebhook: {
    url: "https://h.example/secret-webhook-url",
    secret: `whsec_${"A".repeat(32)}`,
    keepSecret: false,
    events: [],
    caPem: "",
  },
  checkCluster: { acceptedOnly: false },
  acceptRisk: { ids: ["no-daily-check"], undo: false },
  setMonitoring: { heartbeatUrl: "https://h.example/secret-clusterCheck-heartbeatUrl", heartbeatCaPem: "" },
  listWebhooks: {},
  testWebhook: { ref: "webhook" },
  removeWebhook: { ref: "https://other.example/secret-webhook-url" },
  listNodes: { filters: [] },
  getNode: { ref: "node" },
  updateNode: { id: "node", version: 1, spec: NodeSpec.create() },
  removeNode: { ref: "node", force: false },
  createJoinToken: { role: 0, lifetimeMs: 60_000, usesMax: 1, labels: {} },
  listJoinTokens: {},
  revokeJoinToken: { ref: "joinToken" },
  createUser: {
    spec: UserSpec.create({ name: "ann" }),
    credential: { publicKey: newUserKey().publicKey, lifetimeMs: 0 },
  },
  listUsers: {},
  getUser: { ref: "user" },
  getCurrentUser: {},
  getQuotaUse: { ref: "user" },
  updateUser: UpdateUserRequest.create({ ref: "user", version: 1, spec: { name: "ann" } }),
  rotateUserCa: {},
  getSso: {},
  setSso: SetSsoRequest.create({ spec: {}, clientSecret: "secret-ssoProvider-clientSecret" }),
  signIn: SignInRequest.create({ providerId: "ssoProvider", identity: { subject: "ann" } }),
  certifySignIn: { id: "signIn", publicKey: newUserKey().publicKey },
  signOut: { ref: "other" },
  rotateUser: { ref: "user", graceMs: 0, credential: { publicKey: newUserKey().publicKey, lifetimeMs: 0 } },
  removeUser: { ref: "other" },
  runService: RunServiceRequest.create({ ref: "service" }),
  watchRun: { ref: "service" },
  dialNode: (async function* () {})(),
  listVolumeOperations: {},
  listOperations: {},
  getOperation: { ref: "deploy-" },
  cancelOperation: { ref: "deploy-" },
  cancelVolumeOperation: { kind: "move", volume: "data" },
  listClusterVolumes: { filters: [], sizes: false },
  useVolume: { name: "data", nodeRef: "node", serviceRef: "", force: false },
  failoverVolume: { name: "data", nodeRef: "", force: false, dryRun: false },
  getFailover: { nodeId: "", names: ["data"] },
  forgetVolume: { name: "data", nodeRef: "", dryRun: false },
  moveVolume: { name: "data", nodeRef: "node", fromRef: "", dryRun: true },
  cancelVolumeMove: { name: "data", fromRef: "" },
  addBackupDestination: {
    name: "disk",
    repository: BackupRepository.create({ url: "/backups" }),
    passphrase: "secret-new",
  },
  updateBackupDestination: { name: "disk", repository: undefined, passphrase: "" },
  listBackupDestinations: {},
  maintainBackupDestination: { destination: "disk", action: { $case: "check", value: {} } },
  removeBackupDestination: { ref: "other" },
  setBackupSchedule: { volume: "data", destination: "", cron: "@daily", keep: undefined },
  dismissBackupAlerts: { volume: "data" },
  startBackup: { volume: "", destination: "", nodeRef: "" },
  listBackupStates: { destination: "" },
  listBackupSummaries: { destination: "" },
  startRestoreTest: { volume: "data", backupRef: "", destination: "", nodeRef: "", spec: undefined },
  scheduleRestoreTest: { volume: "data", backupRef: "", destination: "", nodeRef: "", spec: undefined },
  cancelRestoreTest: { ref: "data" },
  listBackups: { destination: "" },
  restoreVolume: { volume: "data", backupRef: "", destination: "", target: "", nodeRef: "", overwrite: false },
  listStackVolumes: { stack: "shop", name: "" },
  removeStackVolume: { stack: "shop", name: "shop_data" },
  listDirectoryVolumes: { ref: "shop" },
  compareDirectory: { stack: "shop", nodeId: "", query: undefined },
  replaceVolume: { volume: "data", seed: undefined },
  restoreVolumeAt: {
    volume: "data",
    at: undefined,
    destination: "",
    target: "",
    nodeRef: "",
    overwrite: false,
    stop: false,
  },
  listVolumeHistory: { volume: "data" },
  restoreVolumes: { stack: "", destination: "", overwrite: false, stop: false },
  listTrash: { ref: "" },
  restoreTrash: { ref: "data", target: "", overwrite: false, stop: false, onlyVolume: false },
  purgeTrash: { itemIds: [] },
  cancelVolumeRestore: { ref: "data" },
  watchBackup: { ref: "backupState" },
  createNetwork: { spec: NetworkSpec.create({ name: "app" }) },
  listNetworks: { filters: [] },
  getNetwork: { ref: "network" },
  removeNetwork: { ref: "network" },
  pruneNetworks: { filters: [] },
  networkDoctor: {},
  getTunnel: {},
  createService: { spec: webSpec() },
  listServices: { filters: [] },
  getService: { ref: "service" },
  updateService: { id: "service", version: 1, spec: webSpec() },
  removeService: { ref: "service" },
  steerUpdate: { ref: "service", action: SteerUpdateRequest_Action.PAUSE },
  listRevisions: { ref: "service" },
  listRoutes: { serviceIds: [] },
  getRouteCa: {},
  listAlerts: {},
  checkImages: { filters: [] },
  setRouteMaintenance: { ref: "shop.example.com", enabled: true },
  retryCertificate: { host: "shop.example.com" },
  deployStack: (async function* () {})(),
  removeStack: { stack: "shop", requestId: "" },
  cancelDeployment: { stack: "shop", requestId: "" },
  getStackImages: { stack: "shop" },
  getStackVersions: { stack: "shop", number: 0 },
  listReleases: { stack: "shop" },
  planDataRollback: { stack: "shop", to: 0, before: 0 },
  exportRelease: { stack: "shop", withSecrets: false, keep: [] },
  getStackVariables: { stack: "shop", from: "" },
  setStackVariables: { stack: "shop", change: undefined, removes: true, mayBeDeployed: false, requestId: "r" },
  postponeExpiry: { stack: "shop", requestId: "" },
  setStackProtection: { stack: "shop", isProtected: true },
  watchDeployment: { stack: "shop", requestId: "" },
  listTasks: { filters: [] },
  getTask: { ref: "task" },
  sendImage: { digest: `sha256:${"0".repeat(64)}`, name: "web:1", nodeRefs: ["node"] },
  replicateFiles: { digest: `sha256:${"0".repeat(64)}`, stack: "shop", dryRun: true },
  why: { ref: "task" },
  setRedis: { url: "redis://:secret-redisSetting-url@redis.test", remove: false },
  setRegistryLogin: { login: RegistryLogin.create({ registry: "docker.io", username: "u", password: "p" }) },
  listRegistryLogins: { filters: [] },
  removeRegistryLogin: { ref: "docker.io" },
  createFile: { kind: FileKind.SECRET, spec: FileSpec.create({ name: "db" }), data: CONTENT },
  listFiles: { kind: FileKind.SECRET, filters: [], withData: true },
  getFile: { kind: FileKind.SECRET, ref: "secret" },
  updateFile: { kind: FileKind.SECRET, ref: "db", version: 1, spec: FileSpec.create(), data: CONTENT },
  setFile: { kind: FileKind.SECRET, ref: "db", data: CONTENT },
  removeFile: { kind: FileKind.SECRET, ref: "db" },
  capsules: { task: "", service: "", nodeRef: "", withLog: false },
  stats: { range: undefined, withServices: true, serviceRefs: [], nodeRefs: [] },
  rebalance: { refs: [], maxMoves: 1, dryRun: true },
  planNodeUpdate: { id: "node", version: 1, spec: NodeSpec.create() },
  whatIf: { down: [], each: true },
  planDrain: { refs: ["n1"], force: false, warningsOnly: false },
  planService: { id: "", spec: webSpec() },
  watch: { kinds: [], serviceId: "", includePresent: true },
  logs: { serviceRef: "", taskRefs: ["task"], follow: false, tail: 1, sinceMs: 0, stdout: true, stderr: true },
  exec: (async function* () {})(),
  portForward: (async function* () {})(),
  copyFiles: (async function* () {})(),
};

/** Collects a call's entire output: its response, its stream's messages until it blocks, or its error. */
async function said(answer: Promise<unknown> | AsyncIterable<unknown>): Promise<string> {
  const heard: unknown[] = [];
  const read = async (): Promise<void> => {
    if (answer instanceof Promise) heard.push(await answer);
    else for await (const message of answer) heard.push(message);
  };
  await read().catch((error: unknown) => heard.push(String(error), error));
  return JSON.stringify(heard, (_key, value: unknown) =>
    value instanceof Uint8Array ? Buffer.from(value).toString() : bytesOfJson(value),
  );
}

/** Buffers are converted by toJSON before the replacer sees them. */
function bytesOfJson(value: unknown): unknown {
  if (typeof value !== "object" || value === null || !("data" in value) || !Array.isArray(value.data)) return value;
  return Buffer.from(value.data as number[]).toString();
}

for (const caller of [OPERATOR, WORKER]) {
  test(`no call reveals to ${caller.kind === "local" ? "an operator" : "a worker"} a secret that it may not see`, async () => {
    const clock = new ManualClock();
    const store = memoryStore(clock);
    await store.update((tx) => {
      for (const kind of KIND_NAMES)
        (tx[`${kind}s` as const] as Writes<{ readonly id: string }>).create(secretive(kind));
    });
    const control = createControl({
      ...leaderDefaults(),
      store,
      clock,
      random: seededRandom(3),
      members: () => [],
      routers: { routerIds: () => [], statuses: () => new Map() },
      sources: new ImageSources({ store }),
      rotateTokens: (rootCa) => rootCa,
      streams: { connect: () => assert.fail("no stream is wanted here") },
    });
    const isHidden = ({ toOperators }: Mark): boolean => !(toOperators && caller.kind === "local");
    const hidden = KIND_NAMES.flatMap(marks).filter(isHidden);
    assert.ok(hidden.length > 0);
    const stop = new AbortController();
    const calls = Object.keys(REQUESTS) as (keyof ClusterControl)[];
    assert.deepEqual(calls.toSorted(), Object.keys(control).sort());
    // Start the watch first, so that it sees the effects of all other calls.
    const answers = [...new Set(["watch" as const, ...calls])].map(async (name) => {
      const call = control[name] as (request: unknown, context: unknown) => Promise<unknown> | AsyncIterable<unknown>;
      return { name, text: await said(call(REQUESTS[name], { caller, signal: stop.signal })) };
    });
    await store.update((tx) => {
      for (const kind of KIND_NAMES) {
        const writes = tx[`${kind}s` as const] as Writes<{ readonly id: string }>;
        if (tx[`${kind}s` as const].get(kind) !== undefined) writes.update(secretive(kind));
      }
    });
    for (let turn = 0; turn < 20; turn += 1) await clock.advance(1_000);
    stop.abort();
    const texts = await Promise.all(answers);
    const watched = texts.find(({ name }) => name === "watch")?.text ?? "";
    assert.deepEqual(
      KIND_NAMES.filter((kind) => !watched.includes(`"id":"${kind}"`)),
      ["stackVersion", "stackEnvironment", "stackProject", "trashedObject", "userCa", "signIn", "issuer"],
      "the kinds that are not watched",
    );
    for (const { name, text } of texts)
      for (const mark of hidden) {
        // The access table admits only admins to this call.
        const isAskedFor = name === "getUnlockKey" && mark.path === "autolock.key";
        assert.equal(text.includes(mark.text), isAskedFor, `whether ${name} says ${mark.path}`);
      }
    for (const mark of KIND_NAMES.flatMap(marks))
      if (!isHidden(mark)) assert.ok(watched.includes(mark.text), `${mark.path} is for operators`);
  });
}
