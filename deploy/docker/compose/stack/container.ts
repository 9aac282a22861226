// Converts a service to a container spec. Lists are ordered as by `docker stack deploy`, so that switching between the
// two commands restarts no tasks.

import { capabilityName } from "../../../../proto/base/capabilities.ts";
import { CONTAINER } from "../../../../proto/fields/container.ts";
import { HEALTH } from "../../../../proto/fields/health.ts";
import type { ContainerSpec, HealthConfig } from "../../../../proto/gen/specs.ts";
import { familiarReference, parseImageReference } from "../../../../proto/model/image/reference.ts";
import type { LogFields } from "../../../../proto/model/task/log-driver.ts";
import { healthTestProblem } from "../../../../proto/model/task/health-test.ts";
import { serviceLogConfig } from "../../../../proto/model/task/log-warnings.ts";
import { locationOf, errorAt, sortedBy, withErrorContext } from "../location.ts";
import type { Service } from "../types.ts";
import { messageOf } from "./field-values.ts";
import { fileReferences, variableReferences } from "./files.ts";
import { mountsOf } from "./mounts.ts";
import { privilegesOf } from "./privileges.ts";
import { type StackScope, convertEach, isSet, orDefault, stackLabels } from "./scope.ts";
import { attempt } from "../read-context.ts";
import { escapeTemplate, templateFieldsOf } from "../../../../proto/model/task/template.ts";

export function containerOf(key: string, service: Service, scope: StackScope): ContainerSpec {
  const variables = Object.entries(service.environment ?? {});
  // Under `up`, a missing image is an obstacle already.
  const isReported = scope.reading.obstacles !== undefined && !isSet(service.image);
  const image = isReported ? undefined : attempt(scope.reading, () => imageOf(key, service));
  return messageOf(CONTAINER, service, {
    image: image ?? placeholderImage(scope.stack),
    ...commandOf(service, scope),
    env: variables.map(([name, value]) => (value === null ? name : `${name}=${valueOf(value, scope)}`)).sort(),
    labels: stackLabels(scope, service.labels),
    ...privilegesOf(service, scope),
    ...capabilitiesOf(service, scope),
    mounts: mountsOf(service, scope),
    secrets: [...fileReferences("secret", service, scope), ...variableReferences(service, scope)],
    configs: fileReferences("config", service, scope),
    hosts: (service.extra_hosts ?? []).map((entry) => entry.replace(/^([^:]*):(.*)$/s, "$2 $1")),
    ulimits: sortedBy(Object.entries(service.ulimits ?? {}), ([name]) => name).map(([name, limit]) =>
      typeof limit === "number"
        ? { name, soft: limit, hard: limit }
        : { name, soft: limit.soft ?? 0, hard: limit.hard ?? 0 },
    ),
    healthcheck: orDefault(scope, service, (each) => healthOf(each, scope)),
    ...loggingOf(service, scope),
  });
}

/** Stands in for an image that is an obstacle. It is never looked up. */
export function placeholderImage(stack: string): string {
  return `${stack}-placeholder:invalid`;
}

/** Compose has no templates, so under `up` those that read none of Swarm's fields are the application's own. */
function valueOf(value: string, { reading }: StackScope): string {
  const isOurs = (field: string): boolean => /^(?:Service|Node|Task)\./.test(field);
  return !reading.isUp || templateFieldsOf(value).some(isOurs) ? value : escapeTemplate(value);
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
function commandOf(service: Service, { reading }: StackScope): Pick<ContainerSpec, "command" | "args"> {
  const { entrypoint } = service;
  const args = service.command ?? [];
  const isEmptied = entrypoint?.join("") === "" && (entrypoint.length > 0 || reading.dialect === "compose");
  // dockerd, too, runs the image's command for an empty one, although the Compose specification says otherwise.
  if (service.command?.length === 0 && (entrypoint ?? []).length === 0 && !isEmptied)
    reading.losses.add(locationOf(service, "command"), {
      setting: "command",
      message: "an empty command is ignored: set entrypoint to drop the image's command",
    });
  if (!isEmptied) return { command: entrypoint ?? [], args };
  if (args.length === 0)
    reading.losses.add(locationOf(service, "entrypoint"), {
      setting: "entrypoint",
      message: "an empty entrypoint is ignored without a command",
    });
  return { command: args, args: [] };
}

/** A capability that is both added and dropped is added. */
function capabilitiesOf(service: Service, scope: StackScope): Pick<ContainerSpec, "capabilityAdd" | "capabilityDrop"> {
  const names = (key: "cap_add" | "cap_drop"): readonly string[] => {
    const all = convertEach(scope, service[key] ?? [], (written) => {
      const name = capabilityName(written.trim());
      if (name === null) throw errorAt(locationOf(service, key), `${key}: unknown capability "${written}"`);
      return name;
    });
    return all.includes("ALL") ? ["ALL"] : [...new Set(all)].sort().map((name) => `CAP_${name}`);
  };
  const capabilityAdd = names("cap_add");
  return { capabilityAdd, capabilityDrop: names("cap_drop").filter((name) => !capabilityAdd.includes(name)) };
}

function healthOf(service: Service, { reading }: StackScope): HealthConfig | undefined {
  const { healthcheck } = service;
  if (healthcheck === undefined) return undefined;
  const disabled = { ...HEALTH.empty, test: ["NONE"] };
  if (healthcheck.disable === true) return disabled;
  const config = messageOf(HEALTH, service, {});
  const message = healthTestProblem(config.test);
  if (message === undefined) return config;
  reading.losses.add(locationOf(healthcheck, "test"), { setting: "healthcheck", message });
  return disabled;
}

function loggingOf({ logging = {} }: Service, { notes, reading }: StackScope): LogFields {
  const { driver = "", options = {} } = logging;
  const { config, ignored } = serviceLogConfig({ logDriver: driver, logOptions: options });
  for (const { option, warning } of ignored)
    if (option === undefined)
      reading.losses.add(locationOf(logging, "driver"), { setting: "logging", message: warning });
    else notes.add(locationOf(options, option), warning);
  return config;
}
