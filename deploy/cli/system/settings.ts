// Formats the cluster's settings for `tsswarm info` on managers. It uses Docker's labels where they exist, and defaults
// for unset values.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { NS_PER_MS, printBytes, printDuration } from "../../../proto/base/units.ts";
import type { Cluster } from "../../../proto/gen/objects.ts";
import type { AcmeConfig, RouterConfig } from "../../../proto/gen/route-specs.ts";
import type { ClusterSpec } from "../../../proto/gen/specs.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { replaceAfterMsOf } from "../../../proto/model/manager-policy.ts";
import { tunnelPortOf } from "../../../proto/model/network/encryption.ts";
import { effectivePools } from "../../../proto/model/network/pools.ts";
import { directoryUrl } from "../../../proto/model/routes/certificates.ts";
import { routerPorts } from "../../../proto/model/routes/defaults.ts";
import { redirectsOf } from "../../../proto/model/routes/routes.ts";
import { printRoute } from "../../../proto/model/routes/text.ts";
import { volumePolicyOf } from "../../../proto/model/volume/storage.ts";
import { swarmSettingsJson } from "../../docker/json/swarm/swarm-settings.ts";
import { describeManagers } from "../../client/describe/managers.ts";
import type { Section } from "../../client/describe/pretty.ts";

type Setting =
  | "taskHistoryLimit"
  | "taskHistoryBytes"
  | "taskHistoryAgeMs"
  | "nodePruneAfterMs"
  | "heartbeatPeriodMs"
  | "nodeCertExpiryMs";

function effectiveSettings(spec: ClusterSpec): { readonly [K in Setting]: number } {
  return {
    taskHistoryLimit: spec.taskHistoryLimit ?? DEFAULTS.taskHistoryLimit,
    taskHistoryBytes: spec.taskHistoryBytes ?? DEFAULTS.taskHistoryBytes,
    taskHistoryAgeMs: spec.taskHistoryAgeMs ?? DEFAULTS.taskHistoryAgeMs,
    nodePruneAfterMs: spec.nodePruneAfterMs,
    heartbeatPeriodMs: spec.heartbeatPeriodMs ?? DEFAULTS.heartbeatPeriodMs,
    nodeCertExpiryMs: spec.nodeCertExpiryMs ?? DEFAULTS.nodeCertExpiryMs,
  };
}

export function settingsSections(spec: ClusterSpec): readonly Section[] {
  const settings = effectiveSettings(spec);
  const { nodePruneAfterMs } = settings;
  const pools = effectivePools(spec);
  const { driver = "", options = {} } = spec.defaultLog ?? {};
  const log = [driver, ...Object.entries(options).map((pair) => pair.join("="))].join(" ").trim();
  return [
    ["Default Address Pool", pools.map(({ base }) => base).join(" ")],
    ["SubnetSize", [...new Set(pools.map(({ size }) => size))].join(" ")],
    [
      "Orchestration",
      [
        ["Task History Retention Limit", String(settings.taskHistoryLimit)],
        ["Task History Bytes", printBytes(settings.taskHistoryBytes)],
        ["Task History Age", printDuration(settings.taskHistoryAgeMs)],
        ["Node Prune After", nodePruneAfterMs === 0 ? "never" : printDuration(nodePruneAfterMs)],
        ["On Volume Unavailable", volumePolicyOf({ spec })],
        ["Network Isolation", String(spec.networkIsolation === true)],
        ["Encrypt Data Path", String(spec.encryptDataPath === true)],
        ["Tunnel Port", String(tunnelPortOf(spec))],
        ...(spec.trashPeriodMs === undefined ? [] : [["Trash Period", printDuration(spec.trashPeriodMs)] as const]),
        ...(spec.imageCheck === true ? [["Image Check", "daily"] as const] : []),
        ...(spec.rebootWindow
          ? [["Reboot Window", `${spec.rebootWindow} ${spec.rebootTimeZone ?? "UTC"}`] as const]
          : []),
        ...(log === "" ? [] : [["Default Log Driver", log] as const]),
      ],
    ],
    ["Dispatcher", [["Heartbeat Period", printDuration(settings.heartbeatPeriodMs)]]],
    ["CA Configuration", [["Expiry Duration", printDuration(settings.nodeCertExpiryMs)]]],
    ["Autolock Managers", String(spec.autolock === true)],
    ...routerSections(spec.router),
    ...(spec.acme === undefined ? [] : [acmeSection(spec.acme)]),
  ];
}

/** Docker's cluster spec fields, plus tsswarm's own under Orchestration. */
export function settingsJson(spec: ClusterSpec): Record<string, unknown> {
  const settings = effectiveSettings(spec);
  return {
    Name: spec.name,
    ...swarmSettingsJson(spec),
    Orchestration: {
      TaskHistoryRetentionLimit: settings.taskHistoryLimit,
      TaskHistoryBytes: settings.taskHistoryBytes,
      TaskHistoryAge: settings.taskHistoryAgeMs * NS_PER_MS,
      NodePruneAfter: settings.nodePruneAfterMs * NS_PER_MS,
      OnVolumeUnavailable: volumePolicyOf({ spec }),
      NetworkIsolation: spec.networkIsolation === true,
      EncryptDataPath: spec.encryptDataPath === true,
      ...(spec.rebootWindow && { RebootWindow: spec.rebootWindow, RebootTimeZone: spec.rebootTimeZone ?? "UTC" }),
      TunnelPort: tunnelPortOf(spec),
      ...(spec.trashPeriodMs !== undefined && { TrashPeriod: spec.trashPeriodMs * NS_PER_MS }),
      ...(spec.imageCheck === true && { ImageCheck: true }),
    },
    Dispatcher: { HeartbeatPeriod: settings.heartbeatPeriodMs * NS_PER_MS },
    CAConfig: { NodeCertExpiry: settings.nodeCertExpiryMs * NS_PER_MS },
    ...(spec.managers && {
      ManagerReplacement: {
        Managers: spec.managers.count,
        Constraints: spec.managers.constraints,
        ReplaceAfter: replaceAfterMsOf(spec.managers) * NS_PER_MS,
      },
    }),
    ...routerJson(spec.router),
    ...(spec.acme !== undefined && { ACME: acmeJson(spec.acme) }),
  };
}

export function managersSections(cluster: Cluster, now: UnixMs): readonly Section[] {
  const policy = cluster.spec?.managers;
  if (policy === undefined) return [];
  const lines: readonly Section[] = [
    ["Desired Managers", String(policy.count)],
    ["Constraints", policy.constraints],
    ["Replace After", printDuration(replaceAfterMsOf(policy))],
    ["Status", describeManagers(cluster, now)?.text ?? ""],
  ];
  return [["Manager Replacement", lines]];
}

function acmeSection(acme: AcmeConfig): Section {
  const rows: readonly (readonly [string, string])[] = [
    ["Enabled", String(acme.agreeTos)],
    ["Directory", directoryUrl(acme)],
    ["Email", acme.email],
    ["EAB Key ID", acme.eabKeyId],
    ["DNS Job", acme.dns?.job ?? ""],
    ["DNS Domains", acme.dns?.domains.join(", ") ?? ""],
    ["DNS Resolvers", acme.dns?.resolvers.join(", ") ?? ""],
  ];
  return ["ACME", rows.filter(([, value]) => value !== "")];
}

function acmeJson(acme: AcmeConfig): Record<string, unknown> {
  return {
    Enabled: acme.agreeTos,
    Directory: directoryUrl(acme),
    Email: acme.email,
    EABKeyID: acme.eabKeyId,
    ...(acme.dns && { DNS: { Job: acme.dns.job, Domains: acme.dns.domains, Resolvers: acme.dns.resolvers } }),
  };
}

function routerSections(config: RouterConfig | undefined): readonly Section[] {
  if (config === undefined) return [];
  const { httpPort, httpsPort } = routerPorts(config);
  const lines: readonly Section[] = [
    ["Constraints", config.constraints],
    ["HTTP Port", String(httpPort)],
    ["HTTPS Port", String(httpsPort)],
    ["Trusted Proxies", config.trustedProxies],
    ["PROXY Protocol", String(config.proxyProtocol)],
    ["Access Log", String(config.accessLog)],
    ["Drain Delay", printDuration(config.drainDelayMs)],
    ["Dashboard", config.dashboard?.hosts ?? []],
    ["Redirects", redirectsOf(config).map(printRoute)],
  ];
  return [["Routers", lines]];
}

function routerJson(config: RouterConfig | undefined): Record<string, unknown> {
  if (config === undefined) return {};
  const { httpPort, httpsPort } = routerPorts(config);
  return {
    Routers: {
      Constraints: config.constraints,
      HTTPPort: httpPort,
      HTTPSPort: httpsPort,
      TrustedProxies: config.trustedProxies,
      ProxyProtocol: config.proxyProtocol,
      AccessLog: config.accessLog,
      DrainDelay: config.drainDelayMs * NS_PER_MS,
      Dashboard: config.dashboard?.hosts ?? [],
      ...(config.redirects && { Redirects: redirectsOf(config).map(printRoute) }),
    },
  };
}
