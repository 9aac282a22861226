// Converts a service to a container spec. Lists are ordered as by `docker stack deploy`, so that switching between the
// two commands restarts no tasks.

import { capabilityName } from "../../../../proto/base/capabilities.ts";
import { CONTAINER } from "../../../../proto/fields/container.ts";
import { HEALTH } from "../../../../proto/fields/health.ts";
import type { ContainerSpec, HealthConfig } from "../../../../proto/gen/specs.ts";
import { familiarReference, parseImageReference } from "../../../../proto/model/image/reference.ts";
import type { LogFields } from "../../../../proto/model/task/log-driver.ts";
import { serviceLogConfig } from "../../../../proto/model/task/log-warnings.ts";
import { locationOf, errorAt, sortedBy, withErrorContext } from "../location.ts";
import type { Service } from "../types.ts";
import { messageOf } from "./field-values.ts";
import { fileReferences } from "./files.ts";
import { mountsOf } from "./mounts.ts";
import { privilegesOf } from "./privileges.ts";
import { type StackScope, stackLabels } from "./scope.ts";
import { hasNoNewPrivileges } from "./unsupported.ts";

export function containerOf(key: string, service: Service, scope: StackScope): ContainerSpec {
  const variables = Object.entries(service.environment ?? {});
  return messageOf(CONTAINER, service, {
    image: imageOf(key, service),
    ...commandOf(service, scope),
    env: variables.map(([name, value]) => (value === null ? name : `${name}=${value}`)).sort(),
    labels: stackLabels(scope, service.labels),
    noNewPrivileges: hasNoNewPrivileges(service),
    ...privilegesOf(service, scope),
    ...capabilitiesOf(service),
    mounts: mountsOf(service, scope),
    secrets: fileReferences("secret", service, scope),
    configs: fileReferences("config", service, scope),
    hosts: (service.extra_hosts ?? []).map((entry) => entry.replace(/^([^:]*):(.*)$/s, "$2 $1")),
    ulimits: sortedBy(Object.entries(service.ulimits ?? {}), ([name]) => name).map(([name, limit]) =>
      typeof limit === "number"
        ? { name, soft: limit, hard: limit }
        : { name, soft: limit.soft ?? 0, hard: limit.hard ?? 0 },
    ),
    healthcheck: healthOf(service),
    ...loggingOf(service, scope),
  });
}

/** The familiar form that the Docker CLI sends: "nginx:latest" for "docker.io/library/nginx". */
export function imageOf(key: string, service: Service): string {
  const { image = "" } = service;
  return withErrorContext(locationOf(service, "image"), `invalid image reference for service ${key}`, () => {
    if (image === "")
      throw errorAt(
        undefined,
        `no image specified${service.build === undefined ? "" : ": set one, or deploy with --build"}`,
      );
    return familiarReference(parseImageReference(image));
  });
}

/** An empty entrypoint clears the image's, so the command runs directly. `docker stack` does this only for [""]. */
function commandOf(service: Service, { reading, notes }: StackScope): Pick<ContainerSpec, "command" | "args"> {
  const { entrypoint } = service;
  const args = service.command ?? [];
  const isEmptied = entrypoint?.join("") === "" && (entrypoint.length > 0 || reading.dialect === "compose");
  // dockerd, too, runs the image's command for an empty one, although the Compose specification says otherwise.
  if (service.command?.length === 0 && (entrypoint ?? []).length === 0 && !isEmptied)
    notes.add(
      locationOf(service, "command"),
      "an empty command is ignored: set entrypoint to drop the image's command",
    );
  if (!isEmptied) return { command: entrypoint ?? [], args };
  if (args.length === 0)
    notes.add(locationOf(service, "entrypoint"), "an empty entrypoint is ignored without a command");
  return { command: args, args: [] };
}

/** A capability that is both added and dropped is added. */
function capabilitiesOf(service: Service): Pick<ContainerSpec, "capabilityAdd" | "capabilityDrop"> {
  const names = (key: "cap_add" | "cap_drop"): readonly string[] => {
    const all = (service[key] ?? []).map((written) => {
      const name = capabilityName(written.trim());
      if (name === null) throw errorAt(locationOf(service, key), `${key}: unknown capability "${written}"`);
      return name;
    });
    return all.includes("ALL") ? ["ALL"] : [...new Set(all)].sort().map((name) => `CAP_${name}`);
  };
  const capabilityAdd = names("cap_add");
  return { capabilityAdd, capabilityDrop: names("cap_drop").filter((name) => !capabilityAdd.includes(name)) };
}

function healthOf(service: Service): HealthConfig | undefined {
  if (service.healthcheck === undefined) return undefined;
  return service.healthcheck.disable === true ? { ...HEALTH.empty, test: ["NONE"] } : messageOf(HEALTH, service, {});
}

function loggingOf({ logging = {} }: Service, { notes }: StackScope): LogFields {
  const { driver = "", options = {} } = logging;
  const { config, ignored } = serviceLogConfig({ logDriver: driver, logOptions: options });
  for (const { option, warning } of ignored)
    notes.add(option === undefined ? locationOf(logging, "driver") : locationOf(options, option), warning);
  return config;
}
