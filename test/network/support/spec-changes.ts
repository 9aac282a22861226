// A change of every field of a service's specification, in the order in which one service gets them. Each builds on those before it.
// test/unit/manager/control/spec-changes.test.ts compares this list with proto/specs.proto.

import { FILES_ENTRY } from "../../../proto/model/image/project-files.ts";
import { RouteConfig_Http, RouteConfig_Protocol, RouteConfig_Tls } from "../../../proto/gen/route-specs.ts";
import {
  DisconnectPolicy_Action,
  EndpointSpec_Mode,
  Mount_Type,
  NamespaceMode,
  Placement_Strategy,
  type Platform,
  PortConfig_Protocol,
  PortConfig_PublishMode,
  RestartPolicy_Condition,
  UpdateConfig_FailureAction,
  UpdateConfig_Order,
  VolumePolicy,
} from "../../../proto/gen/specs.ts";
import type { Change, Values } from "./spec-steps.ts";

/** Values that are known only once the lab runs. */
export interface LabFacts {
  /** The digests of tsswarm/demo, by tag. */
  readonly digests: Readonly<Record<1 | 2, string>>;
  readonly platform: Platform;
  /** The digest of a directory that the stack "shop" has stored. */
  readonly filesDigest: string;
  /** A directory with a subdirectory "sub". */
  readonly directory: string;
  /** The IDs of the secret and the config named "second", which have two versions. There are also two named "first". */
  readonly fileIds: Readonly<Record<"secrets" | "configs", string>>;
}

export const PUBLISHED_PORT = 8_080;
/** Clients by name connect to the task itself, so every version listens on this port too. */
export const NAME_PORT = 8_000;
/** The subnet of the network "back". There is also one named "front". */
export const BACK_SUBNET = "10.31.0.0/24";

/** The secret "site" has a certificate for this host, and its key. */
export const ROUTE_HOST = "web.test";

const SERVE = `/httpd ${NAME_PORT} & exec /httpd`;
const CHECK = `wget -qO- http://127.0.0.1:${NAME_PORT}/health && wget -qO- http://127.0.0.1:$PORT/health`;
const MIB = 1_048_576;
const { START_FIRST, STOP_FIRST } = UpdateConfig_Order;

export const FIRST_VERSION: Values = {
  name: "web",
  mode: { $case: "replicated", value: { replicas: 2 } },
  "task.container": { image: "tsswarm/demo:1", command: ["sh", "-c"], args: [SERVE], env: ["PORT=80"] },
  "task.container.healthcheck": { test: ["CMD-SHELL", CHECK], intervalMs: 300, retries: 100 },
  "task.networks.0.target": "front",
  "endpoint.ports.0": { publishedPort: PUBLISHED_PORT, targetPort: 80 },
  update: { order: START_FIRST, monitorMs: 0 },
  rollback: { order: START_FIRST },
};

export function specChanges(facts: LabFacts): readonly Change[] {
  return [
    ...each("", { labels: { tier: "web" }, "mode.value.replicas": 3, minAvailable: 1, dockerForm: "{}" }),
    ...each("", { "mode.value.replicas": 2, onVolumeUnavailable: VolumePolicy.EMPTY, "task.forceUpdate": 1 }),
    ...each("", { anonymousVolumes: "discard" }),
    ...routeChanges(),
    ...containerChanges(facts),
    ...fileChanges(facts),
    ...mountChanges(facts),
    ...resourceChanges(),
    ...placementChanges(facts),
    ...policyChanges(),
    ...refusedChanges(),
    ...autoscaleChanges(),
    ...networkChanges(),
    ...composeChanges(facts),
  ];
}

/** One change for each value, of the field of that name after the prefix. */
function each(prefix: string, values: Values): readonly Change[] {
  return Object.entries(values).map(([name, value]) => ({ path: `${prefix}${name}`, value }));
}

/** The first and last route, the port and the protocol replace the tasks. */
function routeChanges(): readonly Change[] {
  const at = "routes.routes.0.";
  return [
    { path: `${at}hosts`, value: [ROUTE_HOST], with: { [`${at}port`]: 80 } },
    ...each(at, { path: "/shop", port: NAME_PORT, protocol: RouteConfig_Protocol.H2C, tls: RouteConfig_Tls.INTERNAL }),
    { path: `${at}certSecret`, value: "site", with: { [`${at}tls`]: RouteConfig_Tls.SECRET } },
    ...each(at, { keySecret: "site", http: RouteConfig_Http.REDIRECT, sticky: true }),
    ...each(at, { allow: ["192.0.2.0/24"], drainTimeoutMs: 1_000 }),
    ...routeOptionChanges(`${at}options.`),
    { path: "routes.routes", value: [] },
  ];
}

/** The secret "users" is an htpasswd file. */
function routeOptionChanges(at: string): readonly Change[] {
  const start = (name: string, value: unknown, rest: Values): Change => ({
    path: `${at}${name}`,
    value,
    with: { [`${at}${name.replace(/\.\w+$/, "")}`]: rest },
  });
  const redirect = { hosts: [`www.${ROUTE_HOST}`], options: { redirect: { status: 302 } } };
  const second = "routes.routes.1";
  return [
    ...each(at, { exact: true, stripPrefix: true, hsts: "max-age=60", compress: true, bodyBytesMax: MIB }),
    ...each(at, { basicAuthSecret: "users", errorPageConfig: "first", alsoPublished: true }),
    ...each(`${at}requestHeaders.0.`, { name: "x-tier", value: "web" }),
    ...each(`${at}responseHeaders.0.`, { name: "server", value: "web" }),
    start("rateLimit.requests", 100, { periodSeconds: 1 }),
    { path: `${at}rateLimit.periodSeconds`, value: 60 },
    start("forwardAuth.service", "web", { port: 80, path: "/" }),
    ...each(`${at}forwardAuth.`, { port: NAME_PORT, path: "/health", headers: ["remote-user"] }),
    { path: `${second}.options.redirect.location`, value: `https://${ROUTE_HOST}`, with: { [second]: redirect } },
    { path: `${second}.options.redirect.status`, value: 301 },
  ];
}

/** The range ends at two replicas, so later changes find the usual number. */
function autoscaleChanges(): readonly Change[] {
  const withoutRoute = { routes: { routes: [] } };
  return [
    { path: "autoscale.max", value: 3, with: { "autoscale.min": 1, "autoscale.nanoCpus": 4e9 } },
    ...each("autoscale.", { min: 2, max: 2, nanoCpus: 2e9, memoryBytes: 1_024 * MIB, downDelayMs: 60_000 }),
    { path: "autoscale.requestsPerSecond", value: 100, with: withoutRoute, isRefused: true },
    { path: "autoscale.idleMs", value: 60_000, with: { ...withoutRoute, "autoscale.min": 0 }, isRefused: true },
  ];
}

function containerChanges({ digests, platform }: LabFacts): readonly Change[] {
  const offered = (part: keyof Platform): string => `task.placement.imagePlatforms.1.${part}`;
  const image = (tag: 1 | 2): Values => ({
    "task.container.image": `tsswarm/demo:${tag}`,
    "task.container.imageDigest": digests[tag],
  });
  return [
    { path: "task.container.pinsLater", value: true, with: { "task.container.image": "docker.io/tsswarm/demo:1" } },
    { path: "task.container.image", value: "tsswarm/demo:2" },
    { path: "task.container.imageDigest", value: digests[2], with: { "task.placement.imagePlatforms.0": platform } },
    // These change only with the image.
    { path: "task.container.localImage.node", value: "m1", with: image(1) },
    { path: "task.container.localImage.createdAtMs", value: 1_000, with: image(2) },
    { path: offered("os"), value: "linux", with: { [offered("architecture")]: "s390x" } },
    { path: offered("architecture"), value: "riscv64" },
    ...each("task.container.", {
      command: ["/bin/sh", "-c"],
      args: [`true; ${SERVE}`],
      hostname: "web-{{.Task.Slot}}",
      env: ["PORT=80", "MODE=test"],
      dir: "/tmp",
      user: "nobody",
      groups: ["root"],
      tty: true,
      readOnly: true,
      stopSignal: "TERM",
      stopGraceMs: 5_000,
      hosts: ["127.0.0.2 peer"],
      dnsServers: ["127.0.0.2"],
      dnsSearch: ["example.test"],
      dnsOptions: ["ndots:2"],
      capabilityAdd: ["CAP_SYS_NICE"],
      capabilityDrop: ["CAP_NET_RAW"],
      sysctls: { "net.core.somaxconn": "512" },
      labels: { role: "server" },
      noNewPrivileges: true,
      init: true,
      allowMetadata: true,
      shmBytes: 134_217_728,
      devices: ["/dev/zero:/dev/other:r"],
      oomScoreAdj: 100,
      logDriver: "local",
      logOptions: { "max-file": "2" },
    }),
    {
      path: "task.container.logConfig.driver",
      value: "journald",
      with: { "task.container.logDriver": "", "task.container.logOptions": {} },
    },
    { path: "task.container.logConfig.options", value: { tag: "web" } },
    // The next change undoes each of these two, so that later versions are isolated from the host again.
    { path: "task.container.pidMode", value: NamespaceMode.HOST },
    { path: "task.container.privileged", value: true, with: { "task.container.pidMode": NamespaceMode.PRIVATE } },
    { path: "task.container.ipcMode", value: NamespaceMode.NONE, with: { "task.container.privileged": false } },
    { path: "task.container.seccomp", value: "unconfined" },
    { path: "task.container.apparmor", value: "unconfined" },
    { path: "task.container.usernsMode", value: "private" },
    { path: "task.container.ulimits.0.name", value: "core" },
    ...each("task.container.ulimits.0.", { hard: 2_048, soft: 1_024 }),
    ...each("task.container.healthcheck.", {
      test: ["CMD", "sh", "-c", CHECK],
      intervalMs: 400,
      timeoutMs: 20_000,
      retries: 90,
      startIntervalMs: 200,
      startPeriodMs: 30_000,
    }),
  ];
}

function fileChanges({ fileIds }: LabFacts): readonly Change[] {
  return (["secrets", "configs"] as const).flatMap((kind) => {
    const at = `task.container.${kind}.0.`;
    const next = `task.container.${kind}.1.`;
    return [
      { path: `${at}name`, value: "first" },
      { path: `${at}id`, value: fileIds[kind], with: { [`${at}name`]: "second" } },
      ...each(at, { version: 1, target: `/etc/${kind}`, uid: "65534", gid: "65534", mode: 0o440 }),
      ...each(`${at}access.`, { privateMode: 0o600, sourceUid: 1, sourceGid: 1 }),
      ...each(`${at}access.`, { setsUid: true, setsGid: true, setsMode: true }),
      { path: `${next}env`, value: "PASSWORD", with: { [`${next}name`]: "first" }, isRefused: kind === "configs" },
    ];
  });
}

function mountChanges({ digests, directory }: LabFacts): readonly Change[] {
  const image = "task.container.mounts.3.";
  const [tmpfs, bind, volume] = [0, 1, 2].map((index) => `task.container.mounts.${index}.`) as [string, string, string];
  return [
    { path: `${tmpfs}type`, value: Mount_Type.TMPFS, with: { [`${tmpfs}target`]: "/cache" } },
    ...each(tmpfs, { target: "/scratch", tmpfsSizeBytes: MIB, tmpfsMode: 0o700, tmpfsOptions: ["exec"] }),
    { path: `${bind}source`, value: directory, with: { [`${bind}target`]: "/host" } },
    ...each(bind, { readOnly: true, bindPropagation: "private", bindCreateSrc: true, bindNonRecursive: true }),
    ...each(bind, { bindReadOnlyNonRecursive: true, bindMapped: true }),
    { path: `${volume}type`, value: Mount_Type.VOLUME, with: { [`${volume}target`]: "/data" } },
    ...each(volume, {
      volumeNoCopy: true,
      volumeLabels: { use: "test" },
      volumeDriver: "local",
      volumeStack: "shop",
      volumeShared: true,
    }),
    {
      path: `${volume}volumeOptions`,
      value: { type: "none", o: "bind", device: directory },
      // A mount that is confined to a stack cannot have driver options.
      with: { [`${volume}source`]: "shared", [`${volume}volumeStack`]: undefined },
    },
    { path: `${volume}volumeSubpath`, value: "sub" },
    {
      path: `${image}image.digest`,
      value: digests[1],
      with: { [`${image}type`]: Mount_Type.IMAGE, [`${image}source`]: "tsswarm/demo:1", [`${image}target`]: "/tools" },
    },
    ...each(`${image}image.`, { subpath: "bin", "local.node": "m1", "local.createdAtMs": 1 }),
  ];
}

function resourceChanges(): readonly Change[] {
  const generic = "task.reservations.generic.0.";
  return [
    ...each("task.limits.", { nanoCpus: 1e9, memoryBytes: 128 * MIB, pids: 200 }),
    ...each("task.limits.", { memorySwapBytes: 128 * MIB, memorySwappiness: 0 }),
    { path: "task.limits.inheritsPids", value: true, with: { "task.limits.pids": -1 } },
    ...each("task.reservations.", { nanoCpus: 1e7, memoryBytes: 8 * MIB }),
    { path: `${generic}kind`, value: "gpu", with: { [`${generic}count`]: 1 } },
    { path: `${generic}count`, value: 2 },
    // These have no effect.
    ...each("task.", { "reservations.pids": 1, "limits.generic.0.kind": "gpu", "limits.generic.0.names": ["a"] }),
    { path: "task.reservations.inheritsPids", value: true },
    { path: "task.limits.generic.0.count", value: 1, with: { "task.limits.generic.0.names": [] } },
    ...each("task.networks.0.", { driverOptions: { color: "red" } }),
  ];
}

function placementChanges({ platform }: LabFacts): readonly Change[] {
  return [
    { path: "task.placement.constraints", value: ["node.hostname!=w1"] },
    ...each("task.placement.", {
      constraints: [],
      maxReplicasPerNode: 4,
      "preferences.0.spread": "node.labels.zone",
      "platforms.0.os": platform.os,
      "platforms.0.architecture": platform.architecture,
      strategy: Placement_Strategy.BINPACK,
      affinities: ["service!=client-front-back"],
    }),
    ...each("task.placement.", { strategy: Placement_Strategy.SPREAD, affinities: [] }),
  ];
}

function policyChanges(): readonly Change[] {
  const rules = { delayMs: 100, monitorMs: 100, maxFailureRatio: 0.1, progressDeadlineMs: 100_000 };
  const updates = [
    ...each("update.", { ...rules, failureAction: UpdateConfig_FailureAction.CONTINUE, parallelism: 0 }),
    ...each("update.", { failureAction: UpdateConfig_FailureAction.PAUSE, parallelism: 1, order: STOP_FIRST }),
    ...each("update.", { order: START_FIRST }),
  ];
  return [
    ...each("task.restart.", { condition: RestartPolicy_Condition.ON_FAILURE, delayMs: 100, maxAttempts: 9 }),
    ...each("task.restart.", { windowMs: 60_000, maxDelayMs: 1_000 }),
    // These take effect only in an update, so each comes with one.
    ...updates.map((change, index) => ({ ...change, with: { "task.forceUpdate": index + 2 } })),
    ...each("rollback.", { ...rules, failureAction: UpdateConfig_FailureAction.CONTINUE }),
    ...each("rollback.", { parallelism: 2, order: STOP_FIRST }),
    ...each("onDisconnect.", { action: DisconnectPolicy_Action.KEEP }),
    ...each("onDisconnect.", { action: DisconnectPolicy_Action.REPLACE, replaceAfterMs: 60_000 }),
    ...each("rebalance.", { automatic: true, movesPerMinute: 60 }),
    ...each("rebalance.", { automatic: false }),
    ...each("failover.", { maxLossMs: 30_000 }),
    ...each("scrub.", { command: ["true"], timeoutMs: 60_000 }),
  ];
}

function refusedChanges(): readonly Change[] {
  const modes = { global: {}, replicatedJob: { totalCompletions: 1 }, globalJob: {} };
  const changes = [
    ...Object.entries(modes).map(([$case, value]) => ({ path: "mode", value: { $case, value } })),
    ...each("", { name: "shop" }),
    // A service with two replicas can have no schedule. test/volumes/backup.test.ts changes one that can.
    { path: "backups.schedules", value: [{ volume: "shared", cron: "@daily" }] },
    ...each("task.reservations.", { memorySwapBytes: -1, memorySwappiness: 1 }),
    // Nor can it be a sidecar.
    ...each("task.", { "placement.follows": ["web"], networkOf: { service: "web" }, oneOff: { serviceName: "web" } }),
    // The reservation already has a count.
    ...each("task.reservations.", { "generic.0.names": ["a"] }),
  ];
  return changes.map((change) => ({ ...change, isRefused: true }));
}

function networkChanges(): readonly Change[] {
  const [first, second] = ["endpoint.ports.0.", "endpoint.ports.1."];
  const byName = [
    { path: "endpoint.ports", value: [] },
    { path: "endpoint.mode", value: EndpointSpec_Mode.DNSRR },
    { path: "task.networks.0.target", value: "front" },
    { path: "endpoint.mode", value: EndpointSpec_Mode.VIP },
  ];
  return [
    { path: `${first}targetPort`, value: 81, with: { "task.container.env": ["PORT=81"] } },
    { path: `${first}name`, value: "http" },
    ...each(first, { keptOpen: true, behindFirewall: true }),
    ...each("endpoint.", { bypassFirewall: false }),
    // The clients of a port lose it when its number, protocol or mode changes. Those of the service's other ports must not notice.
    { path: `${second}publishedPort`, value: 8_081, with: { [`${second}targetPort`]: NAME_PORT } },
    ...each(second, { publishedPort: 0, protocol: PortConfig_Protocol.UDP, publishMode: PortConfig_PublishMode.HOST }),
    ...each(second, { publishMode: PortConfig_PublishMode.INGRESS }),
    ...each("task.networks.", { "0.aliases": ["www"], "1.target": "back" }),
    { path: "task.networks", value: [{ target: "front" }] },
    ...each("task.networks.0.", { target: "back", addresses: ["10.31.0.200", "10.31.0.201"] }),
    ...each("task.networks.0.", { addresses: [] }),
    // A service in dnsrr mode has no ingress port.
    ...byName.map((change) => ({ ...change, isUnpublished: true })),
  ];
}

/** What `tsswarm up` sets. These come last, because an update that omits them keeps them. */
function composeChanges({ filesDigest: digest }: LabFacts): readonly Change[] {
  const [bound, data] = ["task.container.mounts.4", "task.container.mounts.5"];
  const image = { digest, subpath: FILES_ENTRY, files: { path: "./conf", stack: "shop" } };
  const files = { path: "./site", content: "edited", sizeBytes: 1, replacedAtMs: 1 };
  const volume = {
    type: Mount_Type.VOLUME,
    source: "filled",
    target: "/filled",
    volumeShared: true,
    volumeSeed: image,
  };
  const port = { targetPort: 80, publishMode: PortConfig_PublishMode.HOST };
  return [
    ...each("task.", { "discovery.links": { site: "web" }, composeLifecycle: true, volumeRenewal: "past" }),
    ...each("task.", { "discovery.containerName": "site", "placement.beside": "web" }),
    { path: "endpoint.ports.0.hostIp", value: "127.0.0.1", with: { "endpoint.ports.0": port } },
    {
      path: `${bound}.image.files.stack`,
      value: "shop",
      with: { [bound]: { type: Mount_Type.IMAGE, source: "./conf", target: "/conf", image } },
    },
    ...each(`${bound}.image.files.`, files),
    // A writable private copy would change the order of every later update.
    { path: `${bound}.image.files.privateCopy`, value: true, with: { [`${bound}.readOnly`]: true } },
    { path: `${data}.volumeSeed.subpath`, value: FILES_ENTRY, with: { [data]: { ...volume, volumeSingleCopy: true } } },
    { path: `${data}.volumeCreateSubpath`, value: true, with: { [`${data}.volumeSubpath`]: "new" } },
    // The volume exists, so its seed is no longer read.
    ...each(`${data}.volumeSeed.`, { digest: `sha256:${"1".repeat(64)}`, "local.node": "m1", "local.createdAtMs": 1 }),
    ...each(`${data}.volumeSeed.files.`, { ...files, privateCopy: true, stack: "other" }),
    { path: `${data}.keptPaths.subpaths`, value: ["db"] },
    { path: `${data}.filesChange.atMs`, value: 1, with: { [`${data}.volumeSeed`]: image } },
    { path: `${data}.filesChange.untouched`, value: ["other"] },
    { path: `${data}.filesChange.replaces`, value: true },
    { path: `${data}.filesChange.replaced.subpaths`, value: ["db"] },
    { path: `${data}.filesChange.restoresExcept.subpaths`, value: ["db"] },
    { path: `${data}.volumeSingleCopy`, value: false, with: { [`${data}.volumeSeed`]: image } },
    { path: `${data}.volumePerNode`, value: true },
    { path: `${data}.sharedStorage`, value: true },
    { path: `${data}.volumeStaysPlain`, value: true },
  ].map((change) => ({ ...change, isUnpublished: true }));
}
