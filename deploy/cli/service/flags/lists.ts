// The repeatable flags whose items need their own parsing or matching: variables, mounts, ports, ulimits and hosts.

import { invalid } from "../../../../proto/base/errors.ts";
import { CONTAINER } from "../../../../proto/fields/container.ts";
import type { Mount, PortConfig, Ulimit } from "../../../../proto/gen/specs.ts";
import { protocolName, addressPrefix } from "../../../../proto/model/network/port.ts";
import { parseUlimit } from "../../../../proto/model/task/ulimit.ts";
import { envOf } from "../../options.ts";
import type { ListFlag } from "./types.ts";
import { parseMount } from "./parse-mount.ts";
import { parsePublish, parseTarget } from "./parse-port.ts";
import { declaredMounts } from "../../../../proto/model/volume/anonymous.ts";

export const ENV: ListFlag<string> = {
  name: "env",
  short: "-e",
  help: "Set environment variables",
  one: "an environment variable",
  parse: (text, shell) => envOf([text], shell),
  get: (spec) => spec.task.container.env,
  set: (spec, env) => CONTAINER.set(spec, { env }),
  key: (text) => text.split("=", 1)[0] ?? "",
};

export const MOUNTS: ListFlag<Mount> = {
  name: "mount",
  type: "mount",
  help: "Attach a filesystem mount to the service",
  one: "a mount",
  removedBy: "its target path",
  parse: (text) => [parseMount(text)],
  get: (spec) => declaredMounts(spec.task.container.mounts),
  set: (spec, mounts) => CONTAINER.set(spec, { mounts }),
  key: (mount) => mount.target,
};

export const PORTS: ListFlag<PortConfig> = {
  name: "publish",
  type: "port",
  short: "-p",
  help: "Publish a port on every node, or only on nodes that run a task (mode=host)",
  one: "a published port",
  removedBy: "its target port, or by its published port if no target port matches",
  parse: parsePublish,
  get: (spec) => spec.endpoint.ports,
  set: (spec, ports) => ({ ...spec, endpoint: { ...spec.endpoint, ports } }),
  key: (port) =>
    `${addressPrefix(port)}${port.publishedPort}:${port.targetPort}/${protocolName(port.protocol)}/${port.publishMode}`,
  // Matches the target port, whatever the published port is, as in Docker.
  select: (ports, text) => {
    const at = (key: "targetPort" | "publishedPort"): readonly PortConfig[] =>
      ports.filter((port) => parseTarget(text) === `${port[key]}/${protocolName(port.protocol)}`);
    const targets = at("targetPort");
    return targets.length > 0 ? targets : at("publishedPort");
  },
  checkRemoval: (text) => void parseTarget(text),
};

export const ULIMITS: ListFlag<Ulimit> = {
  name: "ulimit",
  type: "ulimit",
  help: "Ulimit options",
  one: "a ulimit option",
  parse: (text) => [parseUlimit(text)],
  get: (spec) => spec.task.container.ulimits,
  set: (spec, ulimits) => CONTAINER.set(spec, { ulimits }),
  key: (limit) => limit.name,
};

export const HOSTS: ListFlag<string> = {
  name: "host",
  help: "Set one or more custom host-to-IP mappings (host:ip)",
  one: "a custom host-to-IP mapping (host:ip)",
  parse: parseHost,
  get: (spec) => spec.task.container.hosts,
  set: (spec, hosts) => CONTAINER.set(spec, { hosts }),
  key: (line) => line,
  // A name alone removes all its addresses.
  matches: (item, text) => (text.includes(":") ? item === parseHost(text)[0] : item.endsWith(` ${text}`)),
};

/** Converts Docker's "name:ip" to the stored form, "ip name", as in /etc/hosts. */
function parseHost(text: string): readonly string[] {
  const match = /^([^:=]+)[:=](.+)$/.exec(text);
  if (match === null) throw invalid(`bad format for --host: "${text}": it must be HOST:IP`);
  return [`${(match[2] ?? "").replace(/^\[|\]$/g, "")} ${match[1] ?? ""}`];
}
