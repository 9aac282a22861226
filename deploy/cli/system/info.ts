// `tsswarm info`: shows this node and its cluster membership.

import type { Command } from "commander";
import { isObject } from "../../../proto/base/json.ts";
import { printBytes, printCpus } from "../../../proto/base/units.ts";
import { type InfoResponse, InfoResponse_LocalNodeState } from "../../../proto/gen/local.ts";
import type { ClusterSpec } from "../../../proto/gen/specs.ts";
import { driverStatus, hostInfoJson, localNodeState, membershipJson } from "../../docker/json/info.ts";
import { type Context, inform, print } from "../context.ts";
import { type Section, pretty } from "../../client/describe/pretty.ts";
import { compileTemplate } from "../../../proto/base/template.ts";
import { redisJson, redisSection } from "./redis.ts";
import { reachJson, reachSection } from "../history/coverage.ts";
import { managersSections, settingsJson, settingsSections } from "./settings.ts";
import { optionalCluster } from "../../client/queries/cluster-settings.ts";

export function addInfo(command: Command, context: Context): void {
  command
    .option("-f, --format <string>", "Format output using a Go template, or 'json'")
    .action(async (options: { format?: string }) => {
      const { format } = options;
      const [local, system] = [await context.local(), await context.system()];
      const [info, docker] = await Promise.all([
        local.info({}, { signal: context.signal }),
        format === undefined ? {} : system.dockerInfo(),
      ]);
      const cluster = info.isManager ? await optionalCluster(context) : undefined;
      const settings =
        cluster?.spec === undefined
          ? []
          : [...settingsSections(cluster.spec), ...managersSections(cluster, context.clock.now())];
      const json = (): object => infoJson(info, docker, cluster?.spec);
      if (format === undefined) print(context, pretty(sections(info, settings)));
      else print(context, format === "json" ? JSON.stringify(json()) : compileTemplate(format)(json()), format);
      if (info.error !== "") inform(context, `ERROR: ${info.error}`);
    });
}

/** The daemon's Docker info, with tsswarm's own keys. Where both have a key, tsswarm's value applies. */
function infoJson(info: InfoResponse, docker: object, settings: ClusterSpec | undefined): object {
  return merged(
    { ...hostInfoJson(info), ContainersRunning: info.containersRunning, ...docker },
    {
      RootDir: info.stateDir,
      Swarm: {
        ...membershipJson(info),
        RemoteManagers: info.managers.map((Addr) => ({
          NodeID: info.managerList.find(({ addr }) => addr === Addr)?.nodeId ?? "",
          Addr,
        })),
        Nodes: info.nodeCount,
        Managers: info.managerCount,
        Raft: info.managerList.map((manager) => ({
          NodeID: manager.nodeId,
          Addr: manager.addr,
          Leader: manager.leader,
          Reachability: manager.reachable ? "reachable" : "unreachable",
          Voter: !manager.learner,
          Version: manager.version,
        })),
        ...(info.redis === undefined ? {} : { Redis: redisJson(info.redis) }),
        ...(info.history && { History: reachJson(info.history) }),
        Cluster: { ID: info.clusterId, ...(settings === undefined ? {} : { Spec: settingsJson(settings) }) },
      },
    },
  );
}

/** Merges objects key by key. Any other value of `over` replaces that of `base`. */
function merged(base: object, over: object): object {
  const result: Record<string, unknown> = { ...base };
  for (const [key, value] of Object.entries(over)) {
    const old = result[key];
    result[key] = isObject(old) && isObject(value) ? merged(old, value) : value;
  }
  return result;
}

function sections(info: InfoResponse, settings: readonly Section[]): readonly Section[] {
  const { description } = info;
  const cluster: readonly Section[] =
    info.state === InfoResponse_LocalNodeState.INACTIVE
      ? [["Swarm", "inactive"]]
      : [
          ["Swarm", localNodeState(info)],
          [
            "Cluster",
            [
              ["NodeID", info.nodeId],
              ["Is Manager", String(info.isManager)],
              ["ClusterID", info.clusterId],
              ["Managers", info.managerCount === 0 ? "" : String(info.managerCount)],
              ["Nodes", info.nodeCount === 0 ? "" : String(info.nodeCount)],
              ...settings,
              ["Redis", info.redis === undefined ? "" : redisSection(info.redis)],
              ["Node Address", info.advertiseAddr],
              ["Raft", raftSection(info)],
              ["History", info.history === undefined ? "" : reachSection(info.history)],
              ["Manager Addresses", info.managers],
            ],
          ],
        ];
  return [
    ["Server Version", info.version],
    ["Containers running", String(info.containersRunning)],
    ["Images", String(info.images)],
    ["Storage Driver", info.storage?.driver ?? ""],
    ["Storage", driverStatus(info)],
    ["Cgroup Version", info.cgroupVersion],
    ...cluster,
    ["Kernel Version", description?.kernelVersion ?? ""],
    ["OSType", description?.platform?.os ?? ""],
    ["Architecture", description?.platform?.architecture ?? ""],
    ["CPUs", printCpus(description?.resources?.nanoCpus ?? 0)],
    ["Total Memory", printBytes(description?.resources?.memoryBytes ?? 0)],
    ["Name", description?.hostname ?? ""],
    ["Root Dir", info.stateDir],
    ["Default Address Pools", info.defaultAddressPools.map(({ base, size }) => `Base: ${base}, Size: ${size}`)],
  ];
}

/** Shows this manager's Raft role and how many voters are reachable. Empty on workers. */
function raftSection({ managerList, nodeId }: InfoResponse): string | readonly Section[] {
  const voters = managerList.filter((manager) => !manager.learner);
  if (voters.length === 0) return "";
  const leader = voters.find((manager) => manager.leader);
  const reachable = voters.filter((manager) => manager.reachable).length;
  return [
    ["Role", leader?.nodeId === nodeId ? "leader" : "follower"],
    ["Leader", leader?.addr ?? "none"],
    ["Reachable", `${reachable} of ${voters.length}`],
    [
      "Versions",
      [...new Set(managerList.map((manager) => manager.version))]
        .filter((version) => version !== "")
        .sort()
        .join(", "),
    ],
  ];
}
