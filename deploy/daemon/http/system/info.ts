// GET /info: the host, the container features that it supports, and its swarm membership.

import { uniqueNameOf } from "../../../../agent/index.ts";
import { createHash } from "node:crypto";
import { readFile, readdir } from "node:fs/promises";
import { machine as architecture } from "node:os";
import { asWarning, labeled } from "../../../../proto/base/warning.ts";
import type { RegistryClientOptions } from "../../../../agent/index.ts";
import type { InfoResponse } from "../../../../proto/gen/local.ts";
import { LOG_DRIVERS } from "../../../../proto/model/task/log-driver.ts";
import { limitedUser } from "../../../../proto/model/users/permissions.ts";
import { listOrNull } from "../../../docker/json/container/host-config.ts";
import { RUNTIME } from "../../../docker/json/container/unsupported.ts";
import { driverStatus, hostInfoJson } from "../../../docker/json/info.ts";
import { type JsonObject, isoTime } from "../../../docker/json/value.ts";
import { genericJson } from "../../../docker/json/spec.ts";
import { callerScope } from "../../access/view/scope.ts";
import { json } from "../server/response.ts";
import type { CheckedRoute } from "../route.ts";
import { knowsApi52 } from "../server/versions.ts";
import { swarmInfo } from "./swarm-info.ts";
import { ENGINE_VERSION } from "./version.ts";

const NO_COMMIT = { ID: "", Expected: "" };

/** Values that are the same on every node. */
const BUILT_IN = {
  ServerVersion: ENGINE_VERSION,
  Plugins: {
    Volume: ["local"],
    Network: ["bridge", "host", "macvlan", "null", "overlay"],
    Authorization: null,
    Log: LOG_DRIVERS,
  },
  LoggingDriver: "json-file",
  CgroupDriver: "cgroupfs",
  IndexServerAddress: "https://index.docker.io/v1/",
  ExperimentalBuild: false,
  Runtimes: { [RUNTIME]: { path: "tsswarm-shim" } },
  DefaultRuntime: RUNTIME,
  LiveRestoreEnabled: true,
  Isolation: "",
  InitBinary: "tsswarm-init",
  ContainerdCommit: NO_COMMIT,
  RuncCommit: NO_COMMIT,
  InitCommit: NO_COMMIT,
  NGoroutines: 0,
};

export const info: CheckedRoute<"GET /info"> = async (request, backend) => {
  const { clock, local, components, options } = backend;
  const node = await local.info({}, request);
  const scope = callerScope(request, backend);
  const states = components.engine
    .list()
    .map((container) => container.view())
    .filter((view) => scope === undefined || (view.owner === "task" && scope.seesTask(uniqueNameOf(view))))
    .map(({ state }) => state.status);
  const { running = [], paused = [] } = Object.groupBy(states, (status) => status);
  const devices = await components.cdiDevices();
  const warnings = [
    node.description?.diskNearlyFull === true
      ? asWarning("node-trouble", `the disk of ${node.stateDir} is nearly full`)
      : undefined,
    components.memoryWarning,
  ];
  return json({
    ...hostInfoJson(node),
    ...(await hostDetailsJson(node)),
    Containers: states.length,
    ContainersRunning: running.length,
    ContainersPaused: paused.length,
    ContainersStopped: states.length - running.length - paused.length,
    ...BUILT_IN,
    Driver: components.storage.name,
    DriverStatus: driverStatus(node),
    ...(!knowsApi52(request) && { KernelMemoryTCP: false }),
    Plugins: {
      ...BUILT_IN.Plugins,
      Volume: [...BUILT_IN.Plugins.Volume, ...((await components.volumes.plugins?.drivers()) ?? [])],
    },
    SecurityOptions: [
      ...((await components.apparmor.areConfined()) ? ["name=apparmor"] : []),
      "name=seccomp,profile=builtin",
      "name=cgroupns",
      ...(options.usernsRemap === undefined ? [] : ["name=userns"]),
    ],
    ...(await limitsJson(node)),
    // The addresses of mirrors and proxies can hold credentials.
    ...(limitedUser(request) === undefined && registriesJson(components.registries.options)),
    Debug: options.logLevel === "debug",
    NEventsListener: components.engine.events.listeners,
    SystemTime: isoTime(clock.now()),
    Labels: Object.entries(options.labels).map((label) => label.join("=")),
    GenericResources: listOrNull(genericJson(options.genericResources)),
    CDISpecDirs: options.cdiSpecDirs,
    ...(devices.length === 0 ? {} : { DiscoveredDevices: devices.map((ID) => ({ Source: "cdi", ID })) }),
    Swarm: await swarmInfo(node, backend, request),
    Warnings: listOrNull(warnings.filter((text) => text !== undefined).map((text) => labeled(text))),
  });
};

async function hostDetailsJson({ description, stateDir }: InfoResponse): Promise<JsonObject> {
  const { hostname = "" } = description ?? {};
  const release = await textOf("/etc/os-release");
  const released = (key: string): string => new RegExp(`^${key}="?([^"\n]*)`, "m").exec(release)?.[1] ?? "";
  const digest = createHash("sha256").update([await textOf("/etc/machine-id"), hostname, stateDir].join("\n"));
  return {
    ID: digest.digest("hex").replace(/^(.{8})(.{4})(.{4})(.{4})(.{12}).*/, "$1-$2-$3-$4-$5"),
    OperatingSystem: released("PRETTY_NAME") || "Linux",
    OSVersion: released("VERSION_ID"),
    Architecture: architecture(),
    IPv4Forwarding: (await textOf("/proc/sys/net/ipv4/ip_forward")).trim() === "1",
    NFd: (await readdir("/proc/self/fd")).length,
  };
}

/** Reports which limits the kernel's cgroup controllers support. */
async function limitsJson({ cgroupVersion }: InfoResponse): Promise<JsonObject> {
  const isUnified = cgroupVersion === "v2";
  const names = (await textOf(isUnified ? "/sys/fs/cgroup/cgroup.controllers" : "/proc/self/cgroup")).split(/[\s:,]/);
  return {
    CgroupVersion: isUnified ? "2" : "1",
    MemoryLimit: names.includes("memory"),
    SwapLimit: names.includes("memory"),
    OomKillDisable: names.includes("memory") && !isUnified,
    CpuCfsPeriod: names.includes("cpu"),
    CpuCfsQuota: names.includes("cpu"),
    CPUShares: names.includes("cpu"),
    CPUSet: names.includes("cpuset"),
    PidsLimit: names.includes("pids"),
  };
}

function registriesJson({ settings, environment }: RegistryClientOptions): JsonObject {
  const { mirrors, insecure } = settings;
  const { ranges = [], hosts = [] } = Object.groupBy(insecure, (text) => (text.includes("/") ? "ranges" : "hosts"));
  const indexes = [
    { Name: "docker.io", Mirrors: mirrors, Secure: true, Official: true },
    ...hosts.map((host) => ({ Name: host, Mirrors: [], Secure: false, Official: false })),
  ];
  const withoutLogin = (name: string): string =>
    (environment[name] ?? environment[name.toLowerCase()] ?? "").replace(/^(\w+:\/\/)?.*@/s, "$1xxxxx:xxxxx@");
  return {
    RegistryConfig: {
      IndexConfigs: Object.fromEntries(indexes.map((index) => [index.Name, index])),
      InsecureRegistryCIDRs: ["::1/128", "127.0.0.0/8", ...ranges],
      Mirrors: mirrors,
    },
    HttpProxy: withoutLogin("HTTP_PROXY"),
    HttpsProxy: withoutLogin("HTTPS_PROXY"),
    NoProxy: withoutLogin("NO_PROXY"),
  };
}

/** Returns an empty string if the file cannot be read. */
function textOf(path: string): Promise<string> {
  return readFile(path, "utf8").catch(() => "");
}
